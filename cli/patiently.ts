import { isPassing } from "@/src/client/client.ts";
import type { CliEnvironment } from "./environment.ts";

/**
 * Repeats a poll that fails during a leader change or an agent restart.
 * @throws the poll's error if it is of another kind, or follows `maxFailures` consecutive failures
 */
export async function patiently<T>(
  env: Pick<CliEnvironment, "sleep">,
  poll: () => Promise<T>,
  { maxFailures, pauseMs }: { readonly maxFailures: number; readonly pauseMs: number },
  signal: AbortSignal,
): Promise<T> {
  for (let failures = 0;; failures++) {
    try {
      return await poll();
    } catch (error) {
      if (!isPassing(error) || failures >= maxFailures) throw error;
      await env.sleep(pauseMs, signal);
    }
  }
}
