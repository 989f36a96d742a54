import type { Clock } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { desiredState } from "../../core/network/desired.ts";
import { isKernels } from "../../core/network/relay/relayed_ports.ts";
import { portOwners } from "../../core/network/balancing/balancer.ts";
import type { MeshKind } from "../../core/network/balancing/balancer.ts";
import type { DesiredState } from "../../core/network/desired.ts";
import { countBalancing, NOTHING_BALANCED } from "../../core/network/balancing/balancing.ts";
import type { Balancing } from "../../core/network/balancing/balancing.ts";
import { nameTable } from "../../core/network/names/name_table.ts";
import { repairsOf } from "../../core/network/drift.ts";
import { isOwnMark } from "../../core/network/balancing/ipvs.ts";
import type { ObservedState } from "../../core/network/observed.ts";
import { assume, planOperations } from "../../core/network/operations.ts";
import type { Plan } from "../../core/network/operations.ts";
import { portionOf, subjectsOf } from "../../core/network/portion.ts";
import { applyToPicture, EMPTY_PICTURE } from "../../core/network/picture.ts";
import type { Picture } from "../../core/network/picture.ts";
import type { Assignments } from "../../model/session.ts";
import { Encryption } from "./encryption.ts";
import { MeshRules, NOT_LISTED } from "./mesh_rules.ts";
import type { DirectPaths } from "./direct_paths.ts";
import type { HardwareAddresses } from "./hardware_addresses.ts";
import type { NameServer, NetworkHost } from "./network_host.ts";
import { NetworkWaiters } from "./network_waiters.ts";
import { relayAll } from "./relays.ts";
import type { PortRelays } from "./relays.ts";
import { TakenPorts } from "./taken_ports.ts";
import type { ProbedNetwork } from "./offload_probe.ts";

export interface NetworkSyncOptions {
  readonly nodeId: string;
  readonly dataPathAddr: string;
  /** TCP port of the managers. */
  readonly apiPort: number;
  readonly host: NetworkHost;
  readonly names: NameServer;
  readonly relays: PortRelays;
  /** Checks that packets reach other nodes undamaged; never throws. See `offload_probe.ts`. */
  readonly paths?: {
    look(networks: readonly ProbedNetwork[], signal: AbortSignal): Promise<void>;
  };
  /** The shortcut between containers on different nodes; see `direct_paths.ts`. */
  readonly direct?: Pick<DirectPaths, "run" | "update" | "settled">;
  /** Gives containers the MAC addresses that other nodes expect. */
  readonly hardware?: Pick<HardwareAddresses, "run" | "update" | "problems">;
  /**
   * Returns problems from other parts of the agent, such as the web proxy, to report along with the
   * network problems. Each key names the thing that has the problem.
   */
  readonly others?: (() => ReadonlyMap<string, string> | undefined) | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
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
  readonly audits: number;
  /** Problems on this node, keyed by what they concern, such as a network name or a port. */
  readonly problems: Readonly<Record<string, string>>;
  readonly balancing: Balancing;
}

/** How often the kernel's state is compared with the desired state. */
const AUDIT_EVERY_MS = 10_000;
/** Pause after a failure. It doubles with each further failure, up to the time between audits. */
const RETRY_MS = 1_000;
/**
 * Delay before rechecking a port that a task will soon release. It doubles with each further check,
 * up to the time between audits.
 */
const PORTS_RETRY_MS = 250;
const TASK_PORTS_TIMEOUT_MS = 5_000;

/** Maximum number of repairs listed in one log message. Further repairs are only counted. */
const MAX_NAMED = 5;

/**
 * Keeps the node's overlay networks in sync with the desired state from the managers. Each pass
 * creates missing parts and removes unused ones. Every 10 s, a pass is also an audit: it reads the
 * node's state again, to find changes by other programs.
 */
