import { FleetError, kindOf, messageOf } from "../../base/errors.ts";
import type { TlsCredentials } from "../../model/calls/rpc.ts";
import type { Applied } from "../../model/view.ts";
import {
  forgetIdentity,
  HeldCredentials,
  type Identity,
  loadIdentity,
  saveCredentials,
  saveIdentity,
} from "./identity.ts";
import { agentHost } from "./agent_host.ts";
import type { FleetNodeOptions } from "./node_options.ts";
import { createManager } from "./create_manager.ts";
import { assertNothingStored, notStarted } from "./stored_membership.ts";
import { listenForNodes } from "./node_listener.ts";
import { prepareRunning } from "./prepare_running.ts";
import { ALREADY_IN, LOCKED } from "./sentences.ts";
import { followUnlockKey } from "./autolock.ts";
import { endRetiredConnections, forgetOpenKeys, KeyRetirement } from "./key_retirement.ts";
import { changeRole, type StartManager } from "./role_change.ts";
import { halt, managerAddresses, type Running } from "./running.ts";
import { followAddresses } from "./address_choice.ts";
import { followMachine, watchAddresses } from "./address_watch.ts";
import { watchForSecondCluster } from "./second_cluster.ts";
import { forgetTunnel } from "./tunnel/stored.ts";

/** How long to wait before the node tries again to start as a member. */
const START_RETRY_MS = 3_000;
/**
 * A manager replaces its own keys whenever the cluster gets a new unlock key. If the replacement
 * fails, for example on a full disk, the manager tries again after this delay.
 */
const SEALED_RETRY_MS = 30_000;

/**
 * Starts and stops this node's agent and manager, and changes the node's cluster membership. Only
 * one change runs at a time.
 */
export class MemberLife {
  readonly #options: FleetNodeOptions;
  readonly #watchers = new Set<(changes: readonly Applied[]) => void>();
  #running: Running | undefined;
  #changing = false;
  #restarting: Promise<void> | undefined;
  /** The reason why this node is not running, even though it is a cluster member. */
  #error = "";
  #cancelStart: () => void = () => {};

  constructor(options: FleetNodeOptions) {
    this.#options = options;
  }

  /**
   * The running parts of this node, such as its agent and manager. Undefined while the node is in
   * no cluster, or is a member but cannot start.
   */
  get running(): Running | undefined {
    return this.#running;
  }

  get changing(): boolean {
    return this.#changing;
  }

  get error(): string {
    return this.#error;
  }

  /** Drops the reference to the node's running agent and manager. The caller must stop them. */
  release(): void {
    this.#running = undefined;
  }

