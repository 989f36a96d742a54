import { cronRule } from "../../model/cron_rule.ts";
import { timeMs } from "../../model/meta.ts";
import { slotName } from "../../model/task.ts";
import type { Task } from "../../model/task.ts";
import type { Volume } from "../../model/volume.ts";
import type { JobResult } from "../../model/volume_backup.ts";

/** How late a scheduled backup may be before users are warned. */
const LATE_MS = 60 * 60_000;

/** The newest backup that can be restored. */
export function goodBackup({ LastBackup, GoodBackup }: Volume): JobResult | undefined {
  return LastBackup && LastBackup.Problem === undefined ? LastBackup : GoodBackup;
}

/**
 * The first time after `afterMs` at which a backup is due, in milliseconds since 1970; undefined
 * without a schedule.
 */
export function nextBackupMs({ BackupPlan: plan }: Volume, afterMs: number): number | undefined {
  if (plan?.Schedule === undefined) return undefined;
  return cronRule(plan.Schedule, plan.Zone ?? "UTC").next(afterMs);
}

/** Why the volume's backup has failed or is overdue; undefined if there is no problem. */
export function backupTrouble(volume: Volume, nowMs: number): string | undefined {
  const { BackupPlan: plan, LastBackup, Job, Places } = volume;
  if (LastBackup?.Problem !== undefined) return `the last backup failed: ${LastBackup.Problem}`;
  // `LastBackup` is only the most recent backup across all nodes. Its success can hide an earlier
  // failure on another node.
  const failed = Places.find(({ Backup }) => Backup?.Problem !== undefined)?.Backup;
  if (failed) return `the last backup of one node's data failed: ${failed.Problem}`;
  if (!plan || (Job?.Kind === "backup" && Job.Phase !== "wait")) return undefined;
  const due = nextBackupMs(volume, timeMs(goodBackup(volume)?.At ?? plan.Since));
  if (due === undefined || due + LATE_MS > nowMs) return undefined;
  const since = new Date(due).toISOString().slice(0, 16).replace("T", " ");
  return `a backup is overdue since ${since} UTC`;
}

/** Whether the task must stay stopped because the volume is being backed up or restored. */
export function isStopped(volume: Volume, task: Task): boolean {
  const { Job } = volume;
  if (Job?.Phase !== "stop") return false;
  if (task.NodeID === undefined || task.NodeID === Job.NodeID) return true;
  // A restore also stops those tasks on other nodes that will use the restored data afterwards.
  return Job.Kind === "restore" && restoredSlots(volume, Job.NodeID).includes(slotName(task));
}

/**
 * Returns the slots that will use the data restored on the node `nodeId`. A slot is included if it
 * last used the volume on that node, or if no other slot of its service has used the volume. Other
 * replicas keep their own data.
 */
export function restoredSlots({ Places }: Pick<Volume, "Places">, nodeId: string): string[] {
  const uses = Places.flatMap(({ NodeID, Users = [] }) =>
    Users.map((user) => ({ ...user, NodeID }))
  )
    .sort((a, b) => a.At < b.At ? 1 : -1);
  const newest = new Map<string, string>();
  for (const { Slot, NodeID } of uses) if (!newest.has(Slot)) newest.set(Slot, NodeID);
  const serviceOf = (slot: string) => slot.slice(0, slot.lastIndexOf("."));
  const slots = [...newest.keys()];
  return slots.filter((slot) =>
    newest.get(slot) === nodeId ||
    slots.every((other) => other === slot || serviceOf(other) !== serviceOf(slot))
  ).sort();
}

/**
 * Looks among one task's volumes for a partly finished restore: one volume has been restored, and
 * another is still being restored. Returns the unfinished volume. The task must wait for that
 * volume too, because running with only part of its data restored could damage the rest.
 */
export function restoredNext(volumes: readonly Volume[]): Volume | undefined {
  return volumes.find(({ ID, Job }) =>
    Job?.Kind === "restore" &&
    volumes.some(({ ID: other, LastRestore: done }) =>
      other !== ID && done !== undefined && done.Problem === undefined &&
      timeMs(done.At) >= timeMs(Job.StartedAt)
    )
  );
}
