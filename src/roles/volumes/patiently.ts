import { sleep } from "../../base/clock.ts";
import type { Clock } from "../../base/clock.ts";
import { kindOf } from "../../base/errors.ts";

interface Patience {
  readonly clock: Clock;
  readonly maxAttempts: number;
  readonly retryMs: number;
  readonly signal: AbortSignal;
  /** Runs before each retry. */
  readonly onFailure?: ((error: unknown) => Promise<void>) | undefined;
}

/** Runs `act`, and retries it after a temporary connection or storage failure. */
export async function patiently<T>(
  act: () => Promise<T>,
  { clock, maxAttempts, retryMs, signal, onFailure }: Patience,
): Promise<T> {
  for (let attempt = 1;; attempt++) {
    try {
      return await act();
    } catch (error) {
      signal.throwIfAborted();
      if (attempt >= maxAttempts || !["unavailable", "timeout"].includes(kindOf(error))) {
        throw error;
      }
      await onFailure?.(error);
      await sleep(clock, retryMs, signal);
    }
  }
}
