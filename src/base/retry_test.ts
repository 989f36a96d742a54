import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { type ErrorKind, FleetError } from "./errors.ts";
import {
  isTemporary,
  isTemporaryOrCanceled,
  type Retries,
  retry,
  type RetryPolicy,
} from "./retry.ts";

/** Retries an operation that always fails with `kind`, and returns the number of attempts. */
async function attemptsOf(
  kind: ErrorKind,
  policy: Partial<RetryPolicy>,
  onAttempt: (attempt: number, retries: Retries) => void = () => {},
): Promise<number> {
  const clock = new ManualClock();
  let attempts = 0;
  const failed = assert.rejects(
    retry((retries) => {
      onAttempt(++attempts, retries);
      return Promise.reject(new FleetError(kind, "it failed"));
    }, { clock, isWorthRetry: isTemporary, limit: { attempts: 3 }, pauseMs: 100, ...policy }),
    { kind },
  );
  await clock.advance(10_000);
  await failed;
  return attempts;
}

Deno.test("only errors that are worth a retry get another attempt", async () => {
  assert.equal(await attemptsOf("unavailable", {}), 3);
  assert.equal(await attemptsOf("timeout", {}), 3);
  assert.equal(await attemptsOf("conflict", {}), 1);
  assert.equal(await attemptsOf("canceled", {}), 1);
  assert.equal(await attemptsOf("canceled", { isWorthRetry: isTemporaryOrCanceled }), 3);
});

Deno.test("a time limit ends the retries, and progress restarts the limit", async () => {
  const policy = { limit: { ms: 500 } };
  assert.equal(await attemptsOf("timeout", policy), 6);
  const progress = (attempt: number, retries: Retries): void => {
    if (attempt === 4) retries.noteProgress();
  };
  assert.equal(await attemptsOf("timeout", policy, progress), 9);
});

Deno.test("beforeRetry runs between attempts, but not after the last attempt", async () => {
  let runs = 0;
  await attemptsOf("timeout", { beforeRetry: () => Promise.resolve(void runs++) });
  assert.equal(runs, 2);
});

Deno.test("an abort ends the pause with the signal's reason", async () => {
  const clock = new ManualClock();
  const stop = new AbortController();
  const retried = retry(() => Promise.reject(new FleetError("timeout", "too slow")), {
    clock,
    isWorthRetry: isTemporary,
    limit: { attempts: 3 },
    pauseMs: 100,
    signal: stop.signal,
  });
  await clock.settle();
  stop.abort(new Error("stopped"));
  await assert.rejects(retried, /stopped/);
});
