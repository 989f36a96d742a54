import { sleep, untilBeat } from "@/src/base/clock.ts";
import type { Assignment, Assignments } from "@/src/model/calls/session.ts";
import type { Agent } from "@/src/roles/agent/agent.ts";
import { FITNESS, fitnessOf, TICK_MS } from "./core/election.ts";
import type { Lan } from "./core/lan.ts";
import type { Sight } from "./model/floating.ts";
import { WatchedAddress } from "./watched_address.node.ts";
import type { Runtime } from "@/src/roles/runtime.ts";

const ENGINE_TICKS = 10;
/** A stopping agent waits this many short pauses for a successor. */
const HAND_OVER_LOOKS = 12;
const HAND_OVER_PAUSE_MS = 100;

type Told = Extract<Assignment, { kind: "floating" }>;

interface Parts extends Runtime {
  readonly open: (address: string) => Lan;
  readonly contact: Agent["contact"];
  /** Whether a task of the service runs on this node. */
  readonly runs: (serviceId: string) => boolean;
  /** Whether such a task takes new connections. One that is about to stop does not. */
  readonly serves: (serviceId: string) => boolean;
  /** Resolves within a time limit. */
  readonly engineAnswers: () => Promise<boolean>;
}

/** The floating addresses that this node watches. Without any, it has no timer. */
export class NodeAddresses {
  readonly #parts: Parts;
  readonly #all = new Map<string, { told: Told; readonly watched: WatchedAddress }>();
  #cancel: (() => void) | undefined;
  #closing: Promise<void> | undefined;
  #ticks = 0;
  #hasEngine = true;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  sight(address: string): Sight {
    return this.#all.get(address)?.watched.sight() ?? {};
  }

  apply({ kind, update, remove }: Assignments): void {
    if (this.#closing) return;
    const { open, logger } = this.#parts;
    for (const [address, { watched }] of this.#all) {
      const isIt = (item: Pick<Assignment, "kind" | "id">) =>
        item.kind === "floating" && item.id === address;
      if (kind === "complete" ? update.some(isIt) : !remove.some(isIt)) continue;
      watched.release();
      this.#all.delete(address);
    }
    for (const told of update) {
      if (told.kind !== "floating") continue;
      const watched = this.#all.get(told.id)?.watched ??
        new WatchedAddress(() => open(told.id), logger.with({ address: told.id }));
      this.#all.set(told.id, { told, watched });
    }
    this.#schedule();
  }

  /** Lasts as long as the node runs tasks for a cluster. */
  async run(signal: AbortSignal): Promise<void> {
    this.#closing = undefined;
    if (!signal.aborted) {
      await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
    }
    await this.close();
  }

  /** Hands each held address to another node, and serves it until that node has it. */
  close(): Promise<void> {
    return this.#closing ??= this.#handOver();
  }

  async #handOver(): Promise<void> {
    this.#cancel?.();
    this.#cancel = undefined;
    const all = [...this.#all.values()].map(({ watched }) => watched);
    for (let i = 0; i < HAND_OVER_LOOKS && all.some((one) => one.sight().Holds); i++) {
      for (const one of all) one.tick(FITNESS.leaving);
      await sleep(this.#parts.clock, HAND_OVER_PAUSE_MS);
    }
    for (const one of all) one.close();
    this.#all.clear();
  }

  #schedule(): void {
    const { clock } = this.#parts;
    if (this.#all.size > 0) {
      this.#cancel ??= clock.after(untilBeat(clock, TICK_MS), () => this.#tick());
    }
  }

  #tick(): void {
    const { engineAnswers, contact } = this.#parts;
    this.#cancel = undefined;
    this.#schedule();
    if (this.#ticks++ % ENGINE_TICKS === 0) {
      void engineAnswers().then((answers) => this.#hasEngine = answers);
    }
    for (const { told, watched } of this.#all.values()) {
      if (contact() === "removed") watched.release();
      else watched.tick(this.#fitness(told));
    }
  }

  #fitness({ isDrained, proxy, follows = [], forwards = 0 }: Told): number {
    const { runs, serves, contact } = this.#parts;
    if (!this.#hasEngine || (proxy !== undefined && !runs(proxy))) return FITNESS.broken;
    if (isDrained) return FITNESS.drained;
    return fitnessOf(follows.filter(serves).length + forwards, contact() === "session");
  }
}
