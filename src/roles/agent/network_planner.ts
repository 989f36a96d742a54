import { type DesiredState, desiredState } from "../../core/network/desired.ts";
import { isKernels } from "../../core/network/relay/relayed_ports.ts";
import type { ObservedState } from "../../core/network/observed.ts";
import { type Plan, planOperations } from "../../core/network/operations.ts";
import type { Picture } from "../../core/network/picture.ts";
import { nodePorts } from "../../core/network/firewall/guard_plan.ts";
import { PortGuards } from "./port_guards.ts";
import type { NetworkHost } from "./network_host.ts";
import { type TakenLook, TakenPorts } from "./taken_ports.ts";
import type { Runtime } from "../runtime.ts";
import { guardRoutes } from "./route_guard.ts";
import { judgedPorts } from "../../core/network/firewall/blocked_clients.ts";
import { sleep } from "../../base/clock.ts";
import { isSameJson } from "../../base/same_json.ts";

/** What a pass has read and planned, before it changes any network. */
export interface Pass {
  readonly audit: boolean;
  readonly picture: Picture;
  /** The node's state as the pass before has left it. */
  readonly known: ObservedState | undefined;
  readonly observed: ObservedState;
  readonly desired: DesiredState;
  readonly plan: Plan;
  readonly taken: TakenLook;
  /** The problems of networks whose subnet would take a route from the machine, by id. */
  readonly refused: ReadonlyMap<string, string>;
}

export interface PlannerOptions extends Runtime {
  readonly nodeId: string;
  readonly dataPathAddr: string;
  /** TCP port of the managers. */
  readonly apiPort: number;
  readonly host: NetworkHost;
}

/** The loop that starts the passes; see `network_sync.ts`. */
export interface PlannerLoop {
  /** The newest networks and services from the managers. They can change during a pass. */
  wanted(): Picture;
  /** Called as soon as the owner's firewall is found to block other clients than before. */
  onBlocked(): void;
}

const TASK_PORTS_TIMEOUT_MS = 5_000;
/** A new node reaches no task here for this long, in which it learns of a new rule of the owner. */
const REPORT_MS = 3_000;

/** The first half of a pass: what the node has, which ports it may open, and what must change. */
export class NetworkPlanner {
  readonly #options: PlannerOptions;
  readonly #loop: PlannerLoop;
  readonly guards: PortGuards;
  readonly taken = new TakenPorts(
    (ports) => this.#options.host.portUsers(ports),
    async () =>
      await this.#options.host.taskPorts?.(AbortSignal.timeout(TASK_PORTS_TIMEOUT_MS)) ?? new Set(),
  );
  /** The ids of the mesh's other nodes when the firewall was last read. */
  #guardedPeers: readonly string[] = [];
  #mtuKnown: number | undefined;

  constructor(options: PlannerOptions, loop: PlannerLoop) {
    this.#options = options;
    this.#loop = loop;
    this.guards = new PortGuards(options.host);
  }

  /** Reads the node's state if necessary, guards its ports, and plans the operations. */
  async plan(
    picture: Picture,
    known: ObservedState | undefined,
    { audit, isLeaving }: { readonly audit: boolean; readonly isLeaving: boolean },
    signal: AbortSignal,
  ): Promise<Pass> {
    const { host, nodeId, dataPathAddr, apiPort } = this.#options;
    const mtu = picture.networks.size > 0 ? await this.#mtu(dataPathAddr, audit, signal) : 1500;
    const observed = audit || !known ? await host.observe(signal, isLeaving) : known;
    const { allowed, refused } = await guardRoutes(picture, observed, this.#options, signal);
    const whole = desiredState(allowed, { nodeId, dataPathAddr, dataPathMtu: mtu, apiPort });
    const taken = await this.taken.look(whole.published, audit);
    const free = { ...whole, published: taken.free };
    const forwarded = await this.guard(free, observed, audit, signal);
    const desired = { ...whole, published: taken.free.filter(isKernels), forwarded };
    const plan = planOperations(desired, observed);
    return { audit, picture, known, observed, desired, plan, taken, refused };
  }

  /** Guards the ports, and returns those that nftables must translate in place of IPVS. */
  async guard(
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
    const before = this.guards.blocked;
    const forwarded = await this.guards.ensure({ ...ports, judged, peers }, audit, signal);
    this.#guardedPeers = peers;
    if (!before || isSameJson(before, this.guards.blocked)) return forwarded;
    this.#loop.onBlocked();
    if (hasNewPeer) await sleep(this.#options.clock, REPORT_MS, signal);
    return forwarded;
  }

  async #mtu(address: string, audit: boolean, signal: AbortSignal): Promise<number> {
    if (this.#mtuKnown === undefined || audit) {
      this.#mtuKnown = await this.#options.host.dataPathMtu(address, signal);
    }
    return this.#mtuKnown;
  }
}
