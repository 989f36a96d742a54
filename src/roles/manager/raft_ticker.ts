import type { Clock } from "../../base/clock.ts";

/** The part of the raft core that counts time. */
export interface Ticking {
  tick(): void;
  idleTicks(): number;
}

export interface RaftTickerOptions {
  readonly clock: Clock;
  readonly node: Ticking;
  readonly tickMs: number;
  /** Called after the timer has fired and the due ticks have been delivered to the core. */
  readonly onTick: () => void;
}

/**
 * Delivers ticks to the raft core. To avoid idle wake-ups, a timer is set only for the next tick
 * that has an effect. Earlier ticks are delivered together, when the timer fires or before the
 * core's next input.
 */
export class RaftTicker {
  /** While false, ticks that fall due are dropped. */
  enabled = true;
  readonly #options: RaftTickerOptions;
  /** When the last tick was due. */
  #tickedAt: number;
  #wakeAt = Infinity;
  #cancel: () => void = () => {};

  constructor(options: RaftTickerOptions) {
    this.#options = options;
    this.#tickedAt = options.clock.monotonic();
  }

  /**
   * Delivers the ticks that are due. Call this before passing any input to the core. Otherwise the
   * core would count those ticks as time that passed after the input.
   */
  catchUp(): void {
    const { clock, node, tickMs } = this.#options;
    const passed = Math.floor((clock.monotonic() - this.#tickedAt) / tickMs);
    if (passed < 1) return;
    this.#tickedAt += passed * tickMs;
    const idle = node.idleTicks();
    if (!this.enabled || idle === Infinity) return;
    // Deliver ticks only up to the first that has an effect, and drop the rest. If the process was
    // paused, the core should read the messages that have arrived instead of starting an election.
    for (let left = Math.min(passed, idle); left > 0; left--) node.tick();
  }

  /**
   * Sets the timer for the next tick that has an effect. Call this after passing input to the core.
   */
  plan(): void {
    const { clock, node, tickMs } = this.#options;
    const at = this.#tickedAt + node.idleTicks() * tickMs;
    // If the existing timer fires earlier than needed, keep it. Deno wakes up even for cancelled
    // timers, so replacing the timer after each heartbeat would double a follower's wake-ups.
    if (at >= this.#wakeAt) return;
    this.#cancel();
    this.#wakeAt = at;
    this.#cancel = clock.after(Math.max(0, Math.ceil(at - clock.monotonic())), () => {
      this.#wakeAt = Infinity;
      this.catchUp();
      this.plan();
      this.#options.onTick();
    });
  }

  stop(): void {
    this.#cancel();
  }
}
