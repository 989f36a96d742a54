/** The one loop with which a command asks again until the cluster has reached a state. */
import { isPassing } from "@/src/client/client.ts";
import type { CliEnvironment } from "./environment.ts";

/** The answer of a check that must run again. */
export const AGAIN: unique symbol = Symbol("again");

export interface Polling {
  /** The pause between two checks. */
  readonly everyMs: number | (() => number);
  /** Ends a pause, and with it the poll. */
  readonly signal?: AbortSignal;
  /** Checks in a row that may fail during a leader change or an agent restart; none by default. */
  readonly maxFailures?: number;
}

/**
 * Runs `check` at once, and then after each pause, until it returns another value than
 * {@link AGAIN}. The check gets the number of checks before it, and decides when to give up.
 * @throws the check's error, unless it can pass and `maxFailures` allows it; the signal's reason
 */
export async function poll<T>(
  env: Pick<CliEnvironment, "sleep">,
  { everyMs, signal, maxFailures = 0 }: Polling,
  check: (count: number) => Promise<T | typeof AGAIN>,
): Promise<T> {
  let failures = 0;
  for (let count = 0;; count++) {
    try {
      const result = await check(count);
      if (result !== AGAIN) return result;
      failures = 0;
    } catch (error) {
      if (!isPassing(error) || failures >= maxFailures) throw error;
      failures++;
    }
    await env.sleep(typeof everyMs === "number" ? everyMs : everyMs(), signal);
  }
}
