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
  /** Called after a timer has given the core its ticks. */
  readonly onTick: () => void;
}

/**
 * Delivers ticks to the raft core. A timer runs only for the next tick that has an effect. The
 * ticks before it are delivered together, when the timer fires or before the core's next input.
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
   * Gives the core the ticks that are due. Call before each input of the core: otherwise the input
   * would seem to come earlier than it did.
   */
  catchUp(): void {
    const { clock, node, tickMs } = this.#options;
    const passed = Math.floor((clock.monotonic() - this.#tickedAt) / tickMs);
    if (passed < 1) return;
    this.#tickedAt += passed * tickMs;
    const idle = node.idleTicks();
    if (!this.enabled || idle === Infinity) return;
    // Drop further ticks: after a pause of the process, the core must first read the messages that
    // have arrived, not start an election.
    for (let left = Math.min(passed, idle); left > 0; left--) node.tick();
  }

  /** Sets the timer for the next tick that has an effect. Call after the core's inputs. */
  plan(): void {
    const { clock, node, tickMs } = this.#options;
    const at = this.#tickedAt + node.idleTicks() * tickMs;
    // Keep a timer that is due too early. Deno wakes up for cancelled timers, too, so a new timer
    // after each heartbeat would double the wake-ups of a follower.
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
