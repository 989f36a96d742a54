/**
 * Ends the wait for the nodes that are missing after a power cut of all machines. After any other
 * outage of the managers, a missing node may have run on and shut down unheard.
 */
import { witnessesToFailOver } from "../../core/data/failover/lease.ts";
import type { PowerCutFinding } from "../../core/data/failover/planned_stops.ts";
import type { Clock } from "../../base/clock.ts";
import { type PowerCut, SLOW_BOOT_MS } from "../../model/data/planned_stop.ts";
import type { Node } from "../../model/nodes/node.ts";

/** One leader's knowledge of the nodes that have connected to it. */
export class SlowBoots {
  readonly #clock: Clock;
  /** The ids of the nodes that are back from a power cut. */
  readonly #powerless = new Set<string>();
  /** Whether a node has connected that has not just lost its power. */
  #hasSurvivor = false;
  readonly #waiting = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  noteHello(nodeId: string, isAfterPowerCut: boolean): void {
    if (isAfterPowerCut) this.#powerless.add(nodeId);
    else this.#hasSurvivor = true;
    this.#wake();
  }

  /**
   * Yields what this leader finds out about the node's power cut. The caller stores each finding,
   * so that the next leader continues from there, with a new wait.
   */
  async *findings(
    node: Node,
    stored: PowerCut,
    signal: AbortSignal,
  ): AsyncIterable<PowerCutFinding> {
    // After a boot, only a leader starts leased tasks. So later outages change nothing.
    const isRuledOut = () => stored !== "certain" && this.#hasSurvivor;
    if (stored !== "certain") {
      await this.#until(() => isRuledOut() || this.#areWitnessesBack(node), signal);
      if (!isRuledOut()) yield "certain";
    }
    let isTimeUp = false;
    const cancel = this.#clock.after(SLOW_BOOT_MS, () => {
      isTimeUp = true;
      this.#wake();
    });
    await this.#until(() => isRuledOut() || isTimeUp, signal).finally(cancel);
    yield isRuledOut() ? "ruled-out" : "over";
  }

  /** A witness that is still off may have renewed the lease for hours. */
  #areWitnessesBack({ Lease }: Node): boolean {
    const witnesses = Lease?.Witnesses ?? [];
    const back = witnesses.filter(({ NodeID }) => this.#powerless.has(NodeID));
    return back.length >= witnessesToFailOver(witnesses.length);
  }

  #wake(): void {
    for (const wake of this.#waiting) wake();
  }

  async #until(condition: () => boolean, signal: AbortSignal): Promise<void> {
    while (!condition()) await this.#nextWake(signal);
  }

  async #nextWake(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = () => resolve();
    this.#waiting.add(wake);
    signal.addEventListener("abort", wake);
    await promise;
    this.#waiting.delete(wake);
    signal.removeEventListener("abort", wake);
  }
}
