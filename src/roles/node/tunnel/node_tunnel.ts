import { parseHostPort } from "../../../base/addresses.ts";
import { sleep, Sleeper, untilBeat } from "../../../base/clock.ts";
import { FleetError, messageOf } from "../../../base/errors.ts";
import { Group } from "../../../base/group.ts";
import type { TunnelDevice, TunnelKeys } from "../../../model/networks/tunnel_device.ts";
import { withoutLength } from "../../../model/networks/network.ts";
import type { RpcDialer } from "../../../model/calls/rpc.ts";
import type { TunnelMember, TunnelPlan, TunnelState } from "../../../model/networks/tunnel.ts";
import type { StateFiles } from "../ports.ts";
import { TunnelLinks } from "./links.ts";
import { meetManagers } from "./meeting.ts";
import { forgetTunnel, loadTunnel, saveTunnel } from "./stored.ts";
import { DEFAULT_PORT } from "../../../model/nodes/node_ports.ts";
import { hostOf } from "../addresses.ts";
import type { Identity } from "../identity.ts";
import type { Runtime } from "../../runtime.ts";

const ROUND_MS = 1_000;
/** Rounds are longer in large clusters, so that a node asks at most 25 peers a second. */
const ROUND_MS_PER_NODE = 40;
/** The shortest time between two passes, whatever peers send. */
const REST_MS = 50;
/** How often the node checks whether the managers need a new card. */
const MEET_MS = 10_000;
/** How long a join waits for paths to the managers. */
const ENTER_MS = 20_000;
const ENTER_POLL_MS = 100;

interface NodeTunnelOptions extends Runtime {
  readonly nodeId: string;
  readonly device: TunnelDevice;
  readonly files: StateFiles;
  readonly dialer: RpcDialer;
  readonly managers: () => readonly string[];
  readonly identity: () => Identity;
  /** Called when `dataPathAddr` or the MTU has changed. */
  readonly onChange: () => void;
}

/** This node's end of the cluster's WireGuard tunnel. Without a plan, it sets no timer. */
export class NodeTunnel {
  readonly #options: NodeTunnelOptions;
  readonly #group = new Group();
  #plan: TunnelPlan | undefined;
  #saved: TunnelPlan | undefined;
  #keys: TunnelKeys | undefined;
  #links: TunnelLinks | undefined;
  /** The addresses at which this node dials managers, by node id. */
  #resolved: Record<string, string> = {};
  /** The card that the managers have, as JSON. */
  #toldCard = "";
  #carrier: { readonly addr: string; readonly mtu: number } | undefined;
  #problem: string | undefined;
  #due = Promise.withResolvers<void>();
  #timers: Group | undefined;

  constructor(options: NodeTunnelOptions) {
    this.#options = options;
    const stored = loadTunnel(options.files, options.nodeId);
    [this.#plan, this.#keys] = [stored?.plan, stored?.keys];
  }

  get members(): readonly TunnelMember[] {
    return this.#plan?.members ?? [];
  }

  /** This node's address in the tunnel, while containers' traffic must go there. */
  get dataPathAddr(): string | undefined {
    return this.#carrier?.addr;
  }

  get #own(): TunnelMember | undefined {
    return this.members.find(({ nodeId }) => nodeId === this.#options.nodeId);
  }

  state(): TunnelState | undefined {
    return this.#plan && {
      Port: this.#plan.port,
      Mtu: this.#plan.mtu,
      Addr: this.#own?.addr ?? "",
      Driver: this.#links?.driver,
      Problem: this.#problem,
      Routes: this.#links?.routes() ?? [],
    };
  }

