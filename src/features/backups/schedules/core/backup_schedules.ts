/**
 * Lists all stacks and volumes that are backed up at set times, with their next and last backup.
 */
import { compareText } from "@/src/base/compare_text.ts";
import { nextBackupMs } from "@/src/core/data/jobs/backup_state.ts";
import { timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { BackupPlan } from "@/src/model/data/volume_backup.ts";
import { failureOf } from "../../records/model/missing_parts.ts";
import { type BackupSchedule, NEVER, type StackResult } from "../../records/model/stack_backup.ts";
import { backedUp, planOf } from "./stack_schedules.ts";

/** The stacks, and then the volumes. Both are sorted by name. */
export function backupSchedules(view: View, nowMs: number): BackupSchedule[] {
  const ofStacks = backedUp(view).flatMap((Name) => {
    const last = view.get("backup", Name)?.LastBackup;
    return rowOf({ Of: "stack", Name }, planOf(view, Name), last, nowMs) ?? [];
  });
  const ofVolumes = [...view.all("volume")].flatMap((volume) =>
    rowOf({ Of: "volume", Name: volume.ID }, volume.BackupPlan, volume.LastBackup, nowMs) ?? []
  );
  return [...ofStacks, ...ofVolumes.sort((a, b) => compareText(a.Name, b.Name))];
}

/** One row of the list; undefined if the plan has no schedule. */
function rowOf(
  subject: Pick<BackupSchedule, "Of" | "Name">,
  plan: BackupPlan | undefined,
  last: Pick<StackResult, "At" | "Problem" | "Missing"> | undefined,
  nowMs: number,
): BackupSchedule | undefined {
  if (plan?.Schedule === undefined || plan.Schedule === NEVER) return undefined;
  const nextMs = nextBackupMs({ BackupPlan: plan }, nowMs);
  const row = {
    ...subject,
    Schedule: plan.Schedule,
    Zone: plan.Zone ?? "UTC",
    ...(nextMs && { Next: timeText(nextMs) }),
  };
  if (!last) return row;
  const Problem = failureOf(last);
  return { ...row, Last: { At: last.At, ...(Problem && { Problem }) } };
}
