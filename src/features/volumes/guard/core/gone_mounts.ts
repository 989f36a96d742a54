/**
 * Compares the mounts of a volume or folder at two times, to find the disks and network shares that
 * are no longer mounted.
 */
import { isInside } from "@/src/model/data/task_data.ts";
import type { DataTraits } from "@/src/model/data/volume.ts";

/** Where some data was at one time. */
interface Location {
  /** The real path, and the mount points around and inside it. Undefined if they are unknown. */
  readonly traits?: DataTraits | undefined;
  /** The creation time of the folder. */
  readonly birth?: string | undefined;
}

/**
 * The mount points that held the data and have nothing mounted now. Device names, device numbers
 * and inode numbers play no part, because they change with a reboot or a copy.
 */
export function goneMounts(last: Location, found: Location): string[] {
  const before = last.traits;
  const now = found.traits;
  if (!before || !now) return [];
  // A link that leads elsewhere, or another data root of the engine, is a person's choice. But a
  // link on a disk goes with the disk, and its path then leads beneath the mount point.
  const matters = (point: string) => before.Path === now.Path || isInside(now.Path, point);
  const isInsideData = (point: string) => isInside(point, now.Path);
  const isSameFolder = last.birth !== undefined && last.birth === found.birth;
  const hasNewDisk = !now.IsOnRam &&
    without(now.Mounts, before.Mounts).some((point) => !isInsideData(point));
  // A mount around the data is not missed if the folder is still the same, or is on another disk.
  const isMissed = (point: string) => isInsideData(point) || !(isSameFolder || hasNewDisk);
  return without(before.Mounts, now.Mounts).filter(matters).filter(isMissed);
}

/** Each entry of `others` removes one equal entry, because mounts can lie on top of each other. */
function without(points: readonly string[], others: readonly string[]): string[] {
  const rest = [...points];
  for (const other of others) {
    const index = rest.indexOf(other);
    if (index >= 0) rest.splice(index, 1);
  }
  return rest;
}
