import { timeMs, timeText } from "../../model/meta.ts";
import { workingSchedule } from "../../model/schedule.ts";
import type { Transaction } from "../store/transaction.ts";

/**
 * Called after a restore. If the backup shows a scheduled run in progress and it is now too late to
 * start that run, marks the run as failed. Otherwise the restored cluster would run it again.
 */
export function endOldRuns(tx: Transaction): void {
  const now = timeText(tx.nowMs);
  for (const service of [...tx.all("service")]) {
    const { Schedule: status, Spec } = service;
    const lateMs = workingSchedule(Spec)?.lateMs;
    if (!status || lateMs === undefined) continue;
    const Runs = status.Runs.map((run) =>
      run.State === "running" && tx.nowMs - timeMs(run.Due) > lateMs
        ? {
          ...run,
          State: "failed" as const,
          EndedAt: now,
          Err: "the cluster was restored from a backup of its state",
        }
        : run
    );
    tx.update("service", { ...service, Schedule: { ...status, Runs } });
  }
}