export class NetworkSync {
  readonly #options: NetworkSyncOptions;
  #picture: Picture = EMPTY_PICTURE;
  /**
   * False until the managers have sent the desired state. Until then, the node's networks stay as
   * they are.
   */
  #told = false;
  /**
   * The node's network state as last read from the kernel and the engine, plus the changes that
   * this agent has made since.
   */
  #observed: ObservedState | undefined;
  #ready = new Map<string, { readonly gateway: string }>();
  #problems = new Map<string, string>();
  /** Networks whose problem will last until an administrator solves it. */
  #lasting: ReadonlySet<string> = new Set();
  /** Networks deferred to a later pass, because each pass creates only a few networks. */
  #queued: ReadonlySet<string> = new Set();
  /**
   * Ids of the networks that could not be set up and of the engine networks that could not be
   * removed, in the order in which they will be retried.
   */
  #failed: ReadonlySet<string> = new Set();
  /** When a pass last completed, in monotonic milliseconds. */
  #movedMs = -Infinity;
  /** Why the last pass failed. */
  #trouble: string | undefined;
  #drift = 0;
  #balancing = NOTHING_BALANCED;
  #audits = 0;
  #leaving = false;
  #changed = false;
  /** The networks and services that the kernel was last set up for. */
  #inForce: Picture | undefined;
  /** Callback to run when the kernel is set up for the newest state; cleared once it has run. */
  #done: (() => void) | undefined;
  #wake: () => void = () => {};
  readonly #waiters: NetworkWaiters;

