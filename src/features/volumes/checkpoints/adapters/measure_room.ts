/** Measures whether folders have room for new checkpoints. */
import { FOREIGN_PART } from "../../replace/room_for_old_data.core.ts";
import type { Entry } from "./checkpoint_entries.ts";
import { sizeOf } from "../../disks/adapters/folders.ts";
import { diskOf, roomAt } from "../../disks/adapters/path_facts.ts";

/** The room that the new checkpoints of some data on one disk ask for. */
interface Demand {
  readonly dataDisk: string;
  /** The size of the copies. 0 if they are clones. */
  readonly bytes: number;
  /** The bytes that the stack's other new checkpoints take. */
  readonly takenByDisk: ReadonlyMap<string, number>;
  /** The stack's earlier checkpoints, which can be deleted for room. */
  readonly earlier: readonly Entry[];
}

/** The room in one folder (`parent`). The checkpoints fit there if `needed` is at most `free`. */
export interface Room {
  readonly parent: string;
  readonly disk: string;
  /** In bytes, with the stack's other new checkpoints and the margin that fleet leaves free. */
  readonly needed: number;
  /** If `isTight` is set, this includes the bytes that the earlier checkpoints take now. */
  readonly free: number;
  /** Set if the checkpoints can fit only after the earlier ones are deleted. */
  readonly isTight: boolean;
}

export async function measureRooms(
  parents: readonly string[],
  { dataDisk, bytes, takenByDisk, earlier }: Demand,
  signal: AbortSignal,
): Promise<Room[]> {
  // On another disk than the data's, a checkpoint may take only a fraction of the room. That limit
  // does not apply if the data's disk has no folder at all. The nearest folder is listed first.
  const mustLeaveDataDisk = diskOf(parents[0]!) !== dataDisk;
  const rooms: Room[] = [];
  for (const parent of parents) {
    const disk = diskOf(parent);
    const { free, usable } = roomAt(parent);
    const allowedFraction = disk === dataDisk || mustLeaveDataDisk ? 1 : FOREIGN_PART;
    const takenByOthers = takenByDisk.get(disk) ?? 0;
    // A copy that may take only half of the room needs twice its size to be free.
    const roomForCopy = bytes / allowedFraction;
    // `free - usable` is the margin that fleet leaves free on each disk.
    const needed = takenByOthers + roomForCopy + free - usable;
    const isTight = needed > free;
    const freed = isTight ? await sizeOnDisk(earlier, disk, signal) : 0;
    rooms.push({ parent, disk, needed, free: free + freed, isTight });
  }
  return rooms;
}

/** The room that deleting these checkpoints would free on a disk. Clones count as 0. */
async function sizeOnDisk(
  entries: readonly Entry[],
  disk: string,
  signal: AbortSignal,
): Promise<number> {
  let bytes = 0;
  for (const { note } of entries) {
    if (!note.clones && diskOf(note.tree) === disk) bytes += await sizeOf(note.tree, signal) ?? 0;
  }
  return bytes;
}
