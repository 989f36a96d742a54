/** Converts the jobs that an upgrade has cut off. */
import type { Migration } from "@/src/core/control/migrations.ts";
import { timeText } from "@/src/model/meta.ts";

/**
 * A rollback of 0.3.0 has no `StartedAt`. In its first step it has changed nothing, so it begins
 * anew. Later, its nodes have journals under another time, and the job stays as it is.
 */
export const rollbackMigration: Migration = {
  to: 8,
  table: "update",
  convert(tx, record) {
    const { Job } = record;
    if (!Job?.IsRollback || Job.StartedAt || Job.Step !== "prepare") return;
    tx.update("update", { ...record, Job: { ...Job, StartedAt: timeText(tx.nowMs) } });
  },
};
