import type { Clock } from "@/src/base/clock.ts";

/** Number of microtask turns to run before the next timer fires. */
const TURNS = 200;

/** A clock for testing async code. It advances only when the test tells it to. */
export class ManualClock implements Clock {
  #now: number;
  readonly #timers = new Set<{ readonly at: number; readonly run: () => void }>();

  constructor(now = Date.parse("2026-01-01T00:00:00Z")) {
    this.#now = now;
  }

  now(): number {
    return this.#now;
  }

  monotonic(): number {
    return this.#now;
  }

  /** Moves the clock without running timers, as a long computation does. */
  work(ms: number): void {
    this.#now += ms;
  }

  after(ms: number, run: () => void): () => void {
    const timer = { at: this.#now + Math.max(0, ms), run };
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }

  get timers(): number {
    return this.#timers.size;
  }

  /**
   * Moves the clock by `ms`. Runs the timers that become due, in order, and lets promises settle
   * after each timer.
   */
  async advance(ms: number): Promise<void> {
    const until = this.#now + ms;
    await this.settle();
    for (;;) {
      const next = [...this.#timers].filter(({ at }) => at <= until)
        .reduce<{ at: number; run: () => void } | undefined>(
          (first, timer) => !first || timer.at < first.at ? timer : first,
          undefined,
        );
      if (!next) break;
      this.#timers.delete(next);
      this.#now = Math.max(this.#now, next.at);
      next.run();
      await this.settle();
    }
    this.#now = Math.max(this.#now, until);
  }

  /** Lets pending promise callbacks run, without firing any timer. */
  async settle(): Promise<void> {
    for (let i = 0; i < TURNS; i++) await Promise.resolve();
  }
}
