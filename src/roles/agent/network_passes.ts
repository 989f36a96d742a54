import type { DesiredState } from "../../core/network/desired.ts";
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
import { assume, type Plan } from "../../core/network/operations.ts";
import type { Picture } from "../../core/network/picture.ts";
import { ENGINE_RULES } from "../../model/networks/engine_rules.ts";
import type { NetworkProblem } from "../../model/networks/network_problem.ts";
import { Encryption } from "./encryption.ts";
import type { PortGuards } from "./port_guards.ts";
import { MeshRules } from "./mesh_rules.ts";
import type { BridgePorts } from "./bridge_ports.ts";
import type { HardwareAddresses } from "./hardware_addresses.ts";
import type { NameServer } from "./network_host.ts";
import type { PassState } from "./network_waiters.ts";
import { type PortRelays, relayAll } from "./relays.ts";
import type { ProbedNetwork } from "./offload_probe.ts";
import { closedPorts, engineTasks } from "../../core/network/engine_ports.ts";
import { serverKey } from "../../core/network/port_spans.ts";
import type { PortLimits } from "./port_limits.ts";
import { BridgeAccess } from "./bridge_access.ts";
import {
  NetworkPlanner,
  type Pass,
  type PlannerLoop,
  type PlannerOptions,
} from "./network_planner.ts";
import { type Failures, NetworkReadiness } from "./network_readiness.ts";

export interface PassOptions extends PlannerOptions {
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
interface Loop extends PlannerLoop {
  /** Called during a pass, as soon as the kernel is set up for `picture`. */
  onInForce(picture: Picture): void;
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
  readonly #planner: NetworkPlanner;
  readonly #access: BridgeAccess;
  readonly #readiness: NetworkReadiness;
  readonly #encryption: Encryption;
  /**
   * The node's network state as last read from the kernel and the engine, plus the changes that
   * this agent has made since.
   */
  #observed: ObservedState | undefined;
  /** The state that the last pass gave to the load balancer. */
  #balanced: DesiredState | undefined;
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
  #areEngineRulesGone = false;
  /** The probe of the paths to other nodes, while one runs. */
  #looking: Promise<void> | undefined;

  constructor(options: PassOptions, loop: Loop) {
    this.#options = options;
    this.#loop = loop;
    this.#rules = new MeshRules(options);
    this.#planner = new NetworkPlanner(options, loop);
    this.#access = new BridgeAccess(options);
    this.#readiness = new NetworkReadiness(options);
    this.#encryption = new Encryption(options);
  }

  /** Undefined if the next pass must read the node's state again. */
  get observed(): ObservedState | undefined {
    return this.#observed;
  }

  /** The networks that the last pass has set up. */
  get usable(): DesiredState["networks"] {
    return this.#readiness.usable;
  }

  /** The clients that the owner's firewall blocks; undefined until a pass has read it. */
  get blocked(): PortGuards["blocked"] {
    return this.#planner.guards.blocked;
  }

  forgetObserved(): void {
    this.#observed = undefined;
  }

  /** Makes the next pass check the rules that admit published ports. */
  doubtMesh(): void {
    this.#access.doubtMesh();
  }

