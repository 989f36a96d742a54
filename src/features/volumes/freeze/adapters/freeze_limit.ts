/**
 * Limits how long containers stay frozen for a backup or a copy. Reading a changed file can take
 * long, so the freeze goes on while the work makes progress, up to an hour.
 */
import { measured } from "@/src/adapters/host/progress.ts";
import { FleetError } from "@/src/base/errors.ts";

const LIMITS = {
  /** The longest time without progress. */
  stalledMs: 60_000,
  /** The longest time in all. */
  longestMs: 3_600_000,
  /** How often the progress of child processes is measured. */
  sampleMs: 10_000,
};

/** At a limit, aborts the signal of `work` with a FleetError of the kind timeout. */
export async function withFreezeLimit<T>(
  work: (signal: AbortSignal) => Promise<T>,
  caller: AbortSignal,
  { stalledMs, longestMs, sampleMs }: typeof LIMITS = LIMITS,
): Promise<T> {
  const limit = new AbortController();
  const abortAfter = (ms: number, why: string): ReturnType<typeof setTimeout> =>
    setTimeout(() => {
      const facts = { isFrozenTooLong: true };
      limit.abort(new FleetError("timeout", `the containers were frozen for ${why}`, { facts }));
    }, ms);
  const startStallTimer = () => abortAfter(stalledMs, `${stalledMs / 1_000} s without progress`);
  const totalTimer = abortAfter(longestMs, `${longestMs / 60_000} minutes, which was not enough`);
  let stallTimer = startStallTimer();
  const onProgress = () => {
    clearTimeout(stallTimer);
    stallTimer = startStallTimer();
  };
  try {
    return await measured(
      () => work(AbortSignal.any([caller, limit.signal])),
      onProgress,
      sampleMs,
    );
  } finally {
    clearTimeout(totalTimer);
    clearTimeout(stallTimer);
  }
}
