import assert from "node:assert/strict";
import { until as untilTrue } from "@/src/adapters/lab_hosts/process.ts";
import { messageOf } from "@/src/base/errors.ts";

/** Default timeout. Long enough for a leader change or a container start on a busy machine. */
const PATIENCE_MS = 60_000;
/** The longest pause between checks. */
const MAX_PAUSE_MS = 400;
/** In a long wait, a pause may take this share of the time so far, up to the limit. */
const [LONG_PAUSE_SHARE, MAX_LONG_PAUSE_MS] = [0.1, 1_000];
/** It is also at most this many times as long as the check, so cheap checks stay frequent. */
const LONG_PAUSE_CHECKS = 10;

/**
 * The pause after a check: twice as long as the check, and longer in a long wait. Most checks spawn
 * a process, so polling without a pause would starve other tests of CPU.
 */
function pauseMs(checkMs: number, waitedMs: number): number {
  return Math.max(
    Math.min(2 * checkMs, MAX_PAUSE_MS),
    Math.min(LONG_PAUSE_CHECKS * checkMs, LONG_PAUSE_SHARE * waitedMs, MAX_LONG_PAUSE_MS),
  );
}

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
  const startMs = performance.now();
  const look = async () => {
    failure = undefined;
    const beganMs = performance.now();
    try {
      if (await ready()) return true;
    } catch (error) {
      if (error instanceof assert.AssertionError) throw error;
      failure = error;
    }
    const nowMs = performance.now();
    await new Promise((resolve) => setTimeout(resolve, pauseMs(nowMs - beganMs, nowMs - startMs)));
    return false;
  };
  try {
    await untilTrue(what, look, timeoutMs, pollMs);
  } catch (error) {
    if (failure === undefined) throw error;
    throw new Error(`${messageOf(error)}: ${messageOf(failure)}`, { cause: failure });
  }
}
