import { Rest, untilBeat } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import { MissingProgram } from "../../base/installed.ts";
import type { MeshKind } from "../../core/network/balancing/balancer.ts";
import type { Balancing } from "../../core/network/balancing/balancing.ts";
import { hasProxy } from "../../core/network/declared_ports.ts";
import {
  type EngineNames,
  engineNames,
  type Hides,
  hidingNames,
} from "../../core/network/names/engine_names.ts";
import { nameTable } from "../../core/network/names/name_table.ts";
import { avoiding, watchedPeers, watchedTasks } from "../../core/network/peers/avoidance.ts";
import { NO_SILENT_PEERS, type SilentPeers } from "../../core/network/peers/detector.ts";
import { type SharedNetwork, sharedNetworks } from "../../core/network/peers/shared_networks.ts";
import { applyToPicture, EMPTY_PICTURE, type Picture } from "../../core/network/picture.ts";
import {
  MAX_PROBLEMS,
  type NetworkProblem,
  type ProblemScope,
} from "../../model/networks/network_problem.ts";
import type { OverlaySupport } from "../../model/nodes/node.ts";
import type { Assignments } from "../../model/calls/session.ts";
import { AuditNeed, type ChangeWatch } from "./audit_need.ts";
import type { ConnectionResets } from "./connection_resets.ts";
import { NetworkPasses, type PassOptions } from "./network_passes.ts";
import { NetworkWaiters } from "./network_waiters.ts";
import type { PeerWatch } from "./peer_watch.ts";
import type { ClosedApps } from "./closed_apps.ts";

export interface NetworkSyncOptions extends PassOptions {
  /**
   * Returns problems from other parts of the agent, such as the web proxy, to report along with the
   * network problems. Each key names the thing that has the problem.
   */
  readonly others?: (() => ReadonlyMap<string, string> | undefined) | undefined;
  /** Starts watching the kernel, so that idle nodes can skip audits (`audit_need.ts`). */
  readonly watchChanges?: () => ChangeWatch | undefined;
  /** Keeps other containers away from an app during its safe update. */
  readonly closedApps?: ClosedApps;
  /** Finds the silent nodes, whose tasks this node avoids. */
  readonly peers?: PeerWatch;
  /** Finds the silent tasks of other nodes, while no manager says which tasks run. */
  readonly tasks?: PeerWatch;
  readonly resets?: ConnectionResets;
}

/** The current state of a node's overlay networks, as shown to users. */
export interface NetworkState {
  /** The load balancer in use; absent before the first check. */
  readonly mesh?: MeshKind;
  readonly networks: number;
  /** Subnets by network name. */
  readonly subnets: Readonly<Record<string, string>>;
  /** The number of repairs since the agent started. A repair undoes another program's change. */
  readonly drift: number;
  /**
   * The number of audits, which look for changes made by other programs. Includes audits that were
   * skipped because the kernel reported no change.
   */
  readonly audits: number;
  /** Problems on this node, keyed by what they concern, such as a network name or a port. */
  readonly problems: Readonly<Record<string, string>>;
  /** The missing program behind each of the problems that has this cause, by the same keys. */
  readonly missing: Readonly<Record<string, string>>;
  readonly balancing: Balancing;
}

/** The most problems in the node's answer about itself. */
const MAX_LISTED = 256;
/** How often the kernel's state is compared with the desired state. */
const AUDIT_EVERY_MS = 10_000;
/** Pause after a failure. It doubles with each further failure, up to the time between audits. */
const RETRY_MS = 1_000;
/**
 * Delay before rechecking a port that a task will soon release. The delay doubles with each further
 * check, up to the time between audits.
 */
const PORTS_RETRY_MS = 250;

/**
 * Keeps the node's overlay networks in sync with the desired state from the managers. Starts a pass
 * (`network_passes.ts`) when that state changes, and again after a failure. Every 10 s, a pass is
 * also an audit: it reads the node's state again, to find changes by other programs. An idle node
 * skips most audits (`audit_need.ts`).
 */
