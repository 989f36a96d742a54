import { type Clock, sleep } from "./clock.ts";
import { kindOf } from "./errors.ts";

/** Whether the other side was unavailable or too slow, so that a later attempt can succeed. */
export function isTemporary(error: unknown): boolean {
  const kind = kindOf(error);
  return kind === "unavailable" || kind === "timeout";
}

/**
 * Like {@link isTemporary}, but also true for a cancellation. For requests whose other side cancels
 * its streams when it stops or hands over its work.
 */
export function isTemporaryOrCanceled(error: unknown): boolean {
  return isTemporary(error) || kindOf(error) === "canceled";
}

export interface RetryPolicy {
  readonly clock: Clock;
  readonly isWorthRetry: (error: unknown) => boolean;
  /** The number of attempts, or the time after which a failure is final. */
  readonly limit: { readonly attempts: number } | { readonly ms: number };
  /** The pause between two attempts. */
  readonly pauseMs: number;
  /** Ends the retries with the signal's reason. */
  readonly signal?: AbortSignal;
  /** Runs before each pause. */
  readonly beforeRetry?: ((error: unknown) => Promise<void>) | undefined;
}

/**
 * Counts the failures of one operation against a policy. Use {@link retry}, unless the operation is
 * a generator and needs its own loop.
 */
export class Retries {
  readonly #policy: RetryPolicy;
  #failures = 0;
  #sinceMs: number;

  constructor(policy: RetryPolicy) {
    this.#policy = policy;
    this.#sinceMs = policy.clock.monotonic();
  }

  /** Restarts the limit, because the operation has made progress. */
  noteProgress(): void {
    this.#failures = 0;
    this.#sinceMs = this.#policy.clock.monotonic();
  }

  /**
   * Waits until the next attempt is due.
   * @throws `error` if it is not worth a retry or the limit is reached; the signal's reason
   */
  async pauseOrThrow(error: unknown): Promise<void> {
    const { clock, isWorthRetry, limit, pauseMs, signal, beforeRetry } = this.#policy;
    signal?.throwIfAborted();
    this.#failures++;
    const isAtLimit = "attempts" in limit
      ? this.#failures >= limit.attempts
      : clock.monotonic() - this.#sinceMs >= limit.ms;
    if (isAtLimit || !isWorthRetry(error)) throw error;
    await beforeRetry?.(error);
    await sleep(clock, pauseMs, signal);
  }
}

/**
 * Runs `act` until it succeeds or the policy allows no further attempt.
 * @throws the last error of `act`; the signal's reason
 */
export async function retry<T>(
  act: (retries: Retries) => Promise<T>,
  policy: RetryPolicy,
): Promise<T> {
  const retries = new Retries(policy);
  for (;;) {
    try {
      return await act(retries);
    } catch (error) {
      await retries.pauseOrThrow(error);
    }
  }
}
