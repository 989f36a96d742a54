/** Looks a volume's backup up in the results of the repository's checks. */
import type { BackupCheck, JobResult } from "@/src/model/data/volume_backup.ts";
import type { View } from "@/src/model/view.ts";
import { newestBackup } from "./stack_backup.ts";
import { backupCheck, checkOf, currentCheck } from "./repository_check.ts";

/**
 * What the checks of the repository say about a volume's backup. If that was made with the backup
 * of a stack, it is only as good as the stack's whole backup.
 */
export function volumeBackupCheck(
  view: View,
  name: string,
  { ID, At, Stack, Snapshot, Repository }: JobResult,
): { readonly BackupCheck?: BackupCheck; readonly DamagedBackups?: number } {
  const newest = newestBackup(view, Stack ?? "");
  const stackBackup = newest?.ID === ID ? newest : undefined;
  // The checks know a backup by its short id.
  const id = stackBackup?.Backup ?? Snapshot?.slice(0, 8);
  const repository = stackBackup?.Repository ?? Repository;
  const check = repository ? checkOf(view, repository) : currentCheck(view);
  if (!check || !id) return {};
  const DamagedBackups = (check.Damage?.Affected ?? [])
    .filter(({ Of, Name }) => Of === "stack" ? Name === Stack : Of === "volume" && Name === name)
    .reduce((sum, { Count }) => sum + Count, 0);
  return {
    BackupCheck: backupCheck(check, { ID: id, Time: At, Stack, Volume: name }),
    ...(DamagedBackups > 0 && { DamagedBackups }),
  };
}