  constructor(options: NetworkSyncOptions) {
    this.#options = options;
    this.#rules = new MeshRules(options);
    this.#encryption = new Encryption(options);
    this.#waiters = new NetworkWaiters(options.clock, () => ({
      picture: this.#picture,
      ready: this.#ready,
      problems: this.#problems,
      lasting: this.#lasting,
      queued: this.#queued,
      movedMs: this.#movedMs,
      trouble: this.#trouble,
      hasLooked: (port) => this.#taken.hasLooked(port),
      takenPorts: this.#portProblems,
      passingPorts: this.#passingPorts,
    }));
  }

  /**
   * Stores new assignments for the next pass to apply. Calls `done` once they are in effect in the
   * kernel. If newer assignments arrive before then, `done` is never called.
   */
  apply(assignments: Assignments, done: () => void = () => {}): void {
    this.#done = done;
    this.#passingLooks = 0;
    const before = this.#picture;
    this.#picture = applyToPicture(before, assignments);
    // Networks that are no longer wanted are about to be removed, so stop treating them as ready.
    // If a task needs such a network again, the task must wait for the next pass.
    for (const id of this.#ready.keys()) if (!this.#isWanted(id)) this.#ready.delete(id);
    this.#tellNames();
    if (assignments.kind === "complete") this.#told = true;
    if (this.#picture !== before || assignments.kind === "complete") this.#changed = true;
    this.#wake();
  }

  /**
   * Updates the name server's table right away. The kernel is updated later, in a pass that may
   * have to wait for the engine.
   */
  #tellNames(): void {
    const picture = this.#picture;
    this.#options.names.setTable(() => nameTable(picture));
  }

  state(): NetworkState {
    const nameOf = (id: string) => this.#picture.networks.get(id)?.name ?? id;
    return {
      ...(this.#rules.kind ? { mesh: this.#rules.kind } : {}),
      networks: this.#picture.networks.size,
      subnets: Object.fromEntries(
        [...this.#picture.networks.values()].map(({ name, subnet }) => [name, subnet]),
      ),
      drift: this.#drift + this.#encryption.drift,
      audits: this.#audits,
      balancing: this.#balancing,
      problems: Object.fromEntries(
        [
          ...[...this.#problems].map(([id, problem]) => [nameOf(id), problem]),
          ...this.#portProblems,
          ...this.#relayProblems,
          ...this.#portClashes,
          ...this.#options.hardware?.problems ?? [],
          ...this.#options.others?.() ?? [],
          ...(this.#trouble === undefined ? [] : [["this node", this.#trouble] as const]),
        ],
      ),
    };
  }

  /**
   * Waits until a network is ready on this node. Returns the network's gateway address, on which
   * the name server listens.
   * @throws Error if the network cannot be used (the message says why) or the wait times out
   */
  ready(networkId: string, name: string, signal: AbortSignal, serviceId = ""): Promise<string> {
    return this.#waiters.ready({ networkId, name, serviceId }, signal);
  }

  /**
   * True if the network is set up on this node, the managers still want it here, and this node's
   * address on it has not changed.
   */
  #isWanted(networkId: string): boolean {
    const made = this.#ready.get(networkId);
    return made !== undefined && made.gateway === this.#picture.networks.get(networkId)?.gateway;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { direct, hardware } = this.#options;
    await Promise.all([this.#run(signal), direct?.run(signal), hardware?.run(signal)]);
    await this.#looking;
    await this.#options.direct?.settled();
  }

  /**
   * Removes all overlay networks when the node leaves the cluster. Call this after {@link run} has
   * ended.
   */
  async removeAll(signal: AbortSignal): Promise<void> {
    this.#picture = EMPTY_PICTURE;
    this.#leaving = true;
    this.#tellNames();
    const removed = await this.#sync(true, signal);
    await this.#options.direct?.settled();
    if (removed) return;
    this.#options.logger.log("warn", "not all overlay networks could be removed from this node", {
      way:
        "docker network ls --filter label=io.fleet.network shows them; remove the containers on them first",
    });
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    signal.addEventListener("abort", () => this.#wake(), { once: true });
    let nextAudit = clock.monotonic();
    let failures = 0;
    for (;;) {
      if (signal.aborted) return;
      const audit = this.#observed === undefined || clock.monotonic() >= nextAudit;
      let retry = false;
      if (this.#told && (this.#changed || (audit && this.#isUsed()))) {
        this.#changed = false;
        if (audit) nextAudit = clock.monotonic() + AUDIT_EVERY_MS;
        try {
          retry = !await this.#sync(audit, signal);
          this.#trouble = undefined;
        } catch (error) {
          if (signal.aborted) return;
          retry = true;
          this.#observed = undefined;
          const trouble = messageOf(error);
          // Log a problem once, not at each attempt, because it may last until an administrator
          // solves it.
          if (trouble !== this.#trouble) {
            logger.log(
              "warn",
              "the overlay networks of this node could not be brought up to date",
              {
                error: trouble,
              },
            );
          }
          this.#trouble = trouble;
        }
        this.#waiters.look();
      }
      if (retry) this.#observed = undefined;
      if (this.#changed) continue;
      this.#tellDone();
      failures = retry ? failures + 1 : 0;
      const retryMs = Math.min(RETRY_MS * 2 ** (failures - 1), AUDIT_EVERY_MS);
      const auditMs = Math.max(0, nextAudit - clock.monotonic());
      // Ports that another task is about to release are checked again soon, so that the mesh takes
      // them over quickly.
      const passes = this.#passingPorts.size > 0;
      const portsMs = passes ? PORTS_RETRY_MS * 2 ** this.#passingLooks++ : Infinity;
      const restMs = Math.min(retry ? retryMs : auditMs, portsMs);
      // A stop during the pass found no rest to interrupt.
      if (signal.aborted) return;
      await this.#rest(this.#isUsed() || retry ? restMs : Infinity);
      if (retry || passes) this.#changed = true;
    }
  }

  #tellDone(): void {
    if (!this.#told || this.#inForce !== this.#picture) return;
    const done = this.#done;
    this.#done = undefined;
    done?.();
  }

  #isUsed(): boolean {
    return this.#picture.networks.size > 0 || (this.#observed?.engineNetworks.length ?? 0) > 0;
  }

  #rest(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = ms === Infinity ? () => {} : this.#options.clock.after(ms, () => done());
      const done = () => {
        cancel();
        this.#wake = () => {};
        resolve();
      };
      this.#wake = done;
    });
  }

  /** Runs one pass. Returns false when a part failed and must be tried again. */
  async #sync(audit: boolean, signal: AbortSignal): Promise<boolean> {
    const { host, dataPathAddr } = this.#options;
    const picture = this.#picture;
    const known = this.#observed;
    const fresh = known === undefined;
    // A node without networks and leftovers needs no pass, unless old problems must be cleared.
    if (known === undefined && picture.networks.size === 0 && this.#problems.size === 0) {
      const found = await host.observe(signal, this.#leaving);
      if (
        found.engineNetworks.length === 0 && found.links.size === 0 && found.ruleset === "" &&
        !ownIpvs(found)
      ) {
        this.#rules.observe(found);
        this.#observed = found;
        this.#inForce = picture;
        this.#balancing = NOTHING_BALANCED;
        this.#options.direct?.update([], audit, signal);
        this.#options.hardware?.update([], audit);
        return true;
      }
    }
    const mtu = picture.networks.size > 0 ? await this.#mtu(dataPathAddr, audit, signal) : 1500;
    const whole = desiredState(picture, {
      nodeId: this.#options.nodeId,
      dataPathAddr,
      dataPathMtu: mtu,
      apiPort: this.#options.apiPort,
    });
    const taken = await this.#taken.look(whole.published, audit);
    const desired = { ...whole, published: taken.free.filter(isKernels) };
    const observed = audit || known === undefined
      ? await host.observe(signal, this.#leaving)
      : known;
    const plan = planOperations(desired, observed);
    const rulesetLost = audit && known !== undefined && known.ruleset !== NOT_LISTED &&
      observed.ruleset !== known.ruleset;
    // A partial update of the nftables rules does not record a listing of the result. The next
    // audit then has nothing to compare the kernel's rules with, so it rewrites all rules.
    const renew = rulesetLost || (audit && known?.ruleset === NOT_LISTED);
    if (audit && known !== undefined) {
      this.#countDrift(repairsOf(plan, rulesetLost, desired, known, observed));
    }
    if (audit) this.#audits++;
    const problems = new Map(plan.problems);
    this.#portProblems = taken.problems;
    this.#passingPorts = taken.passing;
    this.#portClashes = portOwners(picture).clashes;
    // A node that is leaving the cluster runs all operations now, because there is no later pass.
    const { now, later } = this.#leaving
      ? { now: plan.groups, later: [] }
      : portionOf(plan.groups, this.#failed);
    const queued = new Set(later.flatMap(({ network }) => network ?? []));
    const next = { ...plan, operations: now.flatMap((group) => group.operations) };
    const operations = await this.#encryption.apply(desired, audit, next, problems, signal);
    const failures = operations.length > 0 ? await host.execute(operations, signal) : [];
    for (const { operation, reason } of failures) {
      if (!("network" in operation) || problems.has(operation.network)) continue;
      const name = picture.networks.get(operation.network)?.name ?? operation.network;
      problems.set(operation.network, `network ${name}: ${reason}`);
    }
    const inForce = await this.#rules.apply(desired, observed, { fresh, renew }, signal);
    this.#relayProblems = relayAll(this.#options.relays, taken);
    await this.#rules.letGo(desired, audit, signal);
    this.#inForce = picture;
    this.#balancing = countBalancing(desired);
    this.#tellDone();
    await this.#rules.after(desired, audit, signal);
    const made = {
      ...desired,
      networks: desired.networks.filter(({ id }) => !queued.has(id)),
    };
    await this.#openMesh(made, audit || operations.length > 0, problems, signal);
    await this.#listen(made, next, problems);
    this.#lasting = new Set(plan.problems.keys());
    const failed = this.#failed;
    const waiting = later.flatMap(subjectsOf);
    // If this pass deferred work that has not been tried yet, start the next pass at once. Work
    // that has failed before waits for the usual backoff.
    if (waiting.some((subject) => !failed.has(subject))) this.#changed = true;
    const unremoved = new Set(
      failures.flatMap(({ operation }) =>
        operation.op === "remove-engine-network" ? [operation.engineId] : []
      ),
    );
    this.#failed = new Set([
      ...waiting.filter((subject) => failed.has(subject)),
      ...now.flatMap(subjectsOf).filter((id) => problems.has(id) || unremoved.has(id)),
    ]);
    // Keep reporting a network's last problem while the network waits for its retry.
    for (const id of queued) {
      const problem = failed.has(id) ? this.#problems.get(id) : undefined;
      if (problem !== undefined) problems.set(id, problem);
    }
    this.#note(problems);
    this.#queued = new Set([...queued].filter((id) => !problems.has(id)));
    this.#movedMs = this.#options.clock.monotonic();
    const usable = made.networks.filter(({ id }) => !problems.has(id));
    this.#ready = new Map(usable.map(({ id, gateway }) => [id, { gateway }]));
    for (const id of this.#ready.keys()) if (!this.#isWanted(id)) this.#ready.delete(id);
    this.#observed = { ...assume(desired, observed, later), ...inForce };
    this.#look(desired, picture, signal);
    this.#options.hardware?.update(usable, audit);
    this.#options.direct?.update(
      usable,
      audit || operations.some(({ op }) => op === "add-vxlan" || op === "restore-bridge"),
      signal,
    );
    return failures.length === 0 && problems.size === 0;
  }

  #looking: Promise<void> | undefined;

  /** Probes the paths to other nodes, in the background because an answer may take seconds. */
  #look({ networks }: DesiredState, picture: Picture, signal: AbortSignal): void {
    const { paths } = this.#options;
    if (!paths || this.#looking) return;
    const probed = networks.filter(({ id }) => this.#ready.has(id)).map((
      { id, vxlan, gateway },
    ) => ({
      vxlan,
      gateway,
      peers: picture.networks.get(id)?.peers ?? [],
    }));
    this.#looking = paths.look(probed, signal).finally(() => this.#looking = undefined);
  }

  readonly #rules: MeshRules;
  readonly #taken = new TakenPorts(
    (ports) => this.#options.host.portUsers(ports),
    async () =>
      await this.#options.host.taskPorts?.(AbortSignal.timeout(TASK_PORTS_TIMEOUT_MS)) ?? new Set(),
  );
  /**
   * Published ports that the routing mesh cannot use yet, because a task on this node still holds
   * them in host mode. Such a task is being replaced, so its ports should be free soon.
   */
  #passingPorts: ReadonlySet<string> = new Set();
  /**
   * The number of passes that found {@link #passingPorts} non-empty. It sets the backoff for
   * rechecking those ports, and is reset whenever the managers send new assignments.
   */
  #passingLooks = 0;
  /** Messages about published ports that are in use already, by `protocol/port`. */
  #portProblems: ReadonlyMap<string, string> = new Map();
  #relayProblems: ReadonlyMap<string, string> = new Map();
  #portClashes: ReadonlyMap<string, string> = new Map();
  readonly #encryption: Encryption;
  #mtuKnown: number | undefined;
  #mesh: string | undefined;

  async #openMesh(
    { networks }: DesiredState,
    look: boolean,
    problems: Map<string, string>,
    signal: AbortSignal,
  ): Promise<void> {
    const ingress = networks.find((network) => network.ingress && !problems.has(network.id));
    if (!look && ingress?.bridge === this.#mesh) return;
    try {
      await this.#options.host.openMesh(ingress?.bridge, signal);
      this.#mesh = ingress?.bridge;
    } catch (error) {
      signal.throwIfAborted();
      if (ingress) problems.set(ingress.id, `network ${ingress.name}: ${messageOf(error)}`);
    }
  }

  async #mtu(address: string, audit: boolean, signal: AbortSignal): Promise<number> {
    if (this.#mtuKnown === undefined || audit) {
      this.#mtuKnown = await this.#options.host.dataPathMtu(address, signal);
    }
    return this.#mtuKnown;
  }

  async #listen(desired: DesiredState, plan: Plan, problems: Map<string, string>): Promise<void> {
    const { names } = this.#options;
    const usable = desired.networks.filter(({ id }) => !problems.has(id));
    const anew = new Set(
      plan.operations.flatMap((operation) =>
        operation.op === "create-engine-network" || operation.op === "restore-bridge"
          ? [operation.network]
          : []
      ),
    );
    if (anew.size > 0) {
      await names.listenOn(usable.filter(({ id }) => !anew.has(id)).map(({ gateway }) => gateway));
    }
    const failures = await names.listenOn(usable.map(({ gateway }) => gateway));
    for (const { address, reason } of failures) {
      const network = usable.find(({ gateway }) => gateway === address);
      if (network) problems.set(network.id, `network ${network.name}: ${reason}`);
    }
  }

  #countDrift(repairs: readonly string[]): void {
    if (repairs.length === 0) return;
    this.#drift += repairs.length;
    this.#options.logger.log("warn", "the node's networks had been changed; repaired", {
      count: repairs.length,
      repairs: repairs.slice(0, MAX_NAMED).join("; "),
    });
  }

  #note(problems: Map<string, string>): void {
    for (const [id, problem] of problems) {
      if (this.#problems.get(id) === problem) continue;
      this.#options.logger.log("error", problem, { network: id });
    }
    this.#problems = problems;
  }
}

function ownIpvs({ ipvs = [] }: ObservedState): boolean {
  return ipvs.some(({ mark }) => isOwnMark(mark));
}
