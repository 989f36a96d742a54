/**
 * Reads the state of a volume's backups from its record: the newest good backup, a failed or
 * overdue one, and the tasks that a running job keeps stopped.
 */
import { withCause } from "../../../base/errors.ts";
import { cronRule } from "../../../model/services/cron_rule.ts";
import { minuteText, timeMs, timeText } from "../../../model/meta.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import { clusterOf, type View } from "../../../model/view.ts";
import type { Volume, VolumePlace } from "../../../model/data/volume.ts";
import { type JobResult, kinship } from "../../../model/data/volume_backup.ts";
import { placeOfSlot, slotsWithDataOn } from "../location/places.ts";
import { isBeingRestored, reservationOf } from "./reservation.ts";

/** How late a scheduled backup may be before users are warned. */
const LATE_MS = 60 * 60_000;

/**
 * The newest backup that has succeeded; undefined if there is none. The record keeps `GoodBackup`
 * only while its `LastBackup` is a failed one.
 */
export function goodBackup({ LastBackup, GoodBackup }: Volume): JobResult | undefined {
  return LastBackup && LastBackup.Problem === undefined ? LastBackup : GoodBackup;
}

/** Like {@link goodBackup}, for one slot's data. Replicas have their own backups. */
export function goodBackupOf(volume: Volume, slot: string): JobResult | undefined {
  const { Backup } = placeOfSlot(volume, slot) ?? {};
  if (Backup && Backup.Problem === undefined) return Backup;
  return hasSavedOnlyOtherReplicas(volume, [slot]) ? undefined : goodBackup(volume);
}

/** Whether the volume's backups have other replicas' data, and so are of no use to `slots`. */
function hasSavedOnlyOtherReplicas(volume: Volume, slots: readonly string[]): boolean {
  return kinship(slots, volume.SavedSlots ?? []) === "sibling";
}

/** Like {@link goodBackup}, for the data on one node. */
export function goodBackupAt(volume: Volume, place: VolumePlace): JobResult | undefined {
  if (place.Backup && place.Backup.Problem === undefined) return place.Backup;
  const backup = goodBackup(volume);
  const savedNodeId = volume.BackupOf || (backup?.NodeID ?? "");
  const slotsHere = slotsWithDataOn(volume, place.NodeID);
  if (hasSavedOnlyOtherReplicas(volume, slotsHere)) return undefined;
  if (savedNodeId === place.NodeID) return backup;
  // The backup follows its slots to another node, for example after a restore.
  const isSavedNodeUnused = slotsWithDataOn(volume, savedNodeId).length === 0;
  const isCurrentData = slotsHere.length > 0 || volume.Places.length === 1;
  return isSavedNodeUnused && isCurrentData ? backup : undefined;
}

/**
 * The first time after `afterMs` at which a backup is due, in milliseconds since 1970; undefined
 * without a schedule.
 */
export function nextBackupMs(
  { BackupPlan: plan }: Pick<Volume, "BackupPlan">,
  afterMs: number,
): number | undefined {
  if (plan?.Schedule === undefined) return undefined;
  return cronRule(plan.Schedule, plan.Zone ?? "UTC").next(afterMs);
}

/**
 * The volume's last backup if it has failed, or else a failed last backup of one node's data.
 * `LastBackup` is the most recent across all nodes, so its success can hide another node's failure.
 */
export const failedBackup = ({ LastBackup, Places }: Volume): JobResult | undefined =>
  [LastBackup, ...Places.map(({ Backup }) => Backup)].find((backup) =>
    backup?.Problem !== undefined
  );

/**
 * The warning about a backup that is older than the cluster's change to another repository.
 * Undefined for a newer backup, or for none.
 */
export function oldRepositoryWarning(
  view: View,
  backup: Pick<JobResult, "At"> | undefined,
): string | undefined {
  const since = clusterOf(view)?.BackupRepository?.Since;
  if (!backup || !since || timeMs(backup.At) >= timeMs(since)) return undefined;
  return "it has had no backup since the repository was changed";
}

/** Why the volume's backup has failed or is overdue; undefined if there is no problem. */
export function backupTrouble(view: View, volume: Volume, nowMs: number): string | undefined {
  const { BackupPlan: plan, LastBackup } = volume;
  const job = reservationOf(volume);
  if (LastBackup?.Problem !== undefined) {
    return withCause("the last backup failed", LastBackup.Problem);
  }
  const failed = failedBackup(volume);
  if (failed) return withCause("the last backup of one node's data failed", failed.Problem);
  const isBackupRunning = job?.Kind === "backup" && !job.Waits;
  if (isBackupRunning) return undefined;
  // Backups of a whole stack are skipped, because the stack has its own warning about them.
  const [inOldRepository] = volume.Places
    .map(({ Backup }) => Backup ?? LastBackup)
    .flatMap((backup) => backup?.Stack ? [] : oldRepositoryWarning(view, backup) ?? []);
  if (inOldRepository || !plan) return inOldRepository;
  const lastBackupOrPlanMs = timeMs(goodBackup(volume)?.At ?? plan.Since);
  return lateness(nextBackupMs(volume, lastBackupOrPlanMs), nowMs);
}

/** The warning about a backup that was due at `dueMs`; undefined if it is not too late yet. */
export function lateness(dueMs: number | undefined, nowMs: number): string | undefined {
  if (dueMs === undefined || dueMs + LATE_MS > nowMs) return undefined;
  return `a backup is overdue since ${minuteText(timeText(dueMs))}`;
}

/** Whether the task must stay stopped because the volume is being moved, backed up or restored. */
export function isStopped(volume: Volume, task: Task): boolean {
  // The running job lists the nodes whose tasks it `Stops`, and a restore also lists its `Slots`.
  const { Stops, Slots = [] } = reservationOf(volume) ?? {};
  if (!Stops) return false;
  const slot = slotName(task);
  // A task without a node is judged by the node with its data. If it has no data yet, the scheduler
  // asks again when it has chosen a node.
  const nodeId = task.NodeID ?? placeOfSlot(volume, slot)?.NodeID ?? "";
  if (Stops.includes(nodeId)) return true;
  // A restore also stops those tasks on other nodes that will use the restored data afterwards.
  return Slots.includes(slot);
}

/**
 * Looks among one task's volumes for a partly finished restore: one volume has been restored, and
 * another is still being restored. Returns the unfinished volume. The task must wait for that
 * volume too, because running with only part of its data restored could damage the rest.
 */
export function restoredNext(volumes: readonly Volume[]): Volume | undefined {
  return volumes.find((volume) => {
    if (!isBeingRestored(volume)) return false;
    const startedMs = timeMs(reservationOf(volume)!.StartedAt);
    return volumes.some((other) => other.ID !== volume.ID && wasRestoredSince(other, startedMs));
  });
}

function wasRestoredSince({ LastRestore }: Volume, sinceMs: number): boolean {
  if (LastRestore === undefined || LastRestore.Problem !== undefined) return false;
  return timeMs(LastRestore.At) >= sinceMs;
}
