import { messageOf } from "../../base/errors.ts";
import type { Runtime } from "../runtime.ts";

/** The operations on the host machine; `src/adapters/network` implements them. */
export interface OffloadHost {
  /** Whether the name server at `to` answers a UDP query sent from the local address `from`. */
  answers(from: string, to: string, signal: AbortSignal): Promise<boolean>;
  /** Whether the device offloads the checksums of outgoing packets to the underlying hardware. */
  leavesChecksums(device: string, signal: AbortSignal): Promise<boolean>;
  leaveChecksums(device: string, leave: boolean, signal: AbortSignal): Promise<void>;
}

export interface ProbedNetwork {
  readonly vxlan: string;
  readonly gateway: string;
  readonly peers: readonly { readonly nodeId: string; readonly gateway: string }[];
}

export interface OffloadProbeOptions extends Runtime {
  readonly host: OffloadHost;
}

/** Shortest time between two checks. */
const LOOK_EVERY_MS = 5_000;
/** After a peer has left this many checks unanswered, the probe warns and stops checking it. */
const MAX_LOOKS = 8;
/**
 * How many checks a peer may leave unanswered before checksum offloading is suspected. The first
 * failures may only mean that the peer's name server is still starting.
 */
const PATIENT_LOOKS = 2;

/**
 * Detects network cards that damage packets. Some cards, especially virtual ones, claim to compute
 * the checksums of packets inside VXLAN but do not. The packets that this node sends are then
 * dropped at their destination. The kernel's own ICMP packets still arrive, so a ping would not
 * reveal the fault. The probe uses UDP instead: it sends a query over the overlay to each other
 * node's name server. If there is no answer, the probe turns checksum offloading off and asks
 * again. The modes are:
 *
 * - `hardware`: no problem is known, so checksums are offloaded.
 * - `trial`: offloading is off until a silent peer answers or the probe gives up on all peers.
 * - `kernel`: the hardware was the cause, so offloading stays off as long as the device exists.
 */
export class OffloadProbe {
  readonly #options: OffloadProbeOptions;
  readonly #proven = new Set<string>();
  readonly #looks = new Map<string, number>();
  #mode: "hardware" | "trial" | "kernel" = "hardware";
  #known = false;
  #nextLook = -Infinity;

  constructor(options: OffloadProbeOptions) {
    this.#options = options;
  }

  get mode(): "hardware" | "trial" | "kernel" {
    return this.#mode;
  }

  /** Checks peers that have not answered yet; never throws. Only one call may run at a time. */
  async look(networks: readonly ProbedNetwork[], signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    if (networks.length === 0 || clock.monotonic() < this.#nextLook) return;
    this.#nextLook = clock.monotonic() + LOOK_EVERY_MS;
    try {
      await this.#look(networks, signal);
    } catch (error) {
      if (!signal.aborted) {
        logger.log("debug", "checksums on overlay networks could not be checked", {
          error: messageOf(error),
        });
      }
    }
  }

  async #look(networks: readonly ProbedNetwork[], signal: AbortSignal): Promise<void> {
    if (!this.#known) await this.#recall(networks, signal);
    // If offloading is off, also turn it off on any devices created since the last check.
    if (this.#mode !== "hardware") await this.#leave(networks, false, signal);
    const present = new Set(networks.flatMap(({ peers }) => peers.map(({ nodeId }) => nodeId)));
    for (const id of [...this.#proven]) if (!present.has(id)) this.#proven.delete(id);
    for (const id of [...this.#looks.keys()]) if (!present.has(id)) this.#looks.delete(id);
    for (const nodeId of present) {
      if (this.#proven.has(nodeId) || (this.#looks.get(nodeId) ?? 0) >= MAX_LOOKS) continue;
      await this.#lookAt(nodeId, networks, signal);
    }
    // If every silent peer has used up its checks without answering, checksums were not the cause.
    // So turn offloading back on.
    const open = [...this.#looks.values()].some((looks) => looks < MAX_LOOKS);
    if (this.#mode === "trial" && !open) {
      this.#mode = "hardware";
      await this.#leave(networks, true, signal);
    }
  }

  /**
   * Recovers the mode that the previous agent process chose, by reading the devices' offload
   * settings.
   */
  async #recall(networks: readonly ProbedNetwork[], signal: AbortSignal): Promise<void> {
    for (const { vxlan } of networks) {
      if (!await this.#options.host.leavesChecksums(vxlan, signal)) this.#mode = "kernel";
    }
    this.#known = true;
  }

  async #lookAt(
    nodeId: string,
    networks: readonly ProbedNetwork[],
    signal: AbortSignal,
  ): Promise<void> {
    const { host, logger } = this.#options;
    const network = networks.find(({ peers }) => peers.some((peer) => peer.nodeId === nodeId))!;
    const to = network.peers.find((peer) => peer.nodeId === nodeId)!.gateway;
    const answers = () => host.answers(network.gateway, to, signal);
    const looks = (this.#looks.get(nodeId) ?? 0) + 1;
    this.#looks.set(nodeId, looks);
    let answered = await answers();
    if (this.#mode === "hardware" && !answered && looks > PATIENT_LOOKS) {
      this.#mode = "trial";
      await this.#leave(networks, false, signal);
      answered = await answers();
    }
    if (!answered) {
      if (looks < MAX_LOOKS) return;
      logger.log(
        "warn",
        `node ${nodeId} does not answer on the overlay networks; is UDP open for the data path between the nodes?`,
        { node: nodeId, address: to },
      );
      return;
    }
    this.#looks.delete(nodeId);
    this.#proven.add(nodeId);
    if (this.#mode !== "trial") return;
    // The peer answers now, but perhaps only because it has finished starting. To find out, check
    // again with offloading on.
    await this.#leave(networks, true, signal);
    if (await answers()) {
      this.#mode = "hardware";
      return;
    }
    this.#mode = "kernel";
    await this.#leave(networks, false, signal);
    logger.log(
      "warn",
      "packets of overlay networks arrive damaged when the network card finishes their checksums; the kernel does it from now on",
      { node: nodeId },
    );
  }

  async #leave(
    networks: readonly ProbedNetwork[],
    leave: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const { host } = this.#options;
    for (const { vxlan } of networks) {
      if (await host.leavesChecksums(vxlan, signal) !== leave) {
        await host.leaveChecksums(vxlan, leave, signal);
      }
    }
  }
}
