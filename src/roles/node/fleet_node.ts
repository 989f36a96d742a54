import type {
  Backend,
  InitRequest,
  JoinRequest,
  LocalState,
  RestoreRequest,
} from "../../api/backend.ts";
import type { ManagerState } from "../../model/cluster/manager_state.ts";
import { FleetError } from "../../base/errors.ts";
import type { HttpAnswer } from "../../base/http/answer.ts";
import { newId } from "../../base/ids.ts";
import type { LogLevel } from "../../base/log.ts";
import type { ControlArgs, ControlMethod, ControlResult } from "../../core/control/methods.ts";
import type { BackupFacts } from "../../model/cluster/backup.ts";
import { type Applied, clusterOf, type View } from "../../model/view.ts";
import { openExchange } from "../exchange/open.ts";
import { openThroughLeader } from "../exchange/routes.ts";
import type { Manager } from "../manager/manager.ts";
import { Attachments } from "./attachments.ts";
import { IDENTITY, loadIdentity } from "./identity.ts";
import { MemberLife } from "./member_life.ts";
import * as membership from "./membership_changes.ts";
import type { FleetNodeOptions } from "./node_options.ts";
import * as backups from "./backup.ts";
import type { Sealing } from "./ports.ts";
import { heardManagersState, managersState, memberState, outsideState } from "./local_state.ts";
import { LOCKED, NOT_A_MANAGER, workerRefusal } from "./sentences.ts";
import { unlockKeys } from "./autolock.ts";
import type { Running } from "./running.ts";
import type { FoundPerson, Proof } from "../../model/access/person.ts";
import { type AddressChange, changeAddress } from "./address_change.ts";
import type { TunnelState } from "../../model/networks/tunnel.ts";
import type { JoinPreview } from "../../model/ports/node_mesh.ts";

/** The API's backend: represents this machine, whether or not it has joined a cluster. */
export class FleetNode implements Backend {
  readonly build: Backend["build"];
  readonly attachments = new Attachments(() => this.member());
  readonly #options: FleetNodeOptions;
  readonly #life: MemberLife;

  constructor(options: FleetNodeOptions) {
    this.#options = options;
    this.#life = new MemberLife(options);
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

  /** Undefined unless the cluster uses WireGuard. */
  tunnelState(): TunnelState | undefined {
    return this.#life.running?.tunnel.state();
  }

  managerState(): ManagerState {
    return managersState(this.#manager());
  }

  async managersHeard(signal: AbortSignal): Promise<ManagerState> {
    return await heardManagersState(this.#manager(), signal);
  }

  init(request: InitRequest): Promise<string> {
    return membership.init(this.#options, this.#life, request);
  }

  join(request: JoinRequest): Promise<readonly string[]> {
    return membership.join(this.#options, this.#life, request);
  }

  previewJoin(request: JoinRequest): Promise<JoinPreview> {
    return membership.previewJoin(this.#options, this.#life, request);
  }

  changeAddress(change: AddressChange): Promise<string> {
    return changeAddress(this.#options, this.#life, change);
  }

  leave(force: boolean): Promise<readonly string[]> {
    return membership.leave(this.#options, this.#life, force);
  }

  restore(file: Uint8Array, request: RestoreRequest): Promise<BackupFacts> {
    return membership.restore(this.#options, this.#life, file, request);
  }

  async backup(passphrase: string, sealing: Sealing = {}): Promise<Uint8Array> {
    const { archive, clock } = this.#options;
    const manager = this.#manager();
    const facts = { version: this.build.version, nowMs: clock.now() };
    const content = await backups.backupContent(manager, this.#life.running!.identity, facts);
    return await archive.seal(content, passphrase, sealing);
  }

  async backupFacts(file: Uint8Array, passphrase: string): Promise<BackupFacts> {
    return backups.backupFacts(
      backups.readBackup(
        await this.#options.archive.open(file, passphrase),
        this.#options.features,
      ),
    );
  }

  async backupView(file: Uint8Array, passphrase: string): Promise<View> {
    const { archive, features } = this.#options;
    const backup = backups.readBackup(await archive.open(file, passphrase), features);
    return backups.viewOfBackup(backup, features);
  }

  async unlock(key: string): Promise<void> {
    unlockKeys(this.#options.lock, key, this.#life.running !== undefined);
    await this.#life.exclusively(() => this.#life.resumeStored());
  }

  async unlockKey(): Promise<string> {
    return (await this.read((view) => clusterOf(view)?.UnlockKey ?? "")).value;
  }

  async read<T>(read: (view: View, nowMs: number) => T): Promise<{ value: T; stale: boolean }> {
    return await this.#manager().read(read, () => this.running?.agent?.waitingStatuses?.());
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
        await openThroughLeader(this.#manager(), this.member().bulk, message, opening),
      clock,
      newId: () => newId(random),
    }, signal);
  }

  registryLogin(image: string, signal: AbortSignal): ReturnType<Backend["registryLogin"]> {
    return this.#options.registryLogin(image, signal);
  }

  async findPerson(proof: Proof): Promise<FoundPerson | undefined> {
    // The state "inactive" does not prove that the node is outside a cluster: a member that has not
    // started yet is inactive too. So also check that there is no identity file.
    const isOutside = this.localState().state === "inactive" &&
      this.#options.files.read(IDENTITY) === undefined;
    return isOutside ? undefined : await this.#options.findPerson(proof);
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

  /** Undefined while this node is outside a cluster, locked or starting. */
  get running(): Running | undefined {
    return this.#life.running;
  }

  get files(): FleetNodeOptions["files"] {
    return this.#options.files;
  }

  /** @throws FleetError unavailable instead of returning undefined */
  member(): Running {
    if (this.#life.running) return this.#life.running;
    throw new FleetError("unavailable", this.#options.lock.locked ? LOCKED : NOT_A_MANAGER);
  }

  #manager(): Manager {
    const running = this.#life.running;
    if (!running && this.#life.error) {
      throw new FleetError("unavailable", `this node's manager does not run: ${this.#life.error}`);
    }
    const { manager, identity } = this.member();
    if (!manager) throw workerRefusal(identity);
    return manager;
  }
}
