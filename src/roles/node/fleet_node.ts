import type {
  Backend,
  InitRequest,
  JoinRequest,
  LocalState,
  ManagerState,
  RestoreRequest,
} from "../../api/backend.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import type { HttpAnswer } from "../../base/http/answer.ts";
import { newId } from "../../base/ids.ts";
import type { LogLevel } from "../../base/log.ts";
import type { ControlArgs, ControlMethod, ControlResult } from "../../core/control/methods.ts";
import type { FoundPerson, Proof } from "../../core/control/users.ts";
import { initialClusterSpec } from "../../core/control/cluster.ts";
import { findImage } from "../../core/images/catalogue.ts";
import type { BackupFacts } from "../../model/backup.ts";
import type { TlsCredentials } from "../../model/rpc.ts";
import { clusterOf } from "../../model/view.ts";
import type { Applied, View } from "../../model/view.ts";
import { openExchange } from "../exchange/open.ts";
import { openThroughLeader } from "../exchange/routes.ts";
import { Manager } from "../manager/manager.ts";
import type { RaftLog } from "../manager/raft_runner.ts";
import {
  foundersAddresses,
  joinersAddress,
  recoveredAddresses,
  resolveAdvertiseAddress,
  resolveDataPathAddress,
  resolveListenAddress,
} from "./addresses.ts";
import { LeaderStreams } from "../images/leader_stream.ts";
import { NodeImages } from "../images/node_images.ts";
import { Accounts } from "./accounts.ts";
import { Attachments } from "./attachments.ts";
import { HeldCredentials, IDENTITY, loadIdentity, saveIdentity } from "./identity.ts";
import type { Identity } from "./identity.ts";
import { checkAvailability } from "./admission.ts";
import { MemberLife } from "./member_life.ts";
import type { FleetNodeOptions } from "./node_options.ts";

import { forceNewCluster } from "../manager/force_new_cluster.ts";
import * as backups from "./backup.ts";
import { foundCluster } from "./founding.ts";
import { joinCluster } from "./joining.ts";
import { storedMembership } from "./stored_membership.ts";
import {
  checkLeave,
  containersThatLose,
  leaveCluster,
  managersToTell,
  refuseLeaveOutside,
  takeBackJoin,
  tellLeaving,
} from "./leaving.ts";
import { listenForNodes } from "./node_listener.ts";
import { heardManagersState, managersState, memberState, outsideState } from "./local_state.ts";
import { LOCKED, NOT_A_MANAGER, WORKER } from "./sentences.ts";
import { unlockKeys } from "./autolock.ts";
import { becomeManager } from "./role_change.ts";
import { halt } from "./running.ts";
import type { Running } from "./running.ts";

/**
 * How long `init` and `join` wait for this node's agent to open its first session with a manager.
 */
const REGISTER_MS = 10_000;

/** The API's backend: represents this machine, whether or not it has joined a cluster. */
export class FleetNode implements Backend {
  readonly build: Backend["build"];
  readonly attachments = new Attachments(() => this.#member());
  readonly #accounts: Accounts;
  readonly images: NodeImages;
  readonly #options: FleetNodeOptions;
  readonly #life: MemberLife;

  constructor(options: FleetNodeOptions) {
    this.#options = options;
    this.#accounts = new Accounts(() => this.#life.running, options.clock, options.files);
    const streams = new LeaderStreams(() => this.#member());
    this.images = new NodeImages({
      nodeId: () => this.#member().identity.nodeId,
      leader: () => this.#member().manager?.leaderWork?.images,
      open: (call, signal) => streams.open(call, signal),
      remove: async (name, reference, signal) => {
        const { value: image } = await this.read((view) => findImage(view, name, reference));
        if (!image) {
          throw new FleetError("not-found", `the cluster has no image ${name}:${reference}`);
        }
        const tag = image.Digest === reference ? {} : { tag: reference };
        await this.call("image.remove", { id: image.ID, ...tag, force: false }, signal);
      },
      clock: options.clock,
    });
    this.#life = new MemberLife(options);
    this.#life.watch((changes) => {
      if (changes.some(({ table }) => table === "user")) this.#accounts.begin();
    });
    this.build = options.build;
  }

  start(): Promise<void> {
    return this.#life.start();
  }

