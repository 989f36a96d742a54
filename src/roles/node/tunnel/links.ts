import type { Clock } from "../../../base/clock.ts";
import type {
  DevicePeers,
  DeviceSpec,
  ProbeSocket,
  TunnelDevice,
} from "../../../model/networks/tunnel_device.ts";
import { type Surroundings, TunnelPaths } from "../../../core/network/tunnel/paths.ts";
import { diffPeers, linkAddress } from "../../../core/network/tunnel/peers.ts";
import { parseProbe } from "../../../core/network/tunnel/probe.ts";
import type { TunnelPlan, TunnelRoute, TunnelState } from "../../../model/networks/tunnel.ts";

/** How often the device and its rules are checked for changes by others. */
const AUDIT_MS = 60_000;
/** How often the peers' endpoints are read while some node lacks a direct path. */
const LOOK_MS = 5_000;

interface LinksOptions {
  readonly nodeId: string;
  readonly device: TunnelDevice;
  readonly clock: Clock;
  readonly around: () => Surroundings;
  /** Asks for a call of `sync`. */
  readonly wake: () => void;
}

/** Probes the other nodes, and keeps the device in line with the chosen paths. */
export class TunnelLinks {
  driver: TunnelState["Driver"];
  readonly #options: LinksOptions;
  readonly #paths = new TunnelPaths();
  /** The peers that were asked out of turn in this round. */
  readonly #greeted = new Set<string>();
  #socket: { readonly addr: string; readonly probes: ProbeSocket } | undefined;
  #plan: TunnelPlan | undefined;
  #peers: DevicePeers = new Map();
  #auditedMs = -Infinity;
  #lookedMs = -Infinity;
  #isLacking = false;

  constructor(options: LinksOptions) {
    this.#options = options;
  }

  routes(): TunnelRoute[] {
    return this.#paths.routes(this.#options.clock.now());
  }

  round(): void {
    const { ask, knock } = this.#paths.round();
    const question = this.#paths.question();
    if (question.lacks?.length) this.#isLacking = true;
    this.#greeted.clear();
    const text = JSON.stringify(question);
    for (const address of ask) this.#socket?.probes.send(address, text);
    for (const address of knock) {
      void this.#options.device.knock(address).then((is) => is && this.#paths.heard(address));
    }
  }

  /** Starts no program while all paths are direct and nothing has changed. @throws FleetError */
  async sync(plan: TunnelPlan, spec: DeviceSpec, signal: AbortSignal): Promise<void> {
    const { nodeId, device, clock, around } = this.#options;
    const nowMs = clock.monotonic();
    const isAudit = plan !== this.#plan || nowMs - this.#auditedMs >= AUDIT_MS;
    // After a failure, the next call is an audit.
    this.#plan = undefined;
    if (isAudit) {
      this.driver = await device.ensure(spec, signal);
      this.#auditedMs = nowMs;
    }
    if (isAudit || this.#isLacking && nowMs - this.#lookedMs >= LOOK_MS) {
      [this.#lookedMs, this.#isLacking] = [nowMs, false];
      this.#peers = await device.peers(signal);
      this.#paths.update(plan, nodeId, this.#peers, around(), clock.now());
    }
    const wanted = this.#paths.takePeers();
    const args = diffPeers(this.#peers, wanted);
    if (args.length > 0) await device.setPeers(args, signal);
    this.#peers = wanted;
    if (this.#socket?.addr !== spec.addr) {
      this.close();
      const probes = device.listen(
        linkAddress(spec.addr),
        (from, text) => this.#receive(from, text),
      );
      this.#socket = { addr: spec.addr, probes };
    }
    this.#plan = plan;
  }

  /** The device stays, and carries traffic on its present paths. */
  close(): void {
    this.#socket?.probes.close();
    this.#socket = undefined;
  }

  #receive(from: string, text: string): void {
    const wasUp = this.#paths.isUp(from);
    if (wasUp === undefined) return;
    const { lacks, sees } = parseProbe(text) ?? {};
    if (sees && this.#paths.heard(from, sees)) {
      if (!wasUp) [this.#lookedMs, this.#isLacking] = [-Infinity, true];
      this.#options.wake();
    }
    if (!lacks) return;
    if (lacks.length > 0) this.#isLacking = true;
    this.#socket?.probes.send(from, JSON.stringify(this.#paths.answer(lacks)));
    if (wasUp || this.#greeted.has(from)) return;
    // Packets are lost while only one end has left the relay.
    this.#greeted.add(from);
    this.#socket?.probes.send(from, JSON.stringify(this.#paths.question()));
  }
}
