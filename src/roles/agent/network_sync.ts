import { Rest } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import { MissingProgram } from "../../base/installed.ts";
import { hasProxy } from "../../core/network/declared_ports.ts";
import type { EngineNames, Hides } from "../../core/network/names/engine_names.ts";
import { watchedPeers, watchedTasks } from "../../core/network/peers/avoidance.ts";
import type { SilentPeers } from "../../core/network/peers/detector.ts";
import { type SharedNetwork, sharedNetworks } from "../../core/network/peers/shared_networks.ts";
import { EMPTY_PICTURE, type Picture } from "../../core/network/picture.ts";
import type { NetworkProblem } from "../../model/networks/network_problem.ts";
import type { OverlaySupport } from "../../model/nodes/node.ts";
import type { Assignments } from "../../model/calls/session.ts";
import { AuditNeed, type ChangeWatch } from "./audit_need.ts";
import type { ConnectionResets } from "./connection_resets.ts";
import { NetworkPasses, type PassOptions } from "./network_passes.ts";
import { PassPace, portsPauseMs, retryPauseMs } from "./network_pace.ts";
import { NetworkWaiters } from "./network_waiters.ts";
import type { PeerWatch } from "./peer_watch.ts";
import type { ClosedApps } from "./closed_apps.ts";
import {
  describedProblems,
  type NetworkState,
  shownProblems,
  subnetsByName,
} from "./network_report.ts";
import { type Silence, WantedNetworks } from "./wanted_networks.ts";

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
  readonly #pace: PassPace;
  readonly #wanted: WantedNetworks;
  #skippedAudits = 0;
  #onSilence: (silent: SilentPeers) => void = () => {};
  #onPortNews: () => void = () => {};
  #portNews = "";
  #isAlone = false;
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

  constructor(options: NetworkSyncOptions) {
    this.#options = options;
    this.#wanted = new WantedNetworks(options);
    this.#need = new AuditNeed(() => options.watchChanges?.());
    this.#pace = new PassPace(options.clock);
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
    options.peers?.onChange((silent) => this.#avoid({ nodes: silent }));
    options.tasks?.onChange((silent) => this.#avoid({ tasks: silent }));
  }

  get #picture(): Picture {
    return this.#wanted.picture;
  }

  #avoid(silence: Partial<Silence>): void {
    this.#wanted.avoid(silence);
    this.#reweigh();
    this.#isUrgent = true;
    this.#startPass();
    this.#onSilence(this.#wanted.silent);
  }

  #startPass(): void {
    this.#changed = true;
    this.#rest.wake();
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
    const due = this.#wanted.apply(assignments);
    if (due) this.#pace.changed({ canWait: due === "soon" });
    // Networks that are no longer wanted are about to be removed, so stop treating them as ready.
    // If a task needs such a network again, the task must wait for the next pass.
    this.#passes.dropUnwanted();
    if (assignments.kind === "complete") this.#told = true;
    if (due === "now") this.#changed = true;
    this.#rest.wake();
  }

  /** Undefined until the node knows the names on its networks. */
  hides(): Hides | undefined {
    return this.#told ? this.#wanted.hides() : undefined;
  }

  /** Sets the listener for a change of the names. */
  onNames(listener: () => void): void {
    this.#wanted.onNames(listener);
  }

  readonly engineMayAnswer: EngineNames = (...question) => this.#wanted.engineNames()(...question);

  #watchPeers(): void {
    const { ready } = this.#passes.results();
    const { peers, tasks, nodeId } = this.#options;
    const isReady = (id: string) => ready.has(id);
    peers?.watch(watchedPeers(this.#wanted.assigned, isReady));
    tasks?.watch(this.#isAlone ? watchedTasks(this.#wanted.assigned, nodeId, isReady) : new Map());
  }

  /** Starts an audit at once, because the data path's address or MTU has changed. */
  lookAgain(): void {
    this.#isOutdated = true;
    this.#startPass();
  }

  /** Whether a task of the service gets new connections, as the managers last said. */
  isServed(id: string): boolean {
    return this.#wanted.assigned.endpoints.values().some((one) =>
      one.serviceId === id && one.serving
    );
  }

  sharedWith(nodeId: string): SharedNetwork[] {
    return sharedNetworks(this.#wanted.assigned, this.#passes.usable, nodeId);
  }

  /** The field of the node's description. Absent until the firewall was read. */
  blocked(): Pick<OverlaySupport, "Blocked"> {
    const { blocked } = this.#passes;
    return blocked ? { Blocked: [...blocked] } : {};
  }

  /** The problems for the node's description, each once, and without the one in `told`. */
  described(told?: string): Pick<OverlaySupport, "Problems" | "Scopes"> {
    // The managers still count on a lost peer, or it would not be watched.
    const [shared] = this.sharedWith(this.#wanted.lostNode ?? "");
    return describedProblems(this.#problems(), { lostAddress: shared?.peer.addr, told });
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
    const { mesh, audits, ...figures } = this.#passes.report();
    const { networks } = this.#picture;
    return {
      ...(mesh ? { mesh } : {}),
      networks: networks.size,
      subnets: subnetsByName(networks, this.#passes.results().lasting),
      ...figures,
      audits: audits + this.#skippedAudits,
      ...shownProblems(this.#problems()),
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
    if (this.#pace.isLingering) this.#startPass();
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
      bridgePorts?.run(signal, () => this.#startPass()),
    ]);
    this.#need.reset();
    await this.#passes.settled();
  }

  /**
   * Removes all overlay networks when the node leaves the cluster. Call this after {@link run} has
   * ended.
   */
  async removeAll(signal: AbortSignal): Promise<void> {
    this.#wanted.clear();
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
    const { resets, limits } = this.#options;
    signal.addEventListener("abort", () => this.#rest.wake(), { once: true });
    let failures = 0;
    for (;;) {
      if (signal.aborted) return;
      if (this.#isOutdated) this.#passes.forgetObserved();
      this.#isOutdated = false;
      this.#changed ||= this.#pace.untilLingerEndsMs() === 0;
      const audit = this.#passes.observed === undefined ||
        (!this.#isUrgent && this.#pace.untilAuditMs() === 0);
      this.#isUrgent = false;
      let retry = false;
      const isDue = this.#told && (this.#changed || (audit && this.#isUsed()));
      if (isDue && audit) this.#pace.planAudit();
      if (isDue && !this.#skipsAudit()) {
        this.#changed = false;
        this.#pace.passBegins();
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
          this.#noteTrouble(error);
        }
        this.#ended = pass;
        this.#waiters.look();
        this.#watchPeers();
      }
      if (this.#changed && this.#told) continue;
      this.#tellDone();
      failures = retry ? failures + 1 : 0;
      // Ports that a task is about to release are checked again soon, so that the mesh takes them
      // over quickly.
      const isPassing = this.#passes.results().passingPorts.size > 0;
      const portsMs = isPassing ? portsPauseMs(this.#passingLooks++) : Infinity;
      const checkMs = retry ? retryPauseMs(failures) : this.#pace.untilAuditMs();
      const restMs = Math.min(checkMs, portsMs, this.#pace.untilLingerEndsMs());
      // An abort only interrupts a `#rest` that has already begun. So check here whether the signal
      // was aborted during the pass.
      if (signal.aborted) return;
      await this.#rest.take(this.#options.clock, this.#isUsed() || retry ? restMs : Infinity);
      if (retry || isPassing) this.#changed = true;
    }
  }

  #noteTrouble(error: unknown): void {
    const sentence = messageOf(error);
    // Log a problem once, not at each attempt, because it may last until an administrator solves it.
    if (sentence !== this.#trouble?.sentence) {
      const text = "the overlay networks of this node could not be brought up to date";
      this.#options.logger.log("warn", text, { error: sentence });
    }
    const missing = error instanceof MissingProgram ? error : undefined;
    this.#trouble = { sentence, scope: { Kind: "node" }, missing };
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
