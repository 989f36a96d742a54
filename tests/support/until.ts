import assert from "node:assert/strict";
import { until as untilTrue } from "../../src/adapters/lab_hosts/process.ts";
import { messageOf } from "../../src/base/errors.ts";

/** Default timeout. Long enough for a leader change or a container start on a busy machine. */
const PATIENCE_MS = 60_000;
/**
 * Maximum pause between checks. A pause lasts twice as long as the preceding check, up to this
 * limit. Most checks spawn a process, so polling without a pause would starve other tests of CPU.
 */
const MAX_PAUSE_MS = 400;

/**
 * Waits until `ready` returns true. If `ready` throws, for example because a command fails while
 * there is no leader, the check is repeated. Only a failed assertion ends the wait at once.
 * @throws the error of a failed assertion, or a timeout FleetError that names `what`. If the last
 * check before the timeout threw, the error is instead a plain Error that contains both the
 * timeout's message and the check's message.
 */
export async function until(
  what: string,
  ready: () => Promise<boolean> | boolean,
  timeoutMs = PATIENCE_MS,
  pollMs = 25,
): Promise<void> {
  let failure: unknown;
  const look = async () => {
    failure = undefined;
    const beganMs = performance.now();
    try {
      if (await ready()) return true;
    } catch (error) {
      if (error instanceof assert.AssertionError) throw error;
      failure = error;
    }
    const pauseMs = Math.min(2 * (performance.now() - beganMs), MAX_PAUSE_MS);
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
    return false;
  };
  try {
    await untilTrue(what, look, timeoutMs, pollMs);
  } catch (error) {
    if (failure === undefined) throw error;
    throw new Error(`${messageOf(error)}: ${messageOf(failure)}`, { cause: failure });
  }
}
