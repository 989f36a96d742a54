/** Finds the nodes on which a task has its data, and whether it may start elsewhere. */
import { servicesMounting } from "../../../model/relations.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import { commonMounts, isFolder, isInside } from "../../../model/data/task_data.ts";
import type { View } from "../../../model/view.ts";
import type { Volume, VolumePlace } from "../../../model/data/volume.ts";
import { placeOfSlot, placeOn } from "./places.ts";
import { whyRuledOut } from "./ruled_out.ts";
import { folderTies } from "./project_folders.ts";
import {
  dataOf,
  isLabelledAnywhere,
  serviceOfSlot,
  staysWithData,
  type TaskData,
} from "./task_data.ts";
import { placesForNewSlot } from "./places_for_new_slot.ts";
import { formerFolder } from "./former_folder.ts";
import { isAwaited } from "../../../model/nodes/node.ts";
import { siblingsOf } from "./siblings.ts";

/** The nodes on which a task finds one of its volumes or folders. */
export interface Whereabouts {
  readonly data: TaskData;
  /** Never empty. The best place comes first. */
  readonly places: readonly VolumePlace[];
  /**
   * - `own`: the slot has used this data.
   * - `found`: other services use the data, or it was there before.
   * - `spread`: each of the nodes has the same data.
   */
  readonly kind: "own" | "found" | "spread";
}

/**
 * All existing data that the task would use, its own first. A folder of its Compose project counts
 * even if it is new. `recordOf` returns the record of a volume or folder, if there is one.
 */
export function foundData(
  view: View,
  task: Task,
  recordOf: (name: string) => Volume | undefined,
): Whereabouts[] {
  const found = dataOf(view, task)
    .flatMap((data) => allParts(view, task, data, recordOf(data.name)))
    .sort((a, b) => Number(b.kind === "own") - Number(a.kind === "own"));
  const projectFolders = folderTies(view, task)
    .map(({ name, nodeId }) => projectFolderOn(nodeId, name, recordOf(name)));
  found.push(...projectFolders);
  return found;
}

/**
 * A service can mount `/srv/app`, then only `/srv/app/db`, and then `/srv/app` again. If it has
 * moved in between, the rest of the outer folder is still on the old node, and it needs both parts.
 */
function allParts(
  view: View,
  task: Task,
  data: TaskData,
  volume: Volume | undefined,
): Whereabouts[] {
  const newest = whereaboutsOf(view, task, data, volume);
  if (!newest) return [];
  const outer = placeOfSlot(volume, slotName(task));
  if (!outer?.Filled || !isInside(newest.data.name, data.name)) return [newest];
  const isApart = outer.NodeID !== newest.places[0]!.NodeID;
  return isApart ? [{ data, places: [outer], kind: "own" }, newest] : [newest];
}

/** A project's folder, such as `./config`, binds all replicas to its node, like read-only data. */
function projectFolderOn(nodeId: string, name: string, volume: Volume | undefined): Whereabouts {
  const data = { name, target: "", writes: false, counts: true, isCommon: true };
  const places = [placeOn(volume, nodeId) ?? { NodeID: nodeId }];
  return { data, places, kind: "found" };
}

/** Finds the task's data. Returns undefined if the task needs new data. */
export function whereaboutsOf(
  view: View,
  task: Task,
  data: TaskData,
  volume: Volume | undefined,
): Whereabouts | undefined {
  const former = formerFolder(view, task, data.name);
  if (former) return { data: { ...data, name: former.name }, places: [former.place], kind: "own" };
  if (!volume) return undefined;
  const lastUsed = placeOfSlot(volume, slotName(task));
  // A `Shared` place is on network storage, so other nodes reach the same data.
  if (lastUsed && !lastUsed.Shared) return { data, places: [lastUsed], kind: "own" };

  const available = volume.Places
    .filter((place) => isAvailableTo(view, task, volume, place))
    .sort(lastUsedFirst);
  if (isSameEverywhere(view, data, volume, available)) {
    const places = available.filter(mayHaveTheData);
    return places.length > 0 ? { data, places, kind: "spread" } : undefined;
  }
  const places = placesForNewSlot(view, task, { data, volume, available });
  return places.length > 0 ? { data, places, kind: "found" } : undefined;
}

const lastUsedFirst = (a: VolumePlace, b: VolumePlace): number =>
  (a.UsedAt ?? "") > (b.UsedAt ?? "") ? -1 : 1;

/** False if tasks have mounted the place, and it is neither on network storage nor has files. */
function mayHaveTheData({ Shared, Filled, Users }: VolumePlace): boolean {
  return Shared || Filled || !Users?.length;
}

/**
 * Whether the task could use the place. It cannot if a person has given the data up (`Dismissed`).
 * The place of a removed node counts if its record still has that node's name.
 */
function isAvailableTo(view: View, task: Task, volume: Volume, place: VolumePlace): boolean {
  if (place.Dismissed) return false;
  const node = view.get("node", place.NodeID);
  if (!node) return place.NodeName !== undefined;
  // Services that are constrained to different nodes can each have a folder with the same path. So
  // a folder on a node where the task may not run is not the task's.
  return !isFolder(volume.ID) || !whyRuledOut(view, task, node);
}

/** Whether all places have the same data, because it is on shared storage or is never written. */
function isSameEverywhere(
  view: View,
  data: TaskData,
  volume: Volume,
  places: readonly VolumePlace[],
): boolean {
  if (places.some(({ Shared }) => Shared)) return true;
  if (data.writes || isWritten(view, volume.ID)) return false;
  return !places.some((place) => wasUsedByRemovedService(view, place));
}

/** Whether some service mounts the volume or folder for writing. */
const isWritten = (view: View, name: string) =>
  servicesMounting(view, name).some(({ Spec }) =>
    commonMounts(Spec.TaskTemplate).some((mount) => mount.name === name && mount.writes)
  );

/** A removed service may have written to the data. */
const wasUsedByRemovedService = (view: View, { Users = [] }: VolumePlace): boolean =>
  Users.some(({ Slot }) => !view.byName("service", serviceOfSlot(Slot)));

/**
 * Whether a task may start without its data, when no node with the data takes it. A service with
 * the policy `stay` (`staysWithData`) never may, and one with `anywhere` sometimes. Only the first
 * entry of `needed` decides. Each of its places is the data on one node.
 */
export function mayStartWithout(view: View, task: Task, needed: readonly Whereabouts[]): boolean {
  const { places, kind } = needed[0]!;
  const belongsToSibling = (place: VolumePlace) =>
    kind !== "own" && siblingsOf(task, place).length > 0 && !staysWithData(view, task);
  return places.every((place) => mayLeave(view, task, place.NodeID) || belongsToSibling(place));
}

/**
 * Whether the task may start without the data on this node. Under `anywhere` it may if the node is
 * lost or drained, or if the service's constraints exclude the node.
 */
function mayLeave(view: View, task: Task, nodeId: string): boolean {
  if (staysWithData(view, task)) return false;
  const node = view.get("node", nodeId);
  if (!node) return true;
  // The node is not lost yet: the leader still waits for it to reconnect.
  if (isAwaited(node)) return false;
  return node.Status.State !== "ready" || node.Spec.Availability === "drain" ||
    whyRuledOut(view, task, node) !== undefined || isLabelledAnywhere(view, task);
}
