/**
 * Ends the wait for the nodes that are missing after a power cut of all machines. After any other
 * outage of the managers, a missing node may have run on and shut down unheard.
 */
import { witnessesToFailOver } from "../../core/data/failover/lease.ts";
import { type Clock, sleep } from "../../base/clock.ts";
import { SLOW_BOOT_MS } from "../../model/data/planned_stop.ts";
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
    for (const wake of this.#waiting) wake();
  }

  /**
   * Whether the missing node has lost its power too. Resolves to true only after its witnesses are
   * back from a power cut, and it has had the time to boot. A witness that is still off may have
   * renewed its lease for hours.
   */
  async hasLostPower({ Lease }: Node, signal: AbortSignal): Promise<boolean> {
    const witnesses = Lease?.Witnesses ?? [];
    const countBack = () => witnesses.filter(({ NodeID }) => this.#powerless.has(NodeID)).length;
    while (!this.#hasSurvivor && countBack() < witnessesToFailOver(witnesses.length)) {
      await this.#nextHello(signal);
    }
    if (!this.#hasSurvivor) await sleep(this.#clock, SLOW_BOOT_MS, signal);
    return !this.#hasSurvivor;
  }

  async #nextHello(signal: AbortSignal): Promise<void> {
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