  /**
   * Resumes the stored membership, if any. A failure is logged and shown in the node's state. The
   * start is then retried, unless the stored data cannot be trusted. The API stays up, so that an
   * administrator can investigate and make the node leave the cluster.
   */
  async start(): Promise<void> {
    if (this.#running || this.#changing) return;
    if (this.#options.lock.locked) {
      return this.#options.logger.log("warn", "this manager is locked: fleet unlock");
    }
    await this.exclusively(() => this.resumeStored()).catch(() => {});
  }

  /** Stops everything except the containers. */
  async stop(): Promise<void> {
    if (this.#restarting) await this.#restarting.catch(() => {});
    await this.#halt();
  }

  /**
   * Starts the agent and the manager again with the machine's present addresses. `prepare` runs in
   * between. Connections from an old address are dead anyway, and containers keep running.
   */
  restart(prepare: () => void = () => {}): Promise<void> {
    const run = async () => {
      await this.#halt();
      try {
        prepare();
      } finally {
        await this.resumeStored();
      }
    };
    return this.exclusively(() =>
      this.#restarting = run().finally(() => this.#restarting = undefined)
    );
  }

  async #halt(): Promise<void> {
    this.#cancelStart();
    const running = this.#running;
    this.#running = undefined;
    if (running) await halt(running, this.#options.logger);
  }

  /** Calls `listener` for all changes that this node's manager applies. */
  watch(listener: (changes: readonly Applied[]) => void): () => void {
    this.#watchers.add(listener);
    return () => this.#watchers.delete(listener);
  }

  /** @throws FleetError unavailable when this node is, or may be, in a cluster */
  assertOutside(): void {
    if (this.#options.lock.locked) throw new FleetError("unavailable", LOCKED);
    if (this.#running) throw new FleetError("unavailable", ALREADY_IN);
    if (this.#error) throw notStarted(this.#error);
    if (!this.#changing) assertNothingStored(this.#options);
  }

  /**
   * Runs the `enter` callback only if this node belongs to no cluster. The callback wipes the
   * stored data of any earlier cluster, so it must not run on a current member.
   */
  fromOutside<T>(enter: () => Promise<T>): Promise<T> {
    return this.exclusively(() => {
      this.assertOutside();
      assertNothingStored(this.#options);
      return enter();
    });
  }

  /**
   * Runs a change of the membership.
   * @throws FleetError unavailable while another change is under way
   */
  async exclusively<T>(run: () => Promise<T>): Promise<T> {
    if (this.#changing) {
      throw new FleetError(
        "unavailable",
        "this node is joining or leaving a cluster at the moment; try again",
      );
    }
    this.#changing = true;
    try {
      return await run();
    } finally {
      this.#changing = false;
    }
  }

  /**
   * Makes this node a cluster member. If the node is to be a manager, the `begin` callback starts
   * the manager. If a step fails, everything is stopped and the stored membership is removed.
   */
  async enter(
    identity: Identity,
    credentials: TlsCredentials,
    begin: (running: Running) => Promise<void>,
  ): Promise<void> {
    const { files, interfaces } = this.#options;
    const running = this.#prepare(
      followAddresses(identity, interfaces.list()),
      new HeldCredentials(credentials),
    );
    try {
      await running.tunnel.start();
      await begin(running);
      saveCredentials(files, credentials);
      saveIdentity(files, running.identity);
      await this.#startAgent(running);
    } catch (error) {
      await halt(running, this.#options.logger);
      await this.forget();
      throw error;
    }
    this.#running = running;
  }

  #prepare(identity: Identity, credentials: HeldCredentials): Running {
    return prepareRunning(this.#options, identity, credentials, {
      managers: managerAddresses,
      onRole: (running, role) => changeRole(this.#options, running, role, this.startManager),
    });
  }

  /** Resumes the cluster membership recorded in the state files, if any. */
  async resumeStored(): Promise<void> {
    if (this.#running) return;
    let stored;
    try {
      stored = loadIdentity(this.#options.files, this.#options.trust);
    } catch (error) {
      this.#outOfService(error);
      throw error;
    }
    this.#error = stored ? this.#error : "";
    if (stored) await this.resume(stored.identity, new HeldCredentials(stored.credentials));
  }

  async resume(identity: Identity, credentials: HeldCredentials): Promise<void> {
    let running: Running | undefined;
    try {
      running = this.#prepare(followMachine(this.#options, identity), credentials);
      await running.tunnel.start();
      if (identity.role === "manager") {
        running.listener = await listenForNodes(this.#options, running);
        const log = this.#options.openLog(false);
        running.log = log;
        this.startManager(running, log);
      }
      await this.#startAgent(running);
    } catch (error) {
      if (running) await halt(running, this.#options.logger);
      this.#outOfService(error);
      throw error;
    }
    this.#error = "";
    this.#running = running;
  }

  /**
   * Records why the node is not running, and schedules another start: problems such as a full disk
   * or a port in use may be temporary. There is no retry if the node's data cannot be trusted.
   */
  #outOfService(error: unknown): void {
    const { clock, logger } = this.#options;
    const sentence = messageOf(error);
    if (sentence !== this.#error) logger.log("error", sentence);
    this.#error = sentence;
    this.#cancelStart();
    if (kindOf(error) === "corrupt") return;
    this.#cancelStart = clock.after(START_RETRY_MS, () => void this.start());
  }

  readonly startManager: StartManager = (running, log) => {
    const manager = createManager(
      this.#options,
      running,
      log,
      (error) => this.#onFailure(running, error),
    );
    manager.store.onApply((changes) => {
      for (const watcher of this.#watchers) watcher(changes);
    });
    running.manager = manager;
    endRetiredConnections(manager, running);
    manager.start();
    const { lock, rotateDataKey, clock, logger } = this.#options;
    const retirement = running.retirement = new KeyRetirement(this.#options, running);
    const isRunning = () => running.manager === manager && !running.halted;
    const onSealed = async () => {
      try {
        retirement.begin();
      } catch (error) {
        logger.faults?.note("keys-unsealed", error);
        logger.log("warn", `the unsealed keys are not replaced yet: ${messageOf(error)}`);
        clock.after(SEALED_RETRY_MS, () => {
          if (isRunning()) void onSealed();
        });
        return;
      }
      await rotateDataKey();
    };
    followUnlockKey(manager, lock, onSealed, { clock, log, logger, isRunning });
  };

  /**
   * Handles a fatal error of the manager. If the stored data is corrupt, a restart would not help,
   * so the node goes out of service and reports the reason. An administrator can then investigate
   * and make the node leave the cluster. For any other error a restart may help, so the process
   * exits.
   */
  #onFailure(running: Running, error: unknown): void {
    if (kindOf(error) !== "corrupt") return this.#options.onFatal(error);
    if (running.failure !== undefined) return;
    running.failure = error;
    this.#outOfService(error);
    if (this.#running === running) this.#running = undefined;
    void halt(running, this.#options.logger);
  }

  async #startAgent(running: Running): Promise<void> {
    running.renewal.start();
    running.retirement?.goOn();
    running.agent = await this.#options.startAgent(agentHost(this.#options, running));
    if (running.failure !== undefined) throw running.failure;
    // A start that fails is logged and retried. A refused restart is repeated at the next look.
    void watchAddresses(this.#options, running, () => void this.restart().catch(() => {}));
    void watchForSecondCluster(this.#options, running);
  }

  /**
   * Removes everything that makes this node a member. If this fails, the node is treated as a
   * member that cannot start, so that the user can run `leave --force` again.
   */
  async forget(): Promise<void> {
    this.#cancelStart();
    try {
      forgetIdentity(this.#options.files);
      forgetOpenKeys(this.#options.files);
      this.#options.wipeLog();
      if (forgetTunnel(this.#options.files)) await this.#options.wireguard.remove();
      this.#error = "";
    } catch (error) {
      this.#error = messageOf(error);
      throw error;
    }
  }
}
