/**
 * Builds the rows of `fleet volume ls` and of the dashboard from the store. Each place becomes a
 * row.
 */
import { slotName } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { isFolder } from "@/src/model/data/task_data.ts";
import type { ListedVolume } from "../inventory/volume_list.model.ts";
import { backupTrouble, goodBackupAt } from "@/src/core/data/jobs/backup_state.ts";
import { type CopiedSet, copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { dataNote } from "@/src/core/data/waits/data_flaws.ts";
import { nameOfNode, nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { isFormerFolder } from "../inventory/former_folders.model.ts";
import { boundVolumes } from "../inventory/core/aliases.ts";
import { dataOutlook } from "../standby/core/data_outlook.ts";
import { slotsInNeed } from "@/src/core/data/location/node_tasks.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { tasksWith } from "../inventory/core/volume_users.ts";
import { servicesOf } from "../inventory/core/stack_data.ts";
import { currentUses } from "@/src/core/data/location/current_data.ts";
import { backupLookups } from "../inventory/core/backup_lookups.ts";
import { stackLookups } from "../jobs/stack_lookups.model.ts";
import { moveOf } from "../moves/move_job.model.ts";

/** Lists the volumes. A volume has one row for each node that holds data for it. */
export function listVolumes(view: View, nowMs = 0): ListedVolume[] {
  const rows: ListedVolume[] = [];
  const sets = copiedSets(view);
  const bound = boundVolumes(view);
  const leftOut = backupLookups(view)?.leftOut(view) ?? new Set<string>();
  for (const volume of [...view.all("volume")].sort((a, b) => a.ID < b.ID ? -1 : 1)) {
    if (isListedAsFolder(view, volume, bound)) continue;
    const common = volumeFields(view, volume, { bound, leftOut, nowMs });
    for (const place of volume.Places.filter(({ Shared }) => !Shared)) {
      if (isFormerFolder(view, volume, place)) continue;
      const set = sets.find(({ names, from }) =>
        from === place.NodeID && names.includes(volume.ID)
      );
      rows.push({ ...common, ...placeFields(view, volume, place, set) });
    }
  }
  return rows;
}

/**
 * A volume with `o=bind` is only another name of a folder, so the list shows just that folder. The
 * exception is a volume that has its own schedule of copies or backups.
 */
function isListedAsFolder(view: View, volume: Volume, bound: ReadonlyMap<string, string>): boolean {
  if (volume.CopyPlan ?? volume.BackupPlan?.Schedule) return false;
  const folder = bound.get(volume.ID);
  return folder !== undefined && view.get("volume", folder) !== undefined;
}

interface ListContext {
  /** The folder of each volume with `o=bind`. */
  readonly bound: ReadonlyMap<string, string>;
  /** The names that the backups of stacks leave out. */
  readonly leftOut: ReadonlySet<string>;
  readonly nowMs: number;
}

/** The fields that all rows of a volume have in common. */
function volumeFields(view: View, volume: Volume, { bound, leftOut, nowMs }: ListContext) {
  const { ID: Name, CopyPlan, CopyProblem, LastMove } = volume;
  const Aliases = [...bound.keys()].filter((alias) => bound.get(alias) === Name).sort();
  const BackupProblem = backupTrouble(view, volume, nowMs);
  return {
    Name,
    ...(Aliases.length > 0 ? { Aliases } : {}),
    ...(BackupProblem === undefined ? {} : { BackupProblem }),
    ...(leftOut.has(Name) ? { LeftOut: true } : {}),
    ...(CopyPlan ? { CopyPlan } : {}),
    ...(CopyProblem === undefined ? {} : { CopyProblem }),
    ...(LastMove ? { LastMove } : {}),
  };
}

/**
 * The fields about the data on one node. `set` is the data that is copied together with it. In the
 * place, `GoneAt` marks missing data. `Other` adds that other files are there, and `Unmounted` that
 * a disk is not mounted. `ListedVolume` explains each field of a row.
 */
function placeFields(
  view: View,
  volume: Volume,
  place: VolumePlace,
  set: CopiedSet | undefined,
): Omit<ListedVolume, "Name"> {
  const name = volume.ID;
  const Move = moveOf(view, name);
  const Slots = slotsInNeed(view, volume, place.NodeID).sort();
  const tasks = tasksWith(view, place.NodeID, name);
  const node = view.get("node", place.NodeID);
  const [Note] = tasks.flatMap((task) => dataNote(view, task) ?? []);
  const backup = goodBackupAt(volume, place);
  const stack = place.Users?.find(({ Stack }) => Stack)?.Stack;
  const BackupAt = backup?.At ?? backupLookups(view)?.unrecordedAt(view, stack, { volume, place });
  const TakenDownStack = Slots.length === 0 && takenDownUser(view, volume, place);
  return {
    ...(BackupAt && { BackupAt }),
    ...(backup && backupLookups(view)?.checkOf(view, name, backup)),
    ...(set ? { CopyPlan: set.plan } : {}),
    Node: nameOfPlace(view, place),
    NodeID: place.NodeID,
    Available: node?.Status.State === "ready" && !place.GoneAt,
    ...(place.GoneAt ? { Missing: true } : {}),
    ...(place.Other && !place.Unmounted ? { Replaced: true } : {}),
    ...(node ? {} : { Removed: true }),
    Slots,
    ...(TakenDownStack && { TakenDownStack }),
    ...(isFolder(name) ? { UsedBy: slotsWithDataOn(volume, place.NodeID).sort() } : {}),
    // These fields say what each slot would do without the node.
    ...dataOutlook(view, name, Slots, set),
    Tasks: tasks.map(slotName).sort(),
    // A task without a slot number belongs to a global service, whose data cannot move.
    ...(tasks.some(({ Slot }) => Slot === undefined) ? { Fixed: true } : {}),
    ...(place.UsedAt === undefined ? {} : { UsedAt: place.UsedAt }),
    Copies: copiesOf(view, volume, place),
    ...(Move?.From === place.NodeID
      ? { Move: { ...Move, ToName: nameOfNode(view, Move.To) } }
      : {}),
    ...(Note === undefined ? {} : { Note }),
  };
}

function takenDownUser(view: View, volume: Volume, place: VolumePlace): string | undefined {
  return currentUses(view, volume, place.NodeID)
    .flatMap(({ Stack }) => Stack ?? [])
    .filter((stack) => stackLookups(view)?.mountsOf(view, stack))
    .find((stack) => servicesOf(view, stack).length === 0);
}

function copiesOf(view: View, { Copies = [] }: Volume, place: VolumePlace): ListedVolume["Copies"] {
  return Copies.filter(({ From }) => From === place.NodeID)
    .map(({ NodeID, At, Bytes }) => ({ Node: nameOfNode(view, NodeID), At, Bytes }));
}
