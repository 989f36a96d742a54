/**
 * Decides when the scheduled backups of single volumes are due. A volume can have separate data on
 * several nodes; a "round" then backs up these nodes one after the other.
 */
import { timeMs } from "@/src/model/meta.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import { nextBackupMs } from "@/src/core/data/jobs/backup_state.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { hasOwnHistories, nodesInUse } from "../../records/core/backup_nodes.ts";

/** How long after a failure a scheduled backup is tried again. */
export const RETRY_MS = 60 * 60_000;

/**
 * Whether a failed backup is due again. A backup that only lacks some data waits until that data
 * can be saved; see `save/leader/mended_parts.ts`.
 */
const isRetryDue = ({ Problem, Missing, At }: JobResult, nowMs: number): boolean =>
  Problem !== undefined && !Missing && timeMs(At) + RETRY_MS <= nowMs;

/**
 * The next node to back up in the current round: one that the round has not reached yet, or one
 * whose backup failed at least an hour ago. Undefined if there is none, or if no round has begun.
 */
export function nextInRound(view: View, volume: Volume, nowMs: number): string | undefined {
  const nodes = nodesInUse(view, volume);
  const RoundAt = volume.BackupPlan?.RoundAt;
  if (nodes.length < 2 || RoundAt === undefined) return undefined;
  return nodes.find((id) => {
    const last = volume.Places.find(({ NodeID }) => NodeID === id)?.Backup;
    // `RoundAt` is the time at which the round began.
    if (last === undefined || timeMs(last.At) < timeMs(RoundAt)) return true;
    return isRetryDue(last, nowMs);
  });
}

/** Names of the volumes whose backup should start now. */
export function dueBackups(view: View, nowMs: number): string[] {
  if (!clusterOf(view)?.BackupRepository) return [];
  return [...view.all("volume")].filter((volume) => isBackupDue(view, volume, nowMs))
    .map(({ ID }) => ID).sort();
}

export function isBackupDue(view: View, volume: Volume, nowMs: number): boolean {
  const { BackupPlan: plan, LastBackup } = volume;
  // A volume has a reservation while a job works on it.
  if (plan?.Schedule === undefined || reservationOf(volume)) return false;
  if (nextInRound(view, volume, nowMs) !== undefined) return true;
  // In a round, each node has its own retries, which `nextInRound` has covered.
  const isRound = plan.RoundAt !== undefined && hasOwnHistories(view, volume);
  if (!isRound && LastBackup && isRetryDue(LastBackup, nowMs)) return true;
  // `Since` is the start of the last backup or the last change of the plan, whichever is later.
  const dueMs = nextBackupMs(volume, timeMs(plan.Since)) ?? Infinity;
  return dueMs <= nowMs;
}
