/** What the list of volumes, and the search for a stack, get from the tables of backups. */
import type { BackupLookups } from "@/src/features/volumes/inventory/core/backup_lookups.ts";
import { volumeBackupCheck } from "../records/model/volume_backup_check.ts";
import { jobOfStack } from "../records/model/data_job.ts";
import { unrecordedBackupAt } from "../records/model/stack_backup.ts";
import { volumeSummary } from "../schedules/core/volume_summary.ts";

export const lookups: BackupLookups = {
  knowsStack: (view, stack) => (view.get("backup", stack) ?? jobOfStack(view, stack)) !== undefined,
  progressOf(view, jobId) {
    const { Bytes, Replacing, Problem } = view.get("job", jobId) ?? {};
    return {
      ...(Bytes !== undefined && { Bytes }),
      ...(Replacing && { Replacing }),
      ...(Problem !== undefined && { Problem }),
    };
  },
  leftOut: (view) => new Set([...view.all("backup")].flatMap(({ Exclude = [] }) => Exclude)),
  unrecordedAt: unrecordedBackupAt,
  summaryOf: volumeSummary,
  checkOf: volumeBackupCheck,
};
