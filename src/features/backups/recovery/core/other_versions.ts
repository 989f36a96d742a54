/**
 * A recovery starts each stack with its last deployed version, but the stack's backup can be from
 * another version. This file warns of that, because the data may not fit.
 */
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { PlannedRestore, Snapshot } from "../../records/model/snapshot.ts";
import type { StackBackup } from "../../records/model/stack_backup.ts";

/** Warns of stacks that start with another version than the one that wrote the restored data. */
export function otherVersions(
  view: View,
  { Parts }: PlannedRestore,
  snapshots: readonly Snapshot[],
  backups: readonly StackBackup[],
): string[] {
  // `Moment` is the id of the stack backup to which a snapshot belongs.
  const backupIds = snapshots.filter(({ ID }) => Parts.some(({ Snapshot }) => Snapshot === ID))
    .map(({ Moment }) => Moment);
  // Only a stack's newest backup gets the warning. An older one merely supplies data that later
  // backups left out, and the advice to restore it whole would lose the newer data.
  const used = backups.filter((backup) =>
    backupIds.includes(backup.ID) && isNewest(backup, backups)
  );
  return used.flatMap(({ ID, Stack, Version }) => {
    const running = versionInUse(view, Stack)?.Number;
    if (running === undefined || Version === undefined || running === Version) return [];
    return `${Stack} runs version ${running} with the data of version ${Version}: if they do not fit, run fleet stack restore --backup ${ID} ${Stack}`;
  });
}

/** Whether this cluster has made no later backup of the same stack. */
const isNewest = (backup: StackBackup, backups: readonly StackBackup[]): boolean =>
  !backups.some((other) =>
    other.Stack === backup.Stack && !other.Foreign && timeMs(other.Time) > timeMs(backup.Time)
  );
