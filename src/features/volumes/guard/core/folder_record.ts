/**
 * A node's record of the disks and network shares that hold a task's folder. With it, the node can
 * tell after a reboot that one of them is not mounted yet.
 */
import { isInside } from "@/src/model/data/task_data.ts";
import type { DataTraits } from "@/src/model/data/volume.ts";

/** A folder's real path and mounts when a task last used it. */
export interface FolderRecord {
  readonly traits: DataTraits;
  /** When the node first saw the folder with these mounts, in milliseconds since 1970. */
  readonly sinceMs: number;
  /**
   * Set if `data_check.ts`, which compares the folder with the leader's record, has since found its
   * data lost. Once a person has accepted that loss, the task does not wait for the mount either.
   */
  readonly hasFlaw?: true;
}

/** The record after a start on the folder. */
export function recordAtStart(
  before: FolderRecord | undefined,
  traits: DataTraits,
  nowMs: number,
): FolderRecord {
  const hasSameMounts = before?.traits.Path === traits.Path &&
    mountsAround(before.traits).join("\n") === mountsAround(traits).join("\n");
  return { traits, sinceMs: hasSameMounts ? before.sinceMs : nowMs };
}

/** The record while a task runs. It gains new mounts, but keeps a mount that has gone. */
export function recordInUse(
  before: FolderRecord | undefined,
  traits: DataTraits,
  nowMs: number,
): FolderRecord {
  if (!before) return recordAtStart(before, traits, nowMs);
  const hasNewMount = mountsAround(traits).length > mountsAround(before.traits).length;
  const hasAllMounts = bareMounts(before, traits).length === 0;
  return hasNewMount && hasAllMounts ? recordAtStart(before, traits, nowMs) : before;
}

/** The mount points at or above the folder. */
const mountsAround = ({ Path, Mounts }: DataTraits): string[] =>
  Mounts.filter((point) => !isInside(point, Path));

/** The recorded mount points on which nothing is mounted now. */
export const bareMounts = ({ traits }: FolderRecord, now: DataTraits): string[] =>
  goneMounts({ traits }, { traits: now });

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
