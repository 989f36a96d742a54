/**
 * Builds the rows of `fleet volume ls` and of the dashboard from the store, and answers who uses a
 * volume. A volume's record has one "place" for each node with data, and each place becomes a row.
 * A "slot" is one replica, such as `shop_db.1`.
 */
import { nodeName } from "@/src/model/nodes/node.ts";
import { slotName, type Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { cleanPath, commonMounts, dataNames, isFolder } from "@/src/model/data/task_data.ts";
import { volumeBackupCheck } from "@/src/features/backups/checks/model/volume_backup_check.ts";
import type { ListedVolume } from "../../inventory/model/volume_list.ts";
import { backupTrouble, goodBackupAt } from "@/src/core/data/jobs/backup_state.ts";
import { type CopiedSet, copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { dataNote } from "@/src/core/data/waits/data_flaws.ts";
import { nameOfNode, nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { isFormerFolder } from "@/src/features/stacks/data/model/former_folders.ts";
import { boundVolumes } from "../../inventory/core/aliases.ts";
import { prospects } from "../../standby/core/failover_prospects.ts";
import { slotsInNeed } from "@/src/core/data/location/slots_in_need.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";

/** Lists the volumes. A volume has one row for each node that holds data for it. */
export function listVolumes(view: View, nowMs = 0): ListedVolume[] {
  const rows: ListedVolume[] = [];
  // A "set" is the data of one node that gets its standby copies together.
  const sets = copiedSets(view);
  const bound = boundVolumes(view);
  const leftOut = new Set([...view.all("backup")].flatMap(({ Exclude = [] }) => Exclude));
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
 * exception is a volume that has got its own schedule of copies or backups under fleet 0.2.0.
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
 * a disk is not mounted. `../model/volume_list.ts` explains each field of a row.
 */
function placeFields(
  view: View,
  volume: Volume,
  place: VolumePlace,
  set: CopiedSet | undefined,
): Omit<ListedVolume, "Name"> {
  const { ID: name, Move } = volume;
  const Slots = slotsInNeed(view, volume, place.NodeID).sort();
  const tasks = tasksWith(view, place.NodeID, name);
  const node = view.get("node", place.NodeID);
  const [Note] = tasks.flatMap((task) => dataNote(view, task) ?? []);
  const backup = goodBackupAt(volume, place);
  return {
    ...(backup ? { BackupAt: backup.At, ...volumeBackupCheck(view, name, backup) } : {}),
    ...(set ? { CopyPlan: set.plan } : {}),
    Node: nameOfPlace(view, place),
    NodeID: place.NodeID,
    Available: node?.Status.State === "ready" && !place.GoneAt,
    ...(place.GoneAt ? { Missing: true } : {}),
    ...(place.Other && !place.Unmounted ? { Replaced: true } : {}),
    ...(node ? {} : { Removed: true }),
    Slots,
    ...(isFolder(name) ? { UsedBy: slotsWithDataOn(volume, place.NodeID).sort() } : {}),
    // These fields say what each slot would do without the node.
    ...prospects(view, name, Slots, set),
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

function copiesOf(view: View, { Copies = [] }: Volume, place: VolumePlace): ListedVolume["Copies"] {
  return Copies.filter(({ From }) => From === place.NodeID)
    .map(({ NodeID, At, Bytes }) => ({ Node: nameOfNode(view, NodeID), At, Bytes }));
}

/** The node's running tasks that mount the volume or folder. */
export function tasksWith(view: View, nodeId: string, name: string): Task[] {
  return [...view.tasksOfNode(nodeId)].filter((task) =>
    task.Status.State === "running" && dataNames(task).includes(name)
  );
}

/** Names of the services that mount a volume, or would mount it after a rollback. */
export function servicesWith(view: View, name: string): string[] {
  const pastUsers = (view.get("volume", name)?.Places ?? [])
    .flatMap(({ Users = [] }) => Users.map(({ Slot }) => Slot.slice(0, Slot.lastIndexOf("."))));
  return [...view.all("service")].filter((service) => mayMount(service, name, pastUsers))
    .map(({ Spec, ID }) => Spec.Name ?? ID).sort();
}

/** @param pastUsers the names of the services whose tasks have used the data */
function mayMount(service: Service, name: string, pastUsers: readonly string[]): boolean {
  const templates = [service.Spec.TaskTemplate, service.PreviousSpec?.TaskTemplate];
  const sources = templates.flatMap((template) => template?.ContainerSpec?.Mounts ?? [])
    .filter(({ Type }) => Type !== "tmpfs")
    .map(({ Source = "" }) => isFolder(Source) ? cleanPath(Source) : Source);
  if (sources.includes(name)) return true;
  const mountsByAlias = templates
    .some((template) => commonMounts(template).some((mount) => mount.name === name));
  if (mountsByAlias) return true;
  // A mount source can be a template, such as `data-{{.Task.Slot}}`, which cannot be compared
  // with the volume's name. In that case, check whether the service's tasks have used the volume.
  return pastUsers.includes(service.Spec.Name ?? service.ID) &&
    sources.some((source) => source.includes("{{"));
}

/** Says why the data that services used under this name may be lost. Undefined if all is well. */
export function lossOf(view: View, name: string): string | undefined {
  const volume = view.get("volume", name);
  const places = volume?.Places ?? [];
  if (!volume || places.length === 0) {
    const [service] = servicesWith(view, name);
    return service && `no node has the data of ${service}`;
  }
  const usedLocalPlaces = places.filter(({ Users, Shared }) => Users?.length && !Shared);
  for (const place of usedLocalPlaces) {
    const trouble = troubleAt(view, volume, place);
    if (trouble) return `the data on ${nameOfPlace(view, place)} ${trouble}`;
  }
  return undefined;
}

/** Completes the sentence "the data on NODE …". Undefined if that data is in order. */
function troubleAt(view: View, volume: Volume, place: VolumePlace): string | undefined {
  if (place.Unmounted) return `is on ${place.Unmounted}, which is not mounted`;
  if (place.DiskFailed) return "is on a disk that has failed";
  if (place.Other) return "was replaced by other data";
  if (place.GoneAt) return "is missing";
  if (place.AnewAt) return "was made anew";
  if (view.get("node", place.NodeID)?.Status.State === "ready") return undefined;
  // `Dismissed` marks data that still exists, although a person has let tasks start without it.
  const stillMatters = place.Dismissed || slotsWithDataOn(volume, place.NodeID).length > 0;
  return stillMatters ? "cannot be reached" : undefined;
}

/** Ready nodes whose version of fleet can report volumes. */
export function nodesWithVolumes(view: View): { readonly id: string; readonly name: string }[] {
  return [...view.all("node")]
    .filter(({ Status, Description }) => Status.State === "ready" && Description?.Volumes)
    .map((node) => ({ id: node.ID, name: nodeName(node) }));
}
