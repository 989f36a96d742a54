/**
 * Decides whether a task's volume or folder is still the data that the task last used, or has a
 * flaw. A database's folder that is empty after a reboot has one, and an inbox that its app has
 * emptied has none.
 */
import type { ToldPlace } from "@/src/model/data/data_records.ts";
import { isInside } from "@/src/model/data/task_data.ts";
import type { DataFlaw, DataTraits, NodeData } from "@/src/model/data/volume.ts";
import { goneMounts } from "./folder_record.ts";
import { type Inspection, isKnown, type Seen } from "./seen_data.ts";

export interface Flaw {
  /** `missing` if the data is gone or empty, and `other` if other files are in its place. */
  readonly kind: DataFlaw;
  /** The mount point whose disk is gone. */
  readonly mount?: string | undefined;
  /** Set if the disk is mounted, but fails. */
  readonly hasDiskFailed?: boolean | undefined;
}

/**
 * Returns the data's flaw, or undefined if tasks may start on it. Not every change is a flaw: a
 * person may replace a folder, and an app may empty its inbox. `docs/reference/data-check.md`
 * describes this rule.
 * @param leaderRecord the leader's record of the data on this node
 */
export function flawOf(
  leaderRecord: ToldPlace,
  last: Seen,
  inspection: Inspection,
): Flaw | undefined {
  const { found } = inspection;
  // Shared data is not on this node, and data on a RAM disk is expected to go at a reboot.
  if (found?.isShared || last.traits?.IsOnRam) return undefined;
  if (inspection.hasDiskFailed) return { kind: "missing", hasDiskFailed: true };
  if (found) return flawOfGoneDisk(last, found, inspection) ?? flawOfFiles(last, found, inspection);
  const hasEverExisted = isKnown(leaderRecord, last);
  return hasEverExisted ? flawOfAbsentData(last, inspection.vacancy) : undefined;
}

/** The folder exists, but a disk that held some of the data is no longer mounted. */
function flawOfGoneDisk(last: Seen, found: NodeData, { removed }: Inspection): Flaw | undefined {
  // A mount point that was deleted at the unmount, as that of a USB disk is, is not expected back.
  const mount = goneMounts(last, found).find((point) => !removed.includes(point));
  if (!mount) return undefined;
  return { kind: found.isEmpty ? "missing" : "other", mount };
}

/** The folder exists and has its disks, but was emptied or replaced. */
function flawOfFiles(last: Seen, found: NodeData, inspection: Inspection): Flaw | undefined {
  const isDatabase = inspection.isDatabase || !!last.traits?.IsDatabase;
  // Data that has moved to a RAM disk may be new or empty, unless it is a database.
  if (found.traits?.IsOnRam && !isDatabase) return undefined;
  if (!found.isEmpty) return mayBeOtherData(last, found) ? { kind: "other" } : undefined;
  const isLoss = isEmptinessLoss(last, found, { isUsed: inspection.isUsed, isDatabase });
  return isLoss ? { kind: "missing" } : undefined;
}

/**
 * The folder is gone. The flaw names the disk that held it, if that disk is no longer mounted.
 * @param mountsNow the path that the folder would have, and the mounts that hold this path now
 */
function flawOfAbsentData(last: Seen, mountsNow: DataTraits | undefined): Flaw {
  if (!mountsNow) return { kind: "missing" };
  const mount = goneMounts(last, { traits: mountsNow }).find((point) =>
    !isInside(point, mountsNow.Path)
  );
  return mount ? { kind: "missing", mount } : { kind: "missing" };
}

/** A record without traits knows neither mounts nor databases, so any change may be a loss. */
const lacksTraits = (last: Seen): boolean => !last.traits;

function wasRecreated(last: Seen, found: NodeData): boolean {
  if (last.birth && found.birth) return last.birth !== found.birth;
  return !!last.hasVanished;
}

/** A new folder with files is a flaw only if the record cannot show a missing disk. */
const mayBeOtherData = (last: Seen, found: NodeData): boolean =>
  lacksTraits(last) && wasRecreated(last, found) && !!last.birth && last.isFilled;

/** Whether empty data has lost its files. Some folders, such as an inbox, are often empty. */
function isEmptinessLoss(
  last: Seen,
  found: NodeData,
  { isUsed, isDatabase }: Pick<Inspection, "isUsed" | "isDatabase">,
): boolean {
  // An inbox that was empty before has lost nothing.
  if (wasRecreated(last, found)) return last.isFilled || lacksTraits(last);
  if (!last.isFilled || isUsed) return false;
  // The folder is the same, and was emptied while no task ran. That is a loss for a database.
  if (!lacksTraits(last)) return isDatabase;
  // Without traits, a database looks like an inbox, so this counts as a loss. The exception is a
  // record without a birth: a move or a restore has just made it, perhaps for an empty inbox.
  return !!last.birth;
}
