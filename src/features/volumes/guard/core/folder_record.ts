/**
 * A node's record of the disks and network shares that hold a task's folder. With it, the node can
 * tell after a reboot that one of them is not mounted yet.
 */
import { isInside } from "@/src/model/data/task_data.ts";
import type { DataTraits } from "@/src/model/data/volume.ts";
import { goneMounts } from "./gone_mounts.ts";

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
