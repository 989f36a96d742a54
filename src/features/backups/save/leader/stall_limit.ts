/** Ends a backup that makes no progress while the tasks are stopped for it. */
import { FleetError } from "@/src/base/errors.ts";
import type { CallWatch } from "@/src/model/calls/call_node.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";

/**
 * How long the tasks stay stopped for a backup that makes no progress. Such a backup is not tried
 * again, to keep the pause short.
 */
const MAX_STOPPED_MS = 10 * 60_000;

/** Aborts `work` if none of its calls to nodes makes progress for {@link MAX_STOPPED_MS}. */
export function withStallLimit<T>(
  run: JobRun,
  work: (limitedRun: JobRun) => Promise<T>,
): Promise<T> {
  const stalled = new AbortController();
  const minutes = MAX_STOPPED_MS / 60_000;
  const message = `the backup made no progress for ${minutes} minutes, so the tasks start again`;
  const startTimer = () =>
    run.clock.after(MAX_STOPPED_MS, () => stalled.abort(new FleetError("unavailable", message)));
  let cancelTimer = startTimer();
  // Each call to a node reports its progress to the run's `watch`. This one passes the reports on
  // to the job's own watch, and restarts the timer at each of them.
  const watch: CallWatch = (nodeId) => {
    const jobWatch = run.watch?.(nodeId);
    return {
      ended: (isAnswered) => jobWatch?.ended(isAnswered),
      advanced() {
        jobWatch?.advanced();
        cancelTimer();
        cancelTimer = startTimer();
      },
    };
  };
  const signal = AbortSignal.any([run.signal, stalled.signal]);
  return work({ ...run, signal, watch }).finally(() => cancelTimer());
}
