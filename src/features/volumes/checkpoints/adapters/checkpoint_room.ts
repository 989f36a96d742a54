/** Chooses the disks for a stack's checkpoints, and refuses an update without room. */
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { asideBytesOn } from "../../set_aside/adapters/entries.ts";
import type { Entry } from "./checkpoint_entries.ts";
import type { LocalVolume } from "../../inventory/adapters/engine_volumes.ts";
import { diskUsage } from "../../disks/adapters/folders.ts";
import { diskOf, nearestFolder, zoneOf } from "../../disks/adapters/path_facts.ts";
import { workParentsOutside } from "../../disks/adapters/work_folders.ts";
import { measureRooms, type Room } from "./measure_room.ts";
import { roomText } from "../../disks/room_text.model.ts";
import { clonesIn } from "../../disks/adapters/clone_trial.ts";
import { areasOf } from "../../replace/adapters/areas.ts";
import { OpenFolder } from "../../disks/adapters/open_folder.ts";

export interface CheckpointParent {
  /** The folder that takes the checkpoint. */
  readonly parent: string;
  /** Whether the file system can clone the data there, so that the copy takes no room. */
  readonly clones: boolean;
}

interface Placing {
  /** By the name of the volume or folder. */
  readonly parents: ReadonlyMap<string, CheckpointParent>;
  /** Whether the earlier checkpoints must make room first. */
  readonly isTight: boolean;
}

/**
 * Chooses a folder for the checkpoint of each volume or folder, if possible on the data's own disk.
 * A checkpoint is never inside the data, where the new version could damage it. The checkpoints of
 * one zone go to the same disk, which keeps their hard links.
 * @param earlier the stack's older checkpoints, whose room the new ones may take
 * @throws FleetError invalid without room
 */
export async function chooseParents(
  ownFolder: string,
  volumes: readonly LocalVolume[],
  earlier: readonly Entry[],
  signal: AbortSignal,
): Promise<Placing> {
  const parents = new Map<string, CheckpointParent>();
  const dataPaths = volumes.map((volume) => volume.folder);
  const takenByDisk = new Map<string, number>();
  let isTight = false;
  for (const group of Map.groupBy(volumes, (volume) => zoneOf(volume.folder)).values()) {
    const { folder } = group[0]!;
    const dataDisk = diskOf(folder);
    // The folders that lie in none of the data, nearest first.
    const choices = workParentsOutside(ownFolder, folder, dataPaths).sort((a, b) =>
      distance(folder, a) - distance(folder, b)
    );
    const clones = await canClone(group, choices[0]!, signal);
    const folders = group.map((volume) => volume.folder);
    const bytes = clones ? 0 : await diskUsage(folders, "/", signal) ?? 0;
    const rooms = await measureRooms(choices, { dataDisk, bytes, takenByDisk, earlier }, signal);
    const chosen = rooms.find((room) => room.needed <= room.free);
    if (!chosen) throw await noRoom(ownFolder, group, rooms[0]!, dataDisk);

    isTight ||= chosen.isTight;
    takenByDisk.set(chosen.disk, (takenByDisk.get(chosen.disk) ?? 0) + bytes);
    for (const { name } of group) {
      parents.set(name, { parent: chosen.parent, clones: clones && chosen.disk === dataDisk });
    }
  }
  return { parents, isTight };
}

/** 0 for a folder in the data's zone, 1 for a folder on its disk, and 2 for another disk. */
function distance(dataFolder: string, parent: string): number {
  if (zoneOf(parent) === zoneOf(dataFolder)) return 0;
  return diskOf(parent) === diskOf(dataFolder) ? 1 : 2;
}

async function noRoom(
  ownFolder: string,
  volumes: readonly LocalVolume[],
  { parent, disk, needed, free }: Room,
  dataDisk: string,
): Promise<FleetError> {
  const titles = volumes.map((volume) => dataTitle(volume.name)).join(", ");
  const where = disk === dataDisk ? "" : ` lies outside the mount point, in ${parent}; it`;
  // `aside` is the room that old data takes on that disk, which a person could delete.
  const room = roomText({ needed, free, aside: await asideBytesOn(ownFolder, disk) });
  return new FleetError(
    "invalid",
    `a checkpoint of ${titles}${where} ${room}: make room, or leave data out with fleet stack update --exclude`,
  );
}

/**
 * Whether the file system can clone (reflink) all the data into `parent`, so that a checkpoint
 * takes no room. It tries that with a small file.
 */
export async function canClone(
  data: readonly LocalVolume[],
  parent: string,
  signal: AbortSignal,
): Promise<boolean> {
  // The data can have other mounts inside it. `areasOf` lists each of them beside the data's own
  // folder, and all must allow a clone.
  const targets = data.map(({ name, folder }) => ({ name, path: folder, from: folder }));
  for (const { path } of await areasOf({ targets, keptLinks: [] }, signal)) {
    using folder = OpenFolder.at(nearestFolder(path));
    // Btrfs clones no file with the attribute `+C` into a folder without it.
    if (folder.isNoCow || diskOf(path) !== diskOf(parent)) return false;
  }
  return await clonesIn(parent);
}