export class NetworkSync {
  readonly #options: NetworkSyncOptions;
  readonly #passes: NetworkPasses;
  readonly #waiters: NetworkWaiters;
  readonly #need: AuditNeed;
  #skippedAudits = 0;
  #assigned: Picture = EMPTY_PICTURE;
  #silentNodes = NO_SILENT_PEERS;
  #silentTasks = NO_SILENT_PEERS;
  #onSilence: (silent: SilentPeers) => void = () => {};
  #onPortNews: () => void = () => {};
  #hides: Hides | undefined;
  #portNews = "";
  #isAlone = false;
  /** The assigned picture, changed to avoid the silent peers. */
  #picture: Picture = EMPTY_PICTURE;
  /**
   * False until the managers have sent the desired state. Until then, the node's networks stay as
   * they are.
   */
  #told = false;
  /** Why the last pass failed. */
  #trouble: NetworkProblem | undefined;
  #changed = false;
  /** Relays and UDP flows use a silent peer until the next pass, so an audit that is due must wait. */
  #isUrgent = false;
  #isOutdated = false;
  /** The picture of the last pass that has ended, with or without success, and that pass's number. */
  #ended = { picture: EMPTY_PICTURE, number: 0 };
  #begunPasses = 0;
  /** The networks and services that the kernel was last set up for. */
  #inForce: Picture | undefined;
  /** Callback to run when the kernel is set up for the newest state; cleared once it has run. */
  #done: (() => void) | undefined;
  /**
   * The backoff exponent for rechecking published ports that a task is about to release. Grows by
   * one with each pass that finds such ports, and is reset when the managers send new assignments.
   */
  #passingLooks = 0;
  readonly #rest = new Rest();
  #reweigh: () => void = () => {};
  #engineNames: EngineNames | undefined;
  #onNames: () => void = () => {};

