/** What the features `volumes` and `stacks` get from the tables of backups. */
import type {
  BackupLookups,
  StackBackupFacts,
} from "@/src/features/volumes/inventory/core/backup_lookups.ts";
import { volumeBackupCheck } from "../records/model/volume_backup_check.ts";
import { findDataJob, jobOfStack } from "../records/model/data_job.ts";
import {
  lastBackupLacks,
  newestBackup,
  unrecordedBackupAt,
} from "../records/model/stack_backup.ts";
import { volumeSummary } from "../schedules/core/volume_summary.ts";
import type { View } from "@/src/model/view.ts";
import { backupCheck, currentCheck } from "../records/model/repository_check.ts";
import { proofWords } from "../records/model/proof_words.ts";

function factsOf(view: View, stack: string): StackBackupFacts {
  const { Exclude = [], LastBackup } = view.get("backup", stack) ?? {};
  const facts = { leftOut: Exclude, hasLastFailed: LastBackup?.Problem !== undefined };
  const newest = newestBackup(view, stack);
  if (!newest) return facts;
  const { At, Backup: ID = "", Missing } = newest;
  const { Damaged } = backupCheck(currentCheck(view), { ID, Time: At, Stack: stack });
  if (Damaged) return { ...facts, newest: { At, Kind: "damaged" } };
  return { ...facts, newest: { At, Kind: Missing ? "partial" : "whole" } };
}

export const lookups: BackupLookups = {
  factsOf,
  proofOf: (view, stack, ago) => proofWords(view.get("backup", stack) ?? {}, ago),
  lacks: lastBackupLacks,
  knowsStack: (view, stack) => (view.get("backup", stack) ?? jobOfStack(view, stack)) !== undefined,
  progressOf(view, jobId) {
    const { Bytes, Replacing, Problem } = findDataJob(view, jobId) ?? {};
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
