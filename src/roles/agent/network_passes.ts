import { messageOf } from "../../base/errors.ts";
import { MissingProgram } from "../../base/installed.ts";
import { type DesiredState, desiredState } from "../../core/network/desired.ts";
import { isKernels } from "../../core/network/relay/relayed_ports.ts";
import { type MeshKind, portOwners } from "../../core/network/balancing/balancer.ts";
import {
  type Balancing,
  countBalancing,
  NOTHING_BALANCED,
} from "../../core/network/balancing/balancing.ts";
import { reweighed } from "../../core/network/balancing/reweighed.ts";
import { repairsOf } from "../../core/network/drift.ts";
import { isOwnMark } from "../../core/network/balancing/ipvs.ts";
import type { ObservedState } from "../../core/network/observed.ts";
import { assume, type Plan, planOperations } from "../../core/network/operations.ts";
import { portionOf, subjectsOf } from "../../core/network/portion.ts";
import type { Picture } from "../../core/network/picture.ts";
import { ENGINE_RULES, type NetworkProblem } from "../../model/networks/network_problem.ts";
import { Encryption } from "./encryption.ts";
import { nodePorts } from "../../core/network/firewall/guard_plan.ts";
import { bridgePatterns } from "../../core/network/firewall/own_rules.ts";
import { PortGuards } from "./port_guards.ts";
import { MeshRules } from "./mesh_rules.ts";
import type { BridgePorts } from "./bridge_ports.ts";
import type { HardwareAddresses } from "./hardware_addresses.ts";
import type { NameServer, NetworkHost } from "./network_host.ts";
import type { PassState } from "./network_waiters.ts";
import { type PortRelays, relayAll } from "./relays.ts";
import { TakenPorts } from "./taken_ports.ts";
import type { ProbedNetwork } from "./offload_probe.ts";
import type { Runtime } from "../runtime.ts";
import { guardRoutes } from "./route_guard.ts";
import { closedPorts, engineTasks } from "../../core/network/engine_ports.ts";
import { serverKey } from "../../core/network/port_spans.ts";
import type { PortLimits } from "./port_limits.ts";
import { judgedPorts } from "../../core/network/firewall/blocked_clients.ts";
import { sleep } from "../../base/clock.ts";
import { isSameJson } from "../../base/same_json.ts";

export interface PassOptions extends Runtime {
  readonly nodeId: string;
  readonly dataPathAddr: string;
  /** TCP port of the managers. */
  readonly apiPort: number;
  readonly host: NetworkHost;
  readonly names: NameServer;
  readonly relays: PortRelays;
  /** Closes ports to the internet, and to the clients that an owner's firewall blocks. */
  readonly limits?: PortLimits;
  /** Checks that packets reach other nodes undamaged; never throws. See `offload_probe.ts`. */
  readonly paths?: {
    look(networks: readonly ProbedNetwork[], signal: AbortSignal): Promise<void>;
  };
  /** Gives containers the MAC addresses that other nodes expect. */
  readonly hardware?: Pick<HardwareAddresses, "run" | "update" | "problems">;
  /** Lets a task reach itself at a virtual address, and finds the tasks' ports. */
  readonly bridgePorts?: Pick<BridgePorts, "run" | "update" | "onMesh">;
}

/** The loop that starts the passes; see `network_sync.ts`. */
interface Loop {
  /** The newest networks and services from the managers. They can change during a pass. */
  wanted(): Picture;
  /** Called during a pass, as soon as the kernel is set up for `picture`. */
  onInForce(picture: Picture): void;
  /** Called as soon as the owner's firewall is found to block other clients than before. */
  onBlocked(): void;
  /** Called when the next pass must start at once. */
  onWorkLeft(): void;
}

/** Counters from the passes so far, for display to users. */
interface PassReport {
  readonly mesh: MeshKind | undefined;
  readonly drift: number;
  readonly audits: number;
  readonly balancing: Balancing;
}

/** What a pass has read and planned, before it changes any network. */
interface Pass {
  readonly audit: boolean;
  readonly picture: Picture;
  /** The node's state as the pass before has left it. */
  readonly known: ObservedState | undefined;
  readonly observed: ObservedState;
  readonly desired: DesiredState;
  readonly plan: Plan;
  readonly taken: Awaited<ReturnType<TakenPorts["look"]>>;
  /** The problems of networks whose subnet would take a route from the machine, by id. */
  readonly refused: ReadonlyMap<string, string>;
}

