/**
 * Orders snapshots by preference, for a restore that names none. It also keeps the restore of
 * everything from mixing several backups of one stack: a database of Tuesday must not come back
 * with uploads of Monday.
 */
import { timeMs } from "@/src/model/meta.ts";
import { kinship } from "@/src/model/data/volume_backup.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";

/** Sorts this cluster's snapshots before those of other clusters, and then the newest first. */
export const byRank = (a: Snapshot, b: Snapshot): number =>
  Number(a.Foreign ?? false) - Number(b.Foreign ?? false) || timeMs(b.Time) - timeMs(a.Time);

/**
 * Filters the snapshots so that all data of a stack comes from the stack's newest backup. A stack's
 * snapshots are not filtered if each of its volumes has a newer backup of its own. Data that the
 * newest backup lacks keeps its older snapshots.
 * @param ranked sorted with {@link byRank}
 */
export function oneBackupPerStack(ranked: readonly Snapshot[]): Snapshot[] {
  const required = requiredBackups(ranked);
  return ranked.filter(({ Volume, Moment }) => {
    const backupId = required.get(Volume);
    return backupId === undefined || backupId === Moment;
  });
}

/** For each volume or folder that must come from a stack's backup, the id of that backup. */
function requiredBackups(ranked: readonly Snapshot[]): Map<string, string> {
  const backupByVolume = new Map<string, string>();
  for (const [stack, snapshots] of Map.groupBy(ranked, ({ Stack }) => Stack)) {
    if (stack === undefined) continue;
    const newestBackup = snapshots.filter(({ Moment }) => Moment === snapshots[0]!.Moment);
    const isSuperseded = newestBackup.every((snapshot) => newerVolumeBackup(snapshot, ranked));
    if (isSuperseded) continue;
    for (const { Volume, Moment } of newestBackup.filter(wasSavedOnAllNodes)) {
      // A volume of two stacks follows the preferred backup, which came first.
      if (!backupByVolume.has(Volume)) backupByVolume.set(Volume, Moment!);
    }
  }
  return backupByVolume;
}

/** `Missing` names the data that the backup could not save on some node. */
const wasSavedOnAllNodes = ({ Volume, Missing }: Snapshot): boolean => !Missing?.includes(Volume);

/**
 * A snapshot of the same volume that ranks higher, and that is no part of a stack's backup. The
 * snapshots of another replica (a "sibling") do not count.
 */
export function newerVolumeBackup(
  snapshot: Snapshot,
  ranked: readonly Snapshot[],
): Snapshot | undefined {
  const isOfSameData = (other: Snapshot): boolean =>
    other.Volume === snapshot.Volume &&
    kinship(other.Slots ?? [], snapshot.Slots ?? []) !== "sibling";
  const volumeBackups = ranked.filter(({ Stack }) => Stack === undefined);
  return volumeBackups.find((other) => isOfSameData(other) && byRank(other, snapshot) < 0);
}
