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
 * Delivers clock ticks to the raft core. Most ticks only advance a counter. To avoid needless
 * wake-ups, the timer is set for the next tick that makes the core act. The ticks before that one
 * are delivered in a batch, either when the timer fires or before the core's next input.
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
    // Stop after the first tick that makes the core act, and drop the remaining ticks. Many ticks
    // can be due at once if the process was paused. The core should then read the messages that
    // arrived during the pause instead of starting an election.
    for (let left = Math.min(passed, idle); left > 0; left--) node.tick();
  }

  /**
   * Sets the timer for the next tick that makes the raft core act. Call this after passing input to
   * the core.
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