  constructor(options: NetworkSyncOptions) {
    this.#options = options;
    this.#need = new AuditNeed(() => options.watchChanges?.());
    this.#passes = new NetworkPasses(options, {
      wanted: () => this.#picture,
      onInForce: (picture) => {
        this.#inForce = picture;
        options.resets?.setInForce(picture);
        this.#tellPortNews();
        this.#tellDone();
      },
      onBlocked: () => this.#tellPortNews(),
      onWorkLeft: () => this.#changed = true,
    });
    this.#waiters = new NetworkWaiters(options.clock, () => ({
      ...this.#passes.results(),
      picture: this.#picture,
      trouble: this.#trouble?.sentence,
    }));
    options.peers?.onChange((silent) => {
      this.#silentNodes = silent;
      this.#avoid();
    });
    options.tasks?.onChange((silent) => {
      this.#silentTasks = silent;
      this.#avoid();
    });
  }

  get #silent(): SilentPeers {
    return new Map([...this.#silentNodes, ...this.#silentTasks]);
  }

  #avoid(): void {
    this.#picture = avoiding(this.#assigned, this.#silent);
    this.#tellNames();
    this.#reweigh();
    this.#changed = this.#isUrgent = true;
    this.#rest.wake();
    this.#onSilence(this.#silent);
  }

  /** Sets the listener for the silent nodes and tasks. */
  onSilence(listener: (silent: SilentPeers) => void): void {
    this.#onSilence = listener;
  }

  /** Sets the listener for a change of the ports that other programs hold, or that a firewall blocks. */
  onPortNews(listener: () => void): void {
    this.#onPortNews = listener;
  }

  #tellPortNews(): void {
    const before = this.#portNews;
    const blocked = this.#passes.blocked?.length ? JSON.stringify(this.#passes.blocked) : "";
    this.#portNews = [...this.#passes.results().takenPorts.keys(), blocked].join();
    if (this.#portNews !== before) this.#onPortNews();
  }

  setAlone(isAlone: boolean): void {
    if (isAlone === this.#isAlone) return;
    this.#isAlone = isAlone;
    this.#watchPeers();
  }

  /**
   * Stores new assignments for the next pass to apply. Calls `done` once they are in effect in the
   * kernel. If newer assignments arrive before then, `done` is never called.
   */
  apply(assignments: Assignments, done: () => void = () => {}): void {
    this.#options.closedApps?.apply(assignments);
    if (this.#options.limits?.apply(assignments)) this.#changed = true;
    this.#done = done;
    this.#passingLooks = 0;
    const before = this.#picture;
    const assigned = applyToPicture(this.#assigned, assignments);
    if (assigned !== this.#assigned) this.#picture = avoiding(assigned, this.#silent);
    this.#assigned = assigned;
    // Networks that are no longer wanted are about to be removed, so stop treating them as ready.
    // If a task needs such a network again, the task must wait for the next pass.
    this.#passes.dropUnwanted();
    if (this.#picture !== before) this.#tellNames();
    if (assignments.kind === "complete") this.#told = true;
    if (this.#picture !== before || assignments.kind === "complete") this.#changed = true;
    this.#rest.wake();
  }

  /**
   * Updates the name server's table right away. The kernel is updated later, in a pass that may
   * have to wait for the engine.
   */
  #tellNames(): void {
    const picture = this.#picture;
    this.#options.names.setTable(() => nameTable(picture));
    this.#engineNames = undefined;
    this.#hides = undefined;
    this.#onNames();
  }

  /** Undefined until the node knows the names on its networks. */
  hides(): Hides | undefined {
    return this.#told ? this.#hides ??= hidingNames(this.#assigned) : undefined;
  }

  /** Sets the listener for a change of the names. */
  onNames(listener: () => void): void {
    this.#onNames = listener;
  }

  readonly engineMayAnswer: EngineNames = (...question) =>
    (this.#engineNames ??= engineNames(this.#assigned, this.#options.nodeId))(...question);

  #watchPeers(): void {
    const { ready } = this.#passes.results();
    const { peers, tasks, nodeId } = this.#options;
    const isReady = (id: string) => ready.has(id);
    peers?.watch(watchedPeers(this.#assigned, isReady));
    tasks?.watch(this.#isAlone ? watchedTasks(this.#assigned, nodeId, isReady) : new Map());
  }

  /** Starts an audit at once, because the data path's address or MTU has changed. */
  lookAgain(): void {
    this.#changed = this.#isOutdated = true;
    this.#rest.wake();
  }

  /** Whether a task of the service gets new connections, as the managers last said. */
  isServed(id: string): boolean {
    return this.#assigned.endpoints.values().some((one) => one.serviceId === id && one.serving);
  }

  sharedWith(nodeId: string): SharedNetwork[] {
    return sharedNetworks(this.#assigned, this.#passes.usable, nodeId);
  }

  /** The field of the node's description. Absent until the firewall was read. */
  blocked(): Pick<OverlaySupport, "Blocked"> {
    const { blocked } = this.#passes;
    return blocked ? { Blocked: [...blocked] } : {};
  }

  /** The problems for the node's description, each once, and without the one in `told`. */
  described(told?: string): Pick<OverlaySupport, "Problems" | "Scopes"> {
    const scopes = new Map<string, ProblemScope>();
    for (const [, { sentence, scope, missing }] of this.#listed()) {
      scopes.set(missing?.message ?? sentence, scope);
    }
    // The managers still count on a lost peer, or it would not be watched.
    const [nodeId = ""] = [...this.#silentNodes].find(([, silence]) => silence === "lost") ?? [];
    const [shared] = this.sharedWith(nodeId);
    if (shared) {
      scopes.set(
        `network traffic to the node at ${shared.peer.addr} gets no answer: check the firewalls between the two nodes`,
        { Kind: "none" },
      );
    }
    const Problems = [...scopes.keys()].filter((one) => one !== told).slice(0, MAX_PROBLEMS);
    return Problems.length > 0 ? { Problems, Scopes: Problems.map((one) => scopes.get(one)!) } : {};
  }

  /** The problems to report. Those of single ports come last, so that they hide no other. */
  #listed(): (readonly [string, NetworkProblem])[] {
    const rank = ([, { scope }]: readonly [string, NetworkProblem]): number => scope.Port ? 1 : 0;
    return [...this.#problems()].sort((a, b) => rank(a) - rank(b)).slice(0, MAX_LISTED);
  }

  #problems(): ReadonlyMap<string, NetworkProblem> {
    const found = new Map(this.#passes.problems());
    const scope = { Kind: "node" } as const;
    for (const [subject, sentence] of this.#options.others?.() ?? []) {
      found.set(subject, { sentence, scope });
    }
    return this.#trouble ? found.set("this node", this.#trouble) : found;
  }

  state(): NetworkState {
    const { mesh, ...figures } = this.#passes.report();
    const { lasting } = this.#passes.results();
    const problems = this.#listed();
    return {
      ...(mesh ? { mesh } : {}),
      networks: this.#picture.networks.size,
      subnets: Object.fromEntries(
        [...this.#picture.networks].filter(([id]) => !lasting.has(id))
          .map(([, { name, subnet }]) => [name, subnet]),
      ),
      ...figures,
      audits: figures.audits + this.#skippedAudits,
      problems: Object.fromEntries(problems.map(([subject, { sentence }]) => [subject, sentence])),
      missing: Object.fromEntries(
        problems.flatMap(([subject, { missing }]) => missing ? [[subject, missing.program]] : []),
      ),
    };
  }

  /**
   * Waits until a network is ready on this node. Returns the network's gateway address, which is
   * also the address of the name server.
   * @throws Error if the network cannot be used (the message says why) or the wait times out
   */
  ready(networkId: string, name: string, signal: AbortSignal, serviceId = ""): Promise<string> {
    return this.#waiters.ready({ networkId, name, serviceId }, signal);
  }

  /**
   * Resolves when the node's ports have their limits, and when no visitor can reach a container of
   * this stack if a safe update has closed it.
   */
  async untilClosed(stack: string, signal: AbortSignal): Promise<void> {
    await this.#options.limits?.ensure(signal);
    await this.#options.closedApps?.beforeStart(stack, signal);
  }

  /**
   * Resolves when a pass has applied the present assignments, so that the tasks which they call
   * serving get traffic. A pass that fails or hangs holds up no task for long.
   */
  async applied(signal: AbortSignal): Promise<void> {
    if (!this.#told || this.#ended.picture === this.#picture) return;
    const due = this.#begunPasses + (this.#changed ? 1 : 0);
    const isDone = () => this.#ended.number >= due;
    if (!isDone()) await this.#waiters.until(isDone, signal);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { host, hardware, bridgePorts, peers, tasks, resets } = this.#options;
    this.#reweigh = () => this.#passes.reweigh(signal);
    await Promise.all([
      this.#run(signal).finally(() => {
        this.#reweigh = () => {};
        peers?.stop();
        tasks?.stop();
      }),
      hardware?.run(signal),
      resets?.run(signal),
      this.#options.closedApps?.run(signal),
      host.watchEngineRules?.(() => {
        this.#passes.doubtMesh();
        this.#changed ||= this.#isUsed();
        this.#rest.wake();
      }, signal),
      bridgePorts?.run(signal, () => {
        this.#changed = true;
        this.#rest.wake();
      }),
    ]);
    this.#need.reset();
    await this.#passes.settled();
  }

  /**
   * Removes all overlay networks when the node leaves the cluster. Call this after {@link run} has
   * ended.
   */
  async removeAll(signal: AbortSignal): Promise<void> {
    this.#picture = this.#assigned = EMPTY_PICTURE;
    this.#tellNames();
    await this.#options.closedApps?.openAll(signal);
    const removed = await this.#passes.runLast(signal);
    await this.#options.limits?.removeAll(signal);
    if (removed) return;
    this.#options.logger.log("warn", "not all overlay networks could be removed from this node", {
      way:
        "docker network ls --filter label=io.fleet.network shows them; remove the containers on them first",
    });
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, logger, resets, limits } = this.#options;
    signal.addEventListener("abort", () => this.#rest.wake(), { once: true });
    let nextAudit = clock.monotonic();
    let failures = 0;
    for (;;) {
      if (signal.aborted) return;
      if (this.#isOutdated) this.#passes.forgetObserved();
      this.#isOutdated = false;
      const audit = this.#passes.observed === undefined ||
        (!this.#isUrgent && clock.monotonic() >= nextAudit);
      this.#isUrgent = false;
      let retry = false;
      const isDue = this.#told && (this.#changed || (audit && this.#isUsed()));
      if (isDue && audit) nextAudit = clock.monotonic() + untilBeat(clock, AUDIT_EVERY_MS);
      if (isDue && !this.#skipsAudit()) {
        this.#changed = false;
        const pass = { picture: this.#picture, number: ++this.#begunPasses };
        try {
          if (resets) await resets.note(pass.picture, signal);
          const run = (): Promise<boolean> => this.#passes.run(audit, signal);
          retry = !await (limits ? limits.around(audit, run, signal) : run());
          this.#trouble = undefined;
        } catch (error) {
          if (signal.aborted) return;
          retry = true;
          this.#passes.forgetObserved();
          const trouble = messageOf(error);
          // Log a problem once, not at each attempt, because it may last until an administrator
          // solves it.
          if (trouble !== this.#trouble?.sentence) {
            logger.log(
              "warn",
              "the overlay networks of this node could not be brought up to date",
              {
                error: trouble,
              },
            );
          }
          const missing = error instanceof MissingProgram ? error : undefined;
          this.#trouble = { sentence: trouble, scope: { Kind: "node" }, missing };
        }
        this.#ended = pass;
        this.#waiters.look();
        this.#watchPeers();
      }
      if (retry) this.#passes.forgetObserved();
      if (this.#changed) continue;
      this.#tellDone();
      failures = retry ? failures + 1 : 0;
      const retryMs = Math.min(RETRY_MS * 2 ** (failures - 1), AUDIT_EVERY_MS);
      const auditMs = Math.max(0, nextAudit - clock.monotonic());
      // Ports that a task is about to release are checked again soon, so that the mesh takes them
      // over quickly.
      const isPassing = this.#passes.results().passingPorts.size > 0;
      const portsMs = isPassing ? PORTS_RETRY_MS * 2 ** this.#passingLooks++ : Infinity;
      const restMs = Math.min(retry ? retryMs : auditMs, portsMs);
      // An abort only interrupts a `#rest` that has already begun. So check here whether the signal
      // was aborted during the pass.
      if (signal.aborted) return;
      await this.#rest.take(this.#options.clock, this.#isUsed() || retry ? restMs : Infinity);
      if (retry || isPassing) this.#changed = true;
    }
  }

  /** Whether the pass that is due is only an audit, and one that can find nothing. */
  #skipsAudit(): boolean {
    if (this.#changed || this.#passes.observed === undefined || this.#problems().size > 0) {
      this.#need.reset();
      return false;
    }
    if (this.#need.isNeeded()) return false;
    this.#skippedAudits++;
    return true;
  }

  #tellDone(): void {
    if (!this.#told || this.#inForce !== this.#picture) return;
    const done = this.#done;
    this.#done = undefined;
    done?.();
  }

  #isUsed(): boolean {
    return this.#picture.networks.size > 0 || hasProxy(this.#picture.declared) ||
      this.#options.limits?.isUsed === true ||
      (this.#passes.observed?.engineNetworks.length ?? 0) > 0;
  }
}
