/**
 * An injectable source of time, so that tests can control it. The real clock is in
 * `src/adapters/host/`, the virtual one in `tests/sim/`.
 */
export interface Clock {
  /** Wall clock, milliseconds since 1970. May jump. */
  now(): number;
  /** Monotonic time in milliseconds; only differences have a meaning. */
  monotonic(): number;
  /** Calls `fn` once after `ms`. Returns an idempotent function that cancels the timer. */
  after(ms: number, fn: () => void): () => void;
}

/**
 * Returns the milliseconds until the monotonic clock reaches the next multiple of `periodMs`. If
 * that multiple is less than a tenth of a period away, the one after it is used. Periodic jobs that
 * wait this long wake up together. That saves CPU time, because in an idle process, waking up costs
 * more than the work itself.
 */
export function untilBeat(clock: Clock, periodMs: number): number {
  const left = periodMs - clock.monotonic() % periodMs;
  return left < periodMs / 10 ? left + periodMs : left;
}

/** Waits `ms` on `clock`; rejects with the signal's reason if the signal is aborted first. */
export function sleep(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(signal.reason);
    const cancel = clock.after(ms, () => {
      signal?.removeEventListener("abort", onAbort);
      resolve();
    });
    const onAbort = () => {
      cancel();
      reject(signal?.reason);
    };
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}

/**
 * Does the same as {@link sleep} for a loop that sleeps again and again, but adds only one listener
 * to the signal. The listener stays, so the signal must not outlive the loop for long.
 */
export class Sleeper {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  #cancel: () => void = () => {};
  #reject: (reason: unknown) => void = () => {};

  constructor(clock: Clock, signal: AbortSignal) {
    this.#clock = clock;
    this.#signal = signal;
    signal.addEventListener("abort", () => {
      this.#cancel();
      this.#reject(signal.reason);
    }, { once: true });
  }

  /** Waits `ms`, or rejects with the signal's reason. Only one call may wait at a time. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#signal.aborted) return reject(this.#signal.reason);
      this.#reject = reject;
      this.#cancel = this.#clock.after(ms, resolve);
    });
  }
}

/** The rest of a loop between two passes, which other code can end early. */
export class Rest {
  #end: () => void = () => {};

  /**
   * Resolves after `ms`, at {@link wake}, or when the signal is aborted. `Infinity` sets no timer.
   */
  take(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal?.aborted) return resolve();
      const end = () => {
        cancel();
        signal?.removeEventListener("abort", end);
        this.#end = () => {};
        resolve();
      };
      const cancel = ms === Infinity ? () => {} : clock.after(ms, end);
      signal?.addEventListener("abort", end, { once: true });
      this.#end = end;
    });
  }

  /** Ends the current rest. Has no effect on a later one. */
  wake(): void {
    this.#end();
  }
}
