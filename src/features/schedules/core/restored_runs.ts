import { timeMs, timeText } from "@/src/model/meta.ts";
import { workingSchedule } from "@/src/model/services/schedule.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";

/**
 * Called after the cluster is restored from a backup. Marks a scheduled run as failed if the backup
 * shows the run as in progress and the run's start deadline has passed. Without this step, the
 * restored cluster would repeat the run.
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