/** The groups of operations that run in this pass, and those that wait for a later one. */
interface Portion {
  readonly now: Plan["groups"];
  readonly later: Plan["groups"];
  /** The networks that wait, by id. */
  readonly queued: ReadonlySet<string>;
}

type Failures = Awaited<ReturnType<NetworkHost["execute"]>>;

const TASK_PORTS_TIMEOUT_MS = 5_000;
/** A new node reaches no task here for this long, in which it learns of a new rule of the owner. */
const REPORT_MS = 3_000;

/** Maximum number of repairs listed in one log message. Further repairs are only counted. */
const MAX_NAMED = 5;

/**
 * Brings the kernel, the engine and the name server to the desired state of the overlay networks,
 * one pass at a time. Each pass creates missing parts and removes unused ones.
 */
export class NetworkPasses {
  readonly #options: PassOptions;
  readonly #loop: Loop;
  readonly #rules: MeshRules;
  readonly #guards: PortGuards;
  readonly #taken = new TakenPorts(
    (ports) => this.#options.host.portUsers(ports),
    async () =>
      await this.#options.host.taskPorts?.(AbortSignal.timeout(TASK_PORTS_TIMEOUT_MS)) ?? new Set(),
  );
  readonly #encryption: Encryption;
  /**
   * The node's network state as last read from the kernel and the engine, plus the changes that
   * this agent has made since.
   */
  #observed: ObservedState | undefined;
  /** The state that the last pass gave to the load balancer. */
  #balanced: DesiredState | undefined;
  #ready = new Map<string, { readonly gateway: string }>();
  #usable: DesiredState["networks"] = [];
  #problems = new Map<string, string>();
  /** Networks whose problem will last until an administrator solves it. */
  #lasting: ReadonlySet<string> = new Set();
  /** Networks deferred to a later pass, because each pass creates only a few networks. */
  #queued: ReadonlySet<string> = new Set();
  /**
   * The ids to retry, in order. Each id names either a network that could not be set up, or an
   * engine network that could not be removed.
   */
  #failed: ReadonlySet<string> = new Set();
  /** When a pass last completed, in monotonic milliseconds. */
  #movedMs = -Infinity;
  #drift = 0;
  #balancing = NOTHING_BALANCED;
  #audits = 0;
  #leaving = false;
  /**
   * Published ports that the routing mesh cannot use yet, because a task on this node still holds
   * them in host mode. Such a task is being replaced, so its ports should be free soon.
   */
  #passingPorts: ReadonlySet<string> = new Set();
  /** Messages about published ports that are in use already, by `protocol/port`. */
  #portProblems: ReadonlyMap<string, NetworkProblem> = new Map();
  #relayProblems: ReadonlyMap<string, NetworkProblem> = new Map();
  #portClashes: ReadonlyMap<string, NetworkProblem> = new Map();
  /** The `serverKey` of each port of the engine that the kernel's rules keep closed. */
  #closed: ReadonlySet<string> = new Set();
  /** The ids of the mesh's other nodes when the firewall was last read. */
  #guardedPeers: readonly string[] = [];
  #mtuKnown: number | undefined;
  #areEngineRulesGone = false;
  /** The arguments of the last `openMesh`; undefined if it must run again. */
  #mesh: string | undefined;
  /** The program for lack of which the last pass could not open the mesh. */
  #meshLacks: MissingProgram | undefined;
  /** The probe of the paths to other nodes, while one runs. */
  #looking: Promise<void> | undefined;

  constructor(options: PassOptions, loop: Loop) {
    this.#options = options;
    this.#loop = loop;
    this.#rules = new MeshRules(options);
    this.#guards = new PortGuards(options.host);
    this.#encryption = new Encryption(options);
  }

  /** Undefined if the next pass must read the node's state again. */
  get observed(): ObservedState | undefined {
    return this.#observed;
  }

  /** The networks that the last pass has set up. */
  get usable(): DesiredState["networks"] {
    return this.#usable;
  }

  /** The clients that the owner's firewall blocks; undefined until a pass has read it. */
  get blocked(): PortGuards["blocked"] {
    return this.#guards.blocked;
  }

  forgetObserved(): void {
    this.#observed = undefined;
  }

  /** Makes the next pass check the rules that admit published ports. */
  doubtMesh(): void {
    this.#mesh = undefined;
  }

  /** The results of the last pass. */
  results(): Omit<PassState, "picture" | "trouble"> {
    return {
      ready: this.#ready,
      problems: this.#problems,
      lasting: this.#lasting,
      queued: this.#queued,
      movedMs: this.#movedMs,
      hasLooked: (port) => this.#taken.hasLooked(port),
      hasClosed: (id) =>
        closedPorts(
          engineTasks(this.#loop.wanted(), this.#options.nodeId).filter((one) =>
            one.serviceId === id
          ),
        ).every((port) => this.#closed.has(serverKey(port))),
      doubtPorts: () => this.#taken.doubt(),
      takenPorts: this.#portProblems,
      passingPorts: this.#passingPorts,
    };
  }

  report(): PassReport {
    return {
      mesh: this.#rules.kind,
      drift: this.#drift + this.#encryption.drift,
      audits: this.#audits,
      balancing: this.#balancing,
    };
  }

  /** The problems of networks and ports, each with the name of what it concerns. */
  *problems(): Iterable<readonly [string, NetworkProblem]> {
    for (const [id, sentence] of this.#problems) {
      const { name = id, ingress } = this.#loop.wanted().networks.get(id) ?? {};
      const missing = ingress && this.#meshLacks;
      yield [name, { sentence, scope: { Kind: ingress ? "mesh" : "none" }, missing }];
    }
    if (this.#areEngineRulesGone && this.#usable.length > 0) {
      const { subject, sentence, cure } = ENGINE_RULES;
      yield [subject, { sentence: `${sentence}: run ${cure}`, scope: { Kind: "none" } }];
    }
    yield* [...this.#portProblems, ...this.#relayProblems, ...this.#portClashes];
    for (
      const [subject, sentence] of [
        ...this.#rules.problems,
        ...this.#guards.problems,
        ...this.#options.hardware?.problems ?? [],
      ]
    ) {
      yield [subject, { sentence, scope: { Kind: "node" } }];
    }
  }

  /**
   * Stops treating a network as ready if the managers no longer want it here, or if its subnet
   * or this node's address on it has changed.
   */
  dropUnwanted(): void {
    const { networks } = this.#loop.wanted();
    for (const { id, gateway, subnet } of this.#usable) {
      const wanted = networks.get(id);
      if (gateway !== wanted?.gateway || subnet !== wanted.subnet) this.#ready.delete(id);
    }
  }

  /** Gives the tasks their newest weights now, also while a pass waits for the engine or fails. */
  reweigh(signal: AbortSignal): void {
    if (!this.#balanced) return;
    void this.#rules.reweigh(reweighed(this.#balanced, this.#loop.wanted()), signal);
  }

  /** Resolves when the background work of the passes has ended. */
  async settled(): Promise<void> {
    await Promise.all([this.#looking, this.#rules.settled()]);
  }

  /** Runs the last pass of a node that leaves the cluster. Returns false when a part failed. */
  runLast(signal: AbortSignal): Promise<boolean> {
    this.#leaving = true;
    return this.run(true, signal).finally(() => this.#rules.settled());
  }

  /**
   * Runs one pass. An `audit` reads the node's state again, to find changes by other programs.
   * Returns false when a part failed and must be tried again.
   */
  async run(audit: boolean, signal: AbortSignal): Promise<boolean> {
    const picture = this.#loop.wanted();
    const known = this.#observed;
    const mayBeIdle = !known && picture.networks.size === 0 && this.#problems.size === 0;
    if (mayBeIdle && await this.#maybeSkip(picture, audit, signal)) return true;

    const pass = await this.#plan(picture, known, audit, signal);
    const { observed, desired, plan } = pass;
    // What was in the way at the last audit may be gone, as after `docker compose down`.
    if (observed === known && plan.problems.keys().some((id) => !this.#problems.has(id))) {
      return await this.run(true, signal);
    }
    if (audit) await this.#noteAudit(pass, signal);
    this.#notePorts(pass);

    // Each of the next steps adds the networks that it cannot set up.
    const problems = new Map([...plan.problems, ...pass.refused]);
    const portion = this.#portionOf(plan);
    const next = { ...plan, operations: portion.now.flatMap((group) => group.operations) };
    const operations = await this.#encryption.apply(desired, audit, next, problems, signal);
    const failures = await this.#execute(operations, picture, problems, signal);
    const inForce = await this.#balance(pass, signal);
    const networks = desired.networks.filter(({ id }) => !portion.queued.has(id));
    const made = { ...desired, networks };
    const mesh = networks.find(({ ingress }) => ingress);
    const isMeshNew = operations.flatMap(bridgeMadeBy).some((id) => id === mesh?.id);
    await this.#openMesh(made, audit || isMeshNew, problems, signal);
    await this.#sealBridges(made, problems);
    await this.#listen(made, next, problems);

    this.#lasting = new Set([...plan.problems.keys(), ...pass.refused.keys()]);
    this.#planRetries(portion, failures, problems);
    this.#noteResults(networks, portion, problems);
    this.#observed = { ...assume(desired, observed, portion.later), ...inForce };
    this.#look(desired, picture, signal);
    this.#options.bridgePorts?.update(this.#usable.length > 0, audit, mesh, this.#usable);
    this.#options.hardware?.update(this.#usable, audit);
    return failures.length === 0 && problems.size === 0;
  }

  /** Ends the pass of a node that needs no networks, and returns true, if none is left to remove. */
  async #maybeSkip(picture: Picture, audit: boolean, signal: AbortSignal): Promise<boolean> {
    const found = await this.#options.host.observe(signal, this.#leaving);
    if (hasLeftovers(found)) return false;
    this.#rules.observe(found);
    await this.#guard({ published: [], networks: [] }, found, true, signal);
    this.#observed = found;
    this.#loop.onInForce(picture);
    this.#balancing = NOTHING_BALANCED;
    this.#options.bridgePorts?.update(false, audit);
    this.#options.hardware?.update([], audit);
    return true;
  }

  /** Reads the node's state if necessary, guards its ports, and plans the operations. */
  async #plan(
    picture: Picture,
    known: ObservedState | undefined,
    audit: boolean,
    signal: AbortSignal,
  ): Promise<Pass> {
    const { host, nodeId, dataPathAddr, apiPort } = this.#options;
    const mtu = picture.networks.size > 0 ? await this.#mtu(dataPathAddr, audit, signal) : 1500;
    const observed = audit || !known ? await host.observe(signal, this.#leaving) : known;
    const { allowed, refused } = await guardRoutes(picture, observed, this.#options, signal);
    const whole = desiredState(allowed, { nodeId, dataPathAddr, dataPathMtu: mtu, apiPort });
    const taken = await this.#taken.look(whole.published, audit);
    const free = { ...whole, published: taken.free };
    const forwarded = await this.#guard(free, observed, audit, signal);
    const desired = { ...whole, published: taken.free.filter(isKernels), forwarded };
    if (observed !== known) this.#areEngineRulesGone = observed.engineRulesGone === true;
    const plan = planOperations(desired, observed);
    return { audit, picture, known, observed, desired, plan, taken, refused };
  }

  /** Counts the audit, and the changes by other programs that it has found. */
  async #noteAudit({ known, observed, desired, plan }: Pass, signal: AbortSignal): Promise<void> {
    if (known) {
      const rulesetLost = !await this.#rules.isIntact(observed, signal);
      if (!this.#rules.isReweighed) {
        this.#countDrift(repairsOf(plan, rulesetLost, desired, known, observed));
      }
    }
    this.#audits++;
  }

  #notePorts({ taken, picture }: Pass): void {
    this.#portProblems = taken.problems;
    this.#passingPorts = taken.passing;
    this.#portClashes = portOwners(picture).clashes;
  }

  #portionOf({ groups }: Plan): Portion {
    // A node that is leaving the cluster runs all operations now, because there is no later pass.
    if (this.#leaving) return { now: groups, later: [], queued: new Set() };
    const { now, later } = portionOf(groups, this.#failed);
    return { now, later, queued: new Set(later.flatMap(({ network }) => network ?? [])) };
  }

  async #execute(
    operations: Plan["operations"],
    picture: Picture,
    problems: Map<string, string>,
    signal: AbortSignal,
  ): Promise<Failures> {
    if (operations.length === 0) return [];
    const failures = await this.#options.host.execute(operations, signal);
    for (const { operation, reason } of failures) {
      if (!("network" in operation) || problems.has(operation.network)) continue;
      const name = picture.networks.get(operation.network)?.name ?? operation.network;
      problems.set(operation.network, `network ${name}: ${reason}`);
    }
    return failures;
  }

  /** Puts the rules, the load balancer and the relays in force, and returns what the kernel has. */
  async #balance(pass: Pass, signal: AbortSignal): ReturnType<MeshRules["apply"]> {
    const { audit, picture, observed, desired } = pass;
    await this.#options.limits?.ensure(signal, pass.taken.free);
    this.#balanced = desired;
    // A peer may have fallen silent since this pass began.
    const newest = this.#loop.wanted();
    const weighed = newest.avoided === picture.avoided ? desired : reweighed(desired, newest);
    const fresh = pass.known === undefined;
    const ports = this.#options.bridgePorts?.onMesh;
    const inForce = await this.#rules.apply(weighed, observed, { fresh, audit, ports }, signal);
    this.#closed = new Set(closedPorts(desired.engineTasks ?? []).map(serverKey));
    this.#relayProblems = relayAll(this.#options.relays, pass.taken);
    this.#rules.letGo(desired, audit, signal);
    this.#balancing = countBalancing(desired);
    this.#loop.onInForce(picture);
    await this.#rules.after(desired, audit, signal, this.#options.bridgePorts?.onMesh);
    return inForce;
  }

  /** Notes what the next passes must try again, and asks for the next pass if work is left. */
  #planRetries(
    { now, later, queued }: Portion,
    failures: Failures,
    problems: Map<string, string>,
  ): void {
    const failed = this.#failed;
    const waiting = later.flatMap(subjectsOf);
    // If this pass deferred work that has not been tried yet, start the next pass at once. Work
    // that has failed before waits for the usual backoff.
    if (waiting.some((subject) => !failed.has(subject))) this.#loop.onWorkLeft();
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
  }

  #noteResults(
    made: DesiredState["networks"],
    { queued }: Portion,
    problems: Map<string, string>,
  ): void {
    this.#note(problems);
    this.#queued = new Set([...queued].filter((id) => !problems.has(id)));
    this.#movedMs = this.#options.clock.monotonic();
    this.#usable = made.filter(({ id }) => !problems.has(id));
    this.#ready = new Map(this.#usable.map(({ id, gateway }) => [id, { gateway }]));
    this.dropUnwanted();
  }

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

  async #guard(
    state: Pick<DesiredState, "published" | "networks">,
    { ipvs }: ObservedState,
    audit: boolean,
    signal: AbortSignal,
  ): Promise<ReadonlySet<string>> {
    const picture = this.#loop.wanted();
    const ports = nodePorts(state, picture, ipvs ? "ipvs" : "nftables");
    const judged = judgedPorts(picture, this.#options.nodeId);
    const mesh = picture.networks.values().find(({ ingress }) => ingress);
    const peers = mesh?.peers.map(({ nodeId }) => nodeId).sort() ?? [];
    const hasNewPeer = peers.some((id) => !this.#guardedPeers.includes(id));
    const before = this.#guards.blocked;
    const forwarded = await this.#guards.ensure({ ...ports, judged, peers }, audit, signal);
    this.#guardedPeers = peers;
    if (!before || isSameJson(before, this.#guards.blocked)) return forwarded;
    this.#loop.onBlocked();
    if (hasNewPeer) await sleep(this.#options.clock, REPORT_MS, signal);
    return forwarded;
  }

  async #openMesh(
    { networks }: DesiredState,
    look: boolean,
    problems: Map<string, string>,
    signal: AbortSignal,
  ): Promise<void> {
    const ingress = networks.find((network) => network.ingress && !problems.has(network.id));
    this.#meshLacks = undefined;
    const patterns = bridgePatterns(networks.map(({ bridge }) => bridge));
    const wanted = `${ingress?.bridge} ${patterns}`;
    if (!look && wanted === this.#mesh) return;
    this.#mesh = wanted;
    try {
      await this.#options.host.openMesh(ingress?.bridge, patterns, signal);
    } catch (error) {
      this.#mesh = undefined;
      signal.throwIfAborted();
      if (!ingress) return;
      problems.set(ingress.id, `network ${ingress.name}: ${messageOf(error)}`);
      if (error instanceof MissingProgram) this.#meshLacks = error;
    }
  }

  /** A sealed network is not ready, and so gets no container, until its bridge is sealed. */
  async #sealBridges({ networks }: DesiredState, problems: Map<string, string>): Promise<void> {
    for (const { id, name, bridge, isSealed } of networks) {
      if (!isSealed || problems.has(id)) continue;
      try {
        await this.#options.host.sealBridge?.(bridge);
      } catch (error) {
        problems.set(id, `network ${name}: ${messageOf(error)}`);
      }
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
      plan.operations.flatMap(bridgeMadeBy),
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

/** The id of the network whose bridge the operation creates, if any. */
const bridgeMadeBy = (operation: Plan["operations"][number]): string[] =>
  operation.op === "create-engine-network" || operation.op === "restore-bridge"
    ? [operation.network]
    : [];

function hasLeftovers({ engineNetworks, links, ruleset, ipvs = [] }: ObservedState): boolean {
  return engineNetworks.length > 0 || links.size > 0 || ruleset !== "" ||
    ipvs.some(({ mark }) => isOwnMark(mark));
}