  /** Stops everything except the containers. */
  stop(): Promise<void> {
    return this.#life.stop();
  }

  /**
   * Reads the certificate and key from the data directory again. New connections use them; open
   * connections do not change.
   * @throws FleetError corrupt, forbidden or unauthorized; the current credentials then stay in use
   */
  reloadCredentials(): void {
    const running = this.#life.running;
    const stored = running && loadIdentity(this.#options.files, this.#options.trust);
    if (!stored || stored.identity.nodeId !== running.identity.nodeId) return;
    const { trust, clock } = this.#options;
    trust.verify(stored.credentials.certPem, stored.credentials.caPem, clock.now());
    running.credentials.replace(stored.credentials);
  }

  localState(): LocalState {
    if (this.#life.running) {
      return memberState(this.#life.running, this.#life.error, this.#options.trust);
    }
    const state = this.#life.changing
      ? "pending"
      : this.#life.error
      ? "error"
      : this.#options.lock.locked
      ? "locked"
      : "inactive";
    return outsideState(state, this.#life.error);
  }

  managerState(): ManagerState {
    return managersState(this.#manager());
  }

  async managersHeard(signal: AbortSignal): Promise<ManagerState> {
    return await heardManagersState(this.#manager(), signal);
  }

  async init(request: InitRequest): Promise<string> {
    if (request.ForceNewCluster) return await this.#forceNewCluster(request);
    this.#life.assertOutside();
    const { trust, clock, random } = this.#options;
    const addresses = foundersAddresses(request, this.#options);
    if (request.Spec) initialClusterSpec(request.Spec);
    const availability = checkAvailability(request.Availability);
    await this.#options.checkEngine();
    const nodeId = await this.#life.fromOutside(async () => {
      const { identity, credentials, foundation } = foundCluster({
        request,
        ...addresses,
        availability,
        trust,
        random,
        nowMs: clock.now(),
      });
      return await this.#found(
        identity,
        credentials,
        (log) => Manager.found(log, identity.nodeId),
        (manager) => manager.bootstrap(foundation),
      );
    });
    await this.#registered();
    return nodeId;
  }

  /**
   * Waits until the node is ready, because scripts written for Docker often label the node or
   * replace the `ingress` network as soon as `init` or `join` has returned. Stops waiting after
   * {@link REGISTER_MS}: the node is a member even if it is not ready yet.
   */
  async #registered(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#options.clock.after(REGISTER_MS, resolve);
    await Promise.race([promise, this.#life.running?.agent?.registered]);
    cancel();
  }

  /**
   * Makes this node the only manager of a cluster. `fill` initialises the raft log, and `write`
   * makes the first change to the store.
   */
  async #found(
    identity: Identity,
    credentials: TlsCredentials,
    fill: (log: RaftLog) => Promise<void>,
    write: (manager: Manager) => Promise<void>,
  ): Promise<string> {
    await this.#life.enter(identity, credentials, async (running) => {
      running.listener = await listenForNodes(this.#options, running);
      this.#options.wipeLog();
      const log = this.#options.openLog(true);
      running.log = log;
      await fill(log);
      this.#life.startManager(running, log);
      await write(running.manager!);
    });
    return identity.nodeId;
  }

  async backup(passphrase: string): Promise<Uint8Array> {
    const { archive, clock } = this.#options;
    const manager = this.#manager();
    const facts = { version: this.build.version, nowMs: clock.now() };
    const content = await backups.backupContent(manager, this.#life.running!.identity, facts);
    return await archive.seal(content, passphrase);
  }

  async backupFacts(file: Uint8Array, passphrase: string): Promise<BackupFacts> {
    return backups.backupFacts(
      backups.readBackup(await this.#options.archive.open(file, passphrase)),
    );
  }

  async restore(file: Uint8Array, request: RestoreRequest): Promise<BackupFacts> {
    this.#life.assertOutside();
    const { archive, trust, clock, checkEngine } = this.#options;
    const backup = backups.readBackup(await archive.open(file, request.passphrase));
    const identity = backups.restoredIdentity(backup, request, this.#options);
    await checkEngine();
    await this.#life.fromOutside(() => {
      const { credentials, certificate } = backups.restoredCredentials(backup, trust, clock.now());
      return this.#found(
        identity,
        credentials,
        (log) => Promise.resolve(backups.fillRestoredLog(log, backup)),
        (manager) => manager.reorganise((tx) => backups.beginRestored(tx, identity, certificate)),
      );
    });
    return backups.backupFacts(backup);
  }

  /**
   * Creates a single-manager cluster from this manager's data. This works even if the manager has
   * failed to start. The services, tokens and CA are kept. If the Raft log cannot be rewritten, the
   * manager stays in its old cluster: it resumes running, or starts as soon as it can.
   */
  async #forceNewCluster(request: InitRequest): Promise<string> {
    return await this.#life.exclusively(async () => {
      const { identity: before, credentials } = this.#managerToRecover();
      const addresses = recoveredAddresses(request, before, this.#options.interfaces);
      const { nodeId } = before;
      const managers = [{ nodeId, addr: addresses.advertiseAddr }];
      const alone = { ...before, ...addresses, managers };
      await this.#life.stop();
      const failures: unknown[] = [];
      const rewritten = await this.#rewriteLog(alone).catch((error: unknown) => {
        failures.push(error);
        return before;
      });
      await this.#life.resume(rewritten, credentials).catch((error: unknown) =>
        failures.push(error)
      );
      if (failures.length > 0) throw failures[0];
      // An empty write, used to wait until this manager is the leader and accepts requests.
      await this.#life.running!.manager!.reorganise(() => {});
      return nodeId;
    });
  }

  #managerToRecover(): { identity: Identity; credentials: HeldCredentials } {
    if (this.#options.lock.locked) throw new FleetError("unavailable", LOCKED);
    if (this.#life.running?.manager) return this.#life.running;
    const stored = this.#life.running ? undefined : storedMembership(this.#options);
    if (stored?.identity.role === "manager") {
      return { ...stored, credentials: new HeldCredentials(stored.credentials) };
    }
    throw new FleetError(
      "unavailable",
      "--force-new-cluster recovers a cluster from a manager's data, and this node is not a manager; run it on a remaining manager",
    );
  }

  /**
   * Atomically rewrites the stored Raft log so that this node is the cluster's only manager.
   * `alone` is the node's identity in that cluster.
   * @throws FleetError unavailable if this manager has not caught up since it joined
   */
  async #rewriteLog(alone: Identity): Promise<Identity> {
    const log = this.#options.openLog(false);
    try {
      if (log.lastIndex() < (alone.joinedIndex ?? 0)) {
        throw new FleetError(
          "unavailable",
          "this manager has not received the cluster's state since it joined, so it cannot continue the cluster: run it on another manager, or restore a backup",
        );
      }
      await forceNewCluster(log, {
        nodeId: alone.nodeId,
        nowMs: this.#options.clock.now(),
        begin: (tx) => backups.beginAgain(tx, alone),
      });
    } finally {
      log.close();
    }
    saveIdentity(this.#options.files, alone);
    return alone;
  }

  async join(request: JoinRequest): Promise<void> {
    this.#life.assertOutside();
    const { interfaces, network, trust, clock } = this.#options;
    const listenAddr = resolveListenAddress(
      request.ListenAddr || this.#options.listenAddr,
      interfaces,
    );
    const availability = checkAvailability(request.Availability);
    const advertised = { given: request.AdvertiseAddr, listen: listenAddr, interfaces };
    const dataPath = (advertise: string) =>
      resolveDataPathAddress(request.DataPathAddr, advertise, interfaces);
    if (request.AdvertiseAddr) resolveAdvertiseAddress(advertised);
    dataPath(listenAddr);
    await this.#options.checkEngine();
    await this.#life.fromOutside(async () => {
      const joined = await joinCluster({
        remoteAddrs: request.RemoteAddrs ?? [],
        token: request.JoinToken ?? "",
        availability,
        network,
        trust,
        nowMs: clock.now(),
      });
      const { reply, credentials, managerAddr } = joined;
      try {
        const advertiseAddr = await joinersAddress(advertised, { role: reply.role, managerAddr });
        const identity: Identity = {
          nodeId: reply.nodeId,
          clusterId: reply.clusterId,
          role: reply.role,
          listenAddr,
          advertiseAddr,
          dataPathAddr: dataPath(advertiseAddr) || "0.0.0.0",
          managers: [{ nodeId: "", addr: managerAddr }],
        };
        this.#options.wipeLog();
        await this.#life.enter(identity, credentials, async (running) => {
          if (reply.role === "manager") {
            await becomeManager(this.#options, running, this.#life.startManager);
          }
        });
      } catch (error) {
        await takeBackJoin(joined, network);
        throw error;
      }
    });
    await this.#registered();
  }

  async leave(force: boolean): Promise<void> {
    const running = this.#life.running;
    if (!running) {
      const { locked } = this.#options.lock;
      if (force && (this.#life.error || locked)) {
        return await this.#life.exclusively(() => Promise.resolve(this.#life.forget()));
      }
      refuseLeaveOutside({ locked, error: this.#life.error });
    }
    const lost = containersThatLose(await running.agent?.attached() ?? []);
    if (!force) await checkLeave(running.manager, lost);
    else if (lost) this.#options.logger.log("warn", `leaving by force: ${lost}`);
    await this.#life.exclusively(async () => {
      if (running.manager) {
        await leaveCluster(running.manager, running.dialer, this.#options.logger);
      }
      const told = managersToTell(running);
      this.#life.release();
      const agent = running.agent;
      await agent?.announceAbsence?.();
      await halt(running, this.#options.logger);
      await tellLeaving(running.dialer, told, this.#options.logger);
      await agent?.removeTasks().catch((error: unknown) => {
        this.#options.logger.log("warn", "some containers could not be removed", {
          error: messageOf(error),
        });
      });
      this.#life.forget();
    });
  }

  async unlock(key: string): Promise<void> {
    unlockKeys(this.#options.lock, key, this.#life.running !== undefined);
    await this.#life.exclusively(() => this.#life.resumeStored());
  }

  async unlockKey(): Promise<string> {
    return (await this.read((view) => clusterOf(view)?.UnlockKey ?? "")).value;
  }

  async read<T>(read: (view: View) => T): Promise<{ value: T; stale: boolean }> {
    return await this.#manager().read(read);
  }

  async call<M extends ControlMethod>(
    method: M,
    args: ControlArgs<M>,
    signal?: AbortSignal,
    actor?: string,
  ): Promise<ControlResult<M>> {
    return await this.#manager().control.call(method, args, signal, actor);
  }

  exchange(...[request, signal]: Parameters<Backend["exchange"]>): ReturnType<Backend["exchange"]> {
    const { clock, random } = this.#options;
    return openExchange(request, {
      // Look up the manager and the connections each time: they may have changed by the time an
      // exchange is resumed.
      open: async (message, opening) =>
        await openThroughLeader(this.#manager(), this.#member().bulk, message, opening),
      clock,
      newId: () => newId(random),
    }, signal);
  }

  registryLogin(image: string, signal: AbortSignal): ReturnType<Backend["registryLogin"]> {
    return this.images.login(image, signal);
  }

  async findPerson(proof: Proof): Promise<FoundPerson | undefined> {
    // The state "inactive" does not prove that the node is outside a cluster: a member that has not
    // started yet is inactive too. So also check that there is no identity file.
    const isOutside = this.localState().state === "inactive" &&
      this.#options.files.read(IDENTITY) === undefined;
    return isOutside ? undefined : await this.#accounts.find(proof);
  }

  answerSelf(path: string, signal: AbortSignal): Promise<HttpAnswer> {
    return this.#options.answers.answer(path, signal);
  }

  watch(listener: (changes: readonly Applied[]) => void): () => void {
    return this.#life.watch(listener);
  }

  log(level: LogLevel, message: string): void {
    this.#options.logger.log(level, message);
  }

  #member(): Running {
    if (this.#life.running) return this.#life.running;
    throw new FleetError("unavailable", this.#options.lock.locked ? LOCKED : NOT_A_MANAGER);
  }

  #manager(): Manager {
    const running = this.#life.running;
    if (!running && this.#life.error) {
      throw new FleetError("unavailable", `this node's manager does not run: ${this.#life.error}`);
    }
    if (!running) {
      const sentence = this.#options.lock.locked ? LOCKED : NOT_A_MANAGER;
      throw new FleetError("unavailable", sentence);
    }
    if (!running.manager) throw new FleetError("unavailable", WORKER);
    return running.manager;
  }
}