  /** The results of the last pass. */
  results(): Omit<PassState, "picture" | "trouble"> {
    return {
      ...this.#readiness.state,
      hasLooked: (port) => this.#planner.taken.hasLooked(port),
      hasClosed: (id) =>
        closedPorts(
          engineTasks(this.#loop.wanted(), this.#options.nodeId).filter((one) =>
            one.serviceId === id
          ),
        ).every((port) => this.#closed.has(serverKey(port))),
      doubtPorts: () => this.#planner.taken.doubt(),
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
    for (const [id, sentence] of this.#readiness.state.problems) {
      const { name = id, ingress } = this.#loop.wanted().networks.get(id) ?? {};
      const missing = ingress && this.#access.meshLacks;
      yield [name, { sentence, scope: { Kind: ingress ? "mesh" : "none" }, missing }];
    }
    if (this.#areEngineRulesGone && this.usable.length > 0) {
      const { subject, sentence, cure } = ENGINE_RULES;
      yield [subject, { sentence: `${sentence}: run ${cure}`, scope: { Kind: "none" } }];
    }
    yield* [...this.#portProblems, ...this.#relayProblems, ...this.#portClashes];
    for (
      const [subject, sentence] of [
        ...this.#rules.problems,
        ...this.#planner.guards.problems,
        ...this.#options.hardware?.problems ?? [],
      ]
    ) {
      yield [subject, { sentence, scope: { Kind: "node" } }];
    }
  }

  /** Call this when the managers want other networks. */
  dropUnwanted(): void {
    this.#readiness.dropUnwanted(this.#loop.wanted());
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
    const earlierProblems = this.#readiness.state.problems;
    const mayBeIdle = !known && picture.networks.size === 0 && earlierProblems.size === 0;
    if (mayBeIdle && await this.#maybeSkip(picture, audit, signal)) return true;

    const isLeaving = this.#leaving;
    const pass = await this.#planner.plan(picture, known, { audit, isLeaving }, signal);
    const { observed, desired, plan } = pass;
    if (observed !== known) this.#areEngineRulesGone = observed.engineRulesGone === true;
    // What was in the way at the last audit may be gone, as after `docker compose down`.
    if (observed === known && plan.problems.keys().some((id) => !earlierProblems.has(id))) {
      return await this.run(true, signal);
    }
    if (audit) await this.#noteAudit(pass, signal);
    this.#notePorts(pass);

    // Each of the next steps adds the networks that it cannot set up.
    const problems = new Map([...plan.problems, ...pass.refused]);
    const portion = this.#readiness.portionOf(plan, isLeaving);
    const next = { ...plan, operations: portion.now.flatMap((group) => group.operations) };
    const operations = await this.#encryption.apply(desired, audit, next, problems, signal);
    const failures = await this.#execute(operations, picture, problems, signal);
    const inForce = await this.#balance(pass, signal);
    const networks = desired.networks.filter(({ id }) => !portion.queued.has(id));
    const made = { ...desired, networks };
    const mesh = networks.find(({ ingress }) => ingress);
    await this.#access.ensure(made, { operations: next.operations, audit }, problems, signal);

    const lasting = new Set([...plan.problems.keys(), ...pass.refused.keys()]);
    if (this.#readiness.hasUntriedWork(portion)) this.#loop.onWorkLeft();
    const stuck = failures.map(({ operation }) => operation)
      .filter((operation) => this.#readiness.isStuckLeftover(operation));
    this.#readiness.planRetries(portion, failures, problems);
    this.#readiness.noteResults(networks, portion, problems, lasting);
    this.dropUnwanted();
    // A leftover can stay for days, and must not turn each pass into an audit.
    const isForeseen = problems.size === 0 && stuck.length === failures.length;
    const undone = [...portion.later, { operations: stuck }];
    this.#observed = isForeseen ? { ...assume(desired, observed, undone), ...inForce } : undefined;
    this.#look(desired, picture, signal);
    this.#options.bridgePorts?.update(this.usable.length > 0, audit, mesh, this.usable);
    this.#options.hardware?.update(this.usable, audit);
    return failures.length === 0 && problems.size === 0;
  }

  /** Ends the pass of a node that needs no networks, and returns true, if none is left to remove. */
  async #maybeSkip(picture: Picture, audit: boolean, signal: AbortSignal): Promise<boolean> {
    const found = await this.#options.host.observe(signal, this.#leaving);
    if (hasLeftovers(found)) return false;
    this.#rules.observe(found);
    await this.#planner.guard({ published: [], networks: [] }, found, true, signal);
    this.#observed = found;
    this.#loop.onInForce(picture);
    this.#balancing = NOTHING_BALANCED;
    this.#options.bridgePorts?.update(false, audit);
    this.#options.hardware?.update([], audit);
    return true;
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

  /** Probes the paths to other nodes, in the background because an answer may take seconds. */
  #look({ networks }: DesiredState, picture: Picture, signal: AbortSignal): void {
    const { paths } = this.#options;
    if (!paths || this.#looking) return;
    const probed = networks.filter(({ id }) => this.#readiness.state.ready.has(id)).map((
      { id, vxlan, gateway },
    ) => ({
      vxlan,
      gateway,
      peers: picture.networks.get(id)?.peers ?? [],
    }));
    this.#looking = paths.look(probed, signal).finally(() => this.#looking = undefined);
  }

  #countDrift(repairs: readonly string[]): void {
    if (repairs.length === 0) return;
    this.#drift += repairs.length;
    this.#options.logger.log("warn", "the node's networks had been changed; repaired", {
      count: repairs.length,
      repairs: repairs.slice(0, MAX_NAMED).join("; "),
    });
  }
}

function hasLeftovers({ engineNetworks, links, ruleset, ipvs = [] }: ObservedState): boolean {
  return engineNetworks.length > 0 || links.size > 0 || ruleset !== "" ||
    ipvs.some(({ mark }) => isOwnMark(mark));
}
