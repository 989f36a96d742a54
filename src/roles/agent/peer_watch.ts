import {
  NO_SILENT_PEERS,
  SilenceDetector,
  type SilentPeers,
} from "../../core/network/peers/detector.ts";
import type { Runtime } from "../runtime.ts";

/** Probes that a peer's kernel answers; `src/adapters/network` implements them. None throws. */
export interface PeerProbes {
  send(address: string, isDoubted: boolean): void;
  /** The addresses that have answered since the last call. */
  answered(): Iterable<string>;
  /** Frees the sockets until the next probe. */
  close(): void;
}

interface PeerWatchOptions extends Runtime {
  /** What the ids stand for; nodes by default. */
  readonly subject?: "task";
  readonly probes: PeerProbes;
}

/** Probes other nodes through the overlay networks. Without peers, it has no timer or socket. */
export class PeerWatch {
  readonly #options: PeerWatchOptions;
  readonly #detector = new SilenceDetector();
  readonly #listeners: ((silent: SilentPeers) => void)[] = [];
  #addresses: ReadonlyMap<string, string> = new Map();
  #nodeIds: ReadonlyMap<string, string> = new Map();
  #silent = NO_SILENT_PEERS;
  #cancel: (() => void) | undefined;

  constructor(options: PeerWatchOptions) {
    this.#options = options;
  }

  onChange(listener: (silent: SilentPeers) => void): void {
    this.#listeners.push(listener);
  }

  /** Replaces the watched peers. `addresses` has their overlay addresses by node id. */
  watch(addresses: ReadonlyMap<string, string>): void {
    this.#addresses = addresses;
    this.#nodeIds = new Map([...addresses].map(([nodeId, address]) => [address, nodeId]));
    this.#detector.watch(new Set(addresses.keys()));
    if (addresses.size === 0) this.stop();
    else if (!this.#cancel) this.#step();
    this.#tell();
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#options.probes.close();
  }

  #step(): void {
    const { probes, clock } = this.#options;
    for (const address of probes.answered()) this.#detector.hear(this.#nodeIds.get(address) ?? "");
    const next = this.#detector.step();
    for (const { nodeId, isDoubted } of next.probes) {
      probes.send(this.#addresses.get(nodeId)!, isDoubted);
    }
    this.#cancel = clock.after(next.restMs, () => this.#step());
    this.#tell();
  }

  #tell(): void {
    const before = this.#silent;
    const silent = this.#silent = this.#detector.silent;
    if (silent === before) return;
    const { logger, subject = "node" } = this.#options;
    for (const node of this.#addresses.keys()) {
      if (silent.has(node) === before.has(node)) continue;
      const fields = { [subject]: node };
      if (before.has(node)) logger.log("info", `a silent ${subject} answers again`, fields);
      else logger.log("warn", `a ${subject} is silent; requests go to other tasks`, fields);
    }
    for (const listener of this.#listeners) listener(silent);
  }
}
