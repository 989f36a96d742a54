/** A registry's status 429. ghcr.io and lscr.io send it to single requests, with waits of milliseconds. */
import { type Clock, sleep } from "../../base/clock.ts";
import { NS_PER_MS, parseDuration } from "../../base/duration.ts";
import { FleetError } from "../../base/errors.ts";

/** The least wait before each further try. */
const RETRY_MS = [100, 400, 1_000, 2_000];
/** All waits of a request together. They must fit in the time for its answer. */
const MAX_WAITED_MS = 5_000;
/** The shortest and longest pause after the last try. */
const PAUSE_MS = { least: 60_000, most: 86_400_000 };

/**
 * Repeats a request briefly while it gets status 429.
 * @throws FleetError unavailable, with the pause that the registry needs as `retryAfterMs`
 */
export async function withinLimit(
  registry: string,
  send: () => Promise<Response>,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<Response> {
  for (let [tries, waitedMs] = [0, 0];; tries++) {
    const response = await send();
    if (response.status !== 429) return response;
    await response.body?.cancel();
    const asked = askedMs(response.headers.get("retry-after") ?? "", clock.now());
    const waitMs = Math.max(asked, RETRY_MS[tries] ?? Infinity);
    if ((waitedMs += waitMs) > MAX_WAITED_MS) {
      const retryAfterMs = Math.min(Math.max(asked, PAUSE_MS.least), PAUSE_MS.most);
      throw new FleetError("unavailable", `${registry} answers 429 Too Many Requests`, {
        facts: { retryAfterMs },
      });
    }
    await sleep(clock, waitMs, signal);
  }
}

/** Reads seconds, a duration such as `1.2ms`, or a date. Without any, the wait is 0. */
function askedMs(text: string, nowMs: number): number {
  try {
    return Math.ceil(parseDuration(/^[\d.]+$/.test(text) ? `${text}s` : text) / NS_PER_MS);
  } catch {
    return Date.parse(text) - nowMs || 0;
  }
}
