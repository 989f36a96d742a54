import { messageOf } from "../../src/base/errors.ts";
import type { VerbContext } from "../verb.ts";

/** A node reports its subnets every 20 seconds. */
const REPORT_MS = 30_000;
const RETRY_MS = 500;

/** Repeats a request until the managers know that a node no longer has the subnet of Compose. */
export async function onceSubnetIsFree<T>(
  { env }: VerbContext,
  send: () => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const untilMs = env.now() + REPORT_MS;
  for (;;) {
    try {
      return await send();
    } catch (error) {
      if (env.now() >= untilMs || !/overlaps with .* itself/.test(messageOf(error))) throw error;
    }
    await env.sleep(RETRY_MS);
    signal.throwIfAborted();
  }
}
