/** The snapshots of volumes and folders as the API lists them, and the plan of their restore. */
import type { DataLoss } from "@/src/model/data/data_loss.ts";
import { type Infer, list, obj, opt, str } from "@/src/model/json.ts";
import { type BackupCheck, kinship } from "@/src/model/data/volume_backup.ts";
import { type BackupOrigin, haveSameOrigin } from "./backup_origin.ts";

/**
 * A snapshot of a volume, as lists show it. A snapshot of several volumes and folders has one entry
 * for each, with the same id.
 */
export interface Snapshot extends BackupCheck, BackupOrigin {
  readonly ID: string;
  readonly Volume: string;
  /** The folder's path in the snapshot, if `Volume` is the path to which it has moved since. */
  readonly SavedAs?: string;
  /** The name of the node that held the data, if the snapshot's tags have it. */
  readonly Node?: string;
  /** The other volumes and folders in the snapshot. */
  readonly With?: readonly string[];
  /** The slots that used the data, if the snapshot's tags have them. */
  readonly Slots?: readonly string[];
  /** The stack's name, if the snapshot belongs to the backup of a whole stack. */
  readonly Stack?: string;
  /** The id of that backup. */
  readonly Moment?: string;
  readonly Time: string;
  /** Size of the data; only known with restic 0.17 or newer. */
  readonly Bytes?: number;
  /** Set if the data has no content. */
  readonly IsEmpty?: boolean;
  /** The data that was lost between an earlier backup and this one. */
  readonly Lost?: readonly DataLoss[];
  /**
   * Has the volume's name if a later snapshot shows a loss of data, and this is the last one before
   * it. No keep rule removes such a snapshot.
   */
  readonly LastGoodOf?: readonly string[];
  /** The volumes and folders that the snapshot's backup could not save. */
  readonly Missing?: readonly string[];
}

/** The id of the snapshot's backup. A stack's backup has several snapshots, and the id `Moment`. */
export const backupIdOf = (snapshot: Snapshot): string => snapshot.Moment ?? snapshot.ID;

/** Whether the snapshot lacks the files of this loss. */
export const lacks = ({ Lost = [] }: Snapshot, { Name, Good }: DataLoss): boolean =>
  Lost.some((loss) => loss.Name === Name && loss.Good === Good);

/** Whether both are states of one volume. "Siblings" belong to different replicas of a service. */
export const isOfSameData = (a: Snapshot, b: Snapshot): boolean =>
  a.Volume === b.Volume && haveSameOrigin(a, b) &&
  kinship(a.Slots ?? [], b.Slots ?? []) !== "sibling";

/** One volume or folder of a restore. */
export const RestorePart = obj({
  Name: str,
  /** Absent if the restore brings back set-aside data, and no backup. */
  Snapshot: opt(str),
  /** The folder's path in its source, if it has moved since. */
  SavedAs: opt(str),
  /** When the snapshot was taken, or the data was set aside. */
  Time: str,
  /** The slots that use the data afterwards. */
  Slots: list(str),
});
export type RestorePart = Infer<typeof RestorePart>;

/** Data that one job restores on one node. */
export interface PlannedRestore {
  readonly NodeID: string;
  readonly Node: string;
  /** Sorted by name. */
  readonly Parts: readonly RestorePart[];
  readonly Warnings: readonly string[];
  /** Set if the restore needs `Overwrite`: what it would delete, and why. */
  readonly Overwrites?: string;
}

const SNAPSHOT = /^[0-9a-f]{8,64}$/;
export const isSnapshotId = (text: string): boolean => SNAPSHOT.test(text);

/**
 * Groups volumes and folders that share a slot, directly or through others. The data of one group
 * must be on one node.
 */
export function linkedBySlots<T extends { readonly slots: readonly string[] }>(
  parts: readonly T[],
): T[][] {
  let groups: T[][] = [];
  for (const part of parts) {
    const sharesSlot = (other: T) => other.slots.some((slot) => part.slots.includes(slot));
    const linked = groups.filter((group) => group.some(sharesSlot));
    const unlinked = groups.filter((group) => !linked.includes(group));
    groups = [...unlinked, [...linked.flat(), part]];
  }
  return groups;
}

/** The id of a made-up snapshot that stands for old files which a node has set aside. */
export const SET_ASIDE_ID = "";

/** Whether a restore takes the data from a node's set-aside files, and not from the repository. */
export const isSetAside = ({ ID }: Pick<Snapshot, "ID">): boolean => ID === SET_ASIDE_ID;