  /** Brings up the stored tunnel, if any. A failure becomes a problem, and is tried again. */
  async start(): Promise<void> {
    if (this.#plan) await this.#pass(this.#group.signal);
    this.#group.go("tunnel", async (signal) => {
      signal.addEventListener("abort", () => this.#due.resolve(), { once: true });
      while (!signal.aborted) {
        await this.#due.promise;
        this.#due = Promise.withResolvers();
        await this.#pass(signal);
        await sleep(this.#options.clock, REST_MS, signal);
      }
    });
  }

  /**
   * Takes a joining node into the tunnel, and waits for its paths to the managers.
   * @throws FleetError unavailable if WireGuard does not work here, or reaches no other node
   */
  async enter(): Promise<void> {
    const { clock, device } = this.#options;
    const { signal } = this.#group;
    this.#keys = await device.createKeys(signal);
    await this.#meet(signal);
    const reached = () => this.#links?.routes().filter(({ Path }) => Path !== "none") ?? [];
    const isMissing = ({ nodeId, managerAddr }: TunnelMember) =>
      managerAddr && !reached().some(({ NodeID }) => NodeID === nodeId);
    for (const endMs = clock.monotonic() + ENTER_MS; clock.monotonic() < endMs;) {
      if (this.#problem) throw new FleetError("unavailable", this.#problem);
      if (!this.members.some(isMissing)) return;
      await sleep(clock, ENTER_POLL_MS, signal);
    }
    if (reached().length > 0) return;
    throw new FleetError(
      "unavailable",
      `the cluster uses WireGuard, and no node answers there: open UDP port ${this.#plan?.port} of the manager, and join again`,
    );
  }

  /** Takes the managers' plan. Without one, the tunnel is removed. */
  tell(plan: TunnelPlan | undefined): void {
    if (JSON.stringify(plan) === JSON.stringify(this.#plan)) return;
    this.#plan = plan;
    this.#due.resolve();
  }

  /** Asks for the plan soon, because a node without a session hears of no new manager. */
  doubtPlan(): void {
    this.#toldCard = "";
  }

  /** The device stays, so traffic continues while the agent is down. */
  async stop(): Promise<void> {
    await this.#group.stop();
    await this.#timers?.stop();
    this.#links?.close();
  }

  async #pass(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    const { logger, onChange } = this.#options;
    const [plan, own] = [this.#plan, this.#own];
    try {
      await (plan ? this.#ensure(plan, own, signal) : this.#remove());
      this.#problem = undefined;
      logger.faults?.end("wireguard-down");
    } catch (error) {
      if (signal.aborted) return;
      const problem = messageOf(error);
      if (problem !== this.#problem) {
        logger.log("error", "WireGuard does not work", { error: problem });
      }
      logger.faults?.note("wireguard-down", this.#problem = problem);
    }
    // A broken tunnel stays the data path, or traffic would leave unencrypted.
    const carrier = plan?.carries && own ? { addr: own.addr, mtu: plan.mtu } : undefined;
    if (carrier?.addr === this.#carrier?.addr && carrier?.mtu === this.#carrier?.mtu) return;
    this.#carrier = carrier;
    onChange();
  }

  async #ensure(
    plan: TunnelPlan,
    own: TunnelMember | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const { nodeId, device, files, identity } = this.#options;
    try {
      this.#keys ??= await device.createKeys(signal);
    } finally {
      this.#timers ??= this.#startTimers();
    }
    const keys = this.#keys;
    this.#links ??= new TunnelLinks({
      ...this.#options,
      around: () => ({
        cidrs: device.machine(identity().dataPathAddr).cidrs,
        dialled: this.#resolved,
      }),
      wake: () => this.#due.resolve(),
    });
    try {
      if (plan !== this.#saved) saveTunnel(files, { nodeId, keys, plan });
      this.#saved = plan;
    } finally {
      // A full disk must not keep a removed node in the tunnel.
      if (own) {
        // The leader probes a machine without an agent at the default port.
        const tcpPorts = [DEFAULT_PORT, parseHostPort(identity().listenAddr, DEFAULT_PORT).port];
        await this.#links.sync(plan, { ...plan, ...keys, addr: own.addr, tcpPorts }, signal);
      }
    }
  }

  async #remove(): Promise<void> {
    if (!this.#timers) return;
    this.#links?.close();
    this.#links = this.#keys = undefined;
    await this.#options.device.remove();
    forgetTunnel(this.#options.files);
    // The timers stop last, because they repeat a failed removal.
    await this.#timers.stop();
    this.#timers = undefined;
  }

  #startTimers(): Group {
    const { clock, logger } = this.#options;
    const timers = new Group(this.#group.signal);
    timers.go("probes", async (signal) => {
      for (const sleeper = new Sleeper(clock, signal);;) {
        await sleeper.sleep(Math.max(ROUND_MS, this.members.length * ROUND_MS_PER_NODE));
        this.#links?.round();
        this.#due.resolve();
      }
    });
    timers.go("card", async (signal) => {
      for (const sleeper = new Sleeper(clock, signal);;) {
        await this.#meet(signal).catch((error: unknown) =>
          logger.log("debug", "no manager took the WireGuard key", { error: messageOf(error) })
        );
        await sleeper.sleep(untilBeat(clock, MEET_MS));
      }
    });
    return timers;
  }

  async #meet(signal: AbortSignal): Promise<void> {
    const { device, dialer, managers, identity } = this.#options;
    if (!this.#keys) return;
    const { advertiseAddr, dataPathAddr } = identity();
    const { cidrs, mtu } = device.machine(dataPathAddr);
    const Addrs = [...new Set([hostOf(advertiseAddr), dataPathAddr, ...cidrs.map(withoutLength)])];
    const card = { Key: this.#keys.publicKey, Addrs, Mtu: mtu };
    if (JSON.stringify(card) === this.#toldCard && this.#own?.key === card.Key) return;
    const before = this.#plan;
    await this.#resolve();
    const plan = await meetManagers(dialer, managers(), card, signal);
    this.#toldCard = JSON.stringify(card);
    // A plan that a session has brought meanwhile may be newer.
    if (this.#plan === before) this.tell(plan);
  }

  async #resolve(): Promise<void> {
    const found: Record<string, string> = {};
    for (const { nodeId, via } of this.#options.identity().managers) {
      if (!via) continue;
      found[nodeId] = await this.#options.device.resolve(hostOf(via)) ?? this.#resolved[nodeId] ??
        "";
    }
    this.#resolved = found;
  }
}
