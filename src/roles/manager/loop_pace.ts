/**
 * Minimum time between two passes, in which further changes gather. A loop that has been idle for
 * longer decides at once, because a command waits for each loop in turn.
 */
const MIN_GATHER_MS = 2;
/**
 * Maximum time that the loop waits to collect further changes into one batch. Up to this limit, the
 * loop waits as long as its last pass took, so that other loops get time to run.
 */
const MAX_GATHER_MS = 50;
/**
 * If one pass of the loop spends more than `SHORT_MS` on deciding what to change, the loop pauses.
 * The pause is four times as long as the time spent beyond `SHORT_MS`. Small clusters stay below
 * `SHORT_MS`, even before the JIT has warmed up.
 */
const REST_PER_DECISION = 4;
const SHORT_MS = 20;
/** Longest pause of the whole loop. */
const MAX_REST_MS = 250;
/**
 * The longest cooldown for slow keys, which are keys whose last two decisions each took longer than
 * `SHORT_MS`.
 */
const MAX_SLOW_REST_MS = 5_000;

/**
 * Limits the share of time that a control loop spends on decisions. A decision computes the changes
 * for one key, such as a service. A decision about a service reads all of the service's tasks.
 * Without pauses, the decision would be repeated after every few task changes, so the work would
 * grow with the square of the service's size.
 *
 * The loop as a whole only pauses briefly. A key is slow if its last two decisions both took long.
 * Slow keys get a longer cooldown, so that a huge service hardly delays small services. All times
 * are monotonic.
 */
export class LoopPace {
  /**
   * The keys whose last decision took longer than `SHORT_MS`. `ms` is the duration of that
   * decision, and `isSlow` is true if the decision before it also exceeded `SHORT_MS`.
   */
  readonly #long = new Map<string, { readonly ms: number; readonly isSlow: boolean }>();
  #decidedMs = 0;
  #slowMs = 0;
  #restUntilMs = 0;
  #slowRestUntilMs = 0;

  /** How long the loop waits before its next pass. */
  pauseMs(nowMs: number): number {
    return Math.max(0, this.#restUntilMs - nowMs);
  }

  /** How long the next decision about `key` must wait; 0 if it can be made now. */
  waitMs(key: string, nowMs: number): number {
    return this.#long.get(key)?.isSlow ? Math.max(0, this.#slowRestUntilMs - nowMs) : 0;
  }

  /** Whether the last decision about `key` took long. */
  tookLong(key: string): boolean {
    return this.#long.has(key);
  }

  decided(key: string, ms: number): void {
    this.#decidedMs += ms;
    if (ms <= SHORT_MS) return void this.#long.delete(key);
    const before = this.#long.get(key);
    this.#long.set(key, { ms, isSlow: before !== undefined });
    // Use the shorter of the last two durations: a busy machine can delay any single decision.
    this.#slowMs += Math.min(ms, before?.ms ?? 0);
  }

  /** Records the end of a pass. Time spent storing the changes counts towards the pause. */
  passed(beganMs: number, endedMs: number): void {
    const restEnd = (ms: number, maxMs: number) =>
      Math.min(beganMs + ms + REST_PER_DECISION * Math.max(0, ms - SHORT_MS), endedMs + maxMs);
    const gatherMs = Math.max(MIN_GATHER_MS, Math.min(MAX_GATHER_MS, endedMs - beganMs));
    this.#restUntilMs = Math.max(endedMs + gatherMs, restEnd(this.#decidedMs, MAX_REST_MS));
    if (this.#slowMs > 0) this.#slowRestUntilMs = restEnd(this.#slowMs, MAX_SLOW_REST_MS);
    this.#decidedMs = this.#slowMs = 0;
  }
}
