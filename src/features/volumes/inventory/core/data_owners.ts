/**
 * Finds out whose data a volume or folder has on each node. One name can stand for several
 * datasets, and a restore gives each its own snapshot.
 */
import { slotName } from "@/src/model/tasks/task.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { isReplica } from "@/src/model/data/volume_backup.ts";
import { companions } from "@/src/core/data/failover/companions.ts";
import { placeOfSlot, placeOn, slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { readsEverywhere } from "@/src/core/data/location/readers.ts";
import { nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { nextTaskOf, serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { tasksWith } from "./volume_users.ts";

/** The data that some slots use under one name, on one node. */
export interface Dataset {
  /** The volume's name or the folder's path. */
  readonly name: string;
  readonly slots: readonly string[];
  /**
   * Undefined if the store has no record of the data, and only a snapshot shows that it existed.
   */
  readonly place?: VolumePlace;
  /** The name of the node that has or had the data. */
  readonly host?: string;
  /** The data belongs to its node, because only global services use it. */
  readonly isGlobal?: boolean;
  /** Other replicas use the same data now, but had data of their own in the backups. */
  readonly isSplit?: boolean;
}

/** The places whose data is on the node itself, and that no person has given up. */
export const ownPlaces = (volume: Volume | undefined): VolumePlace[] =>
  (volume?.Places ?? []).filter(({ Shared, Dismissed }) => !Shared && !Dismissed);

/**
 * The slots that use a volume's data on a node, sorted. These are the slots whose last recorded
 * data is there, and the slots with a task there and no recorded data yet. A global
 * service that only reads another stack's folder does not count.
 */
export function slotsOn(view: View, name: string, nodeId: string): string[] {
  const volume = view.get("volume", name);
  const unrecorded = tasksWith(view, nodeId, name)
    .filter((task) => !readsEverywhere(view, task, name))
    .map(slotName)
    .filter((slot) => !placeOfSlot(volume, slot));
  const recorded = volume ? slotsWithDataOn(volume, nodeId) : [];
  return [...new Set([...recorded, ...unrecorded])].sort();
}

/** The dataset of `name` on the node of `place`. */
export function datasetAt(view: View, name: string, place: VolumePlace): Dataset {
  const slots = slotsOn(view, name, place.NodeID);
  const isGlobal = slots.length > 0 && !slots.some(isReplica);
  return { name, slots, place, host: nameOfPlace(view, place), isGlobal };
}

/**
 * The recorded datasets that slots use, most recently used first. The data of a global service
 * counts only while its node is ready.
 */
export function datasetsOf(view: View, name: string): Dataset[] {
  return newestFirst(ownPlaces(view.get("volume", name)))
    .map((place) => datasetAt(view, name, place))
    .filter(({ slots, isGlobal, place }) =>
      slots.length > 0 && (!isGlobal || isReady(view, place!.NodeID))
    );
}

export const newestFirst = (places: readonly VolumePlace[]): VolumePlace[] =>
  places.toSorted((a, b) => (a.UsedAt ?? "") > (b.UsedAt ?? "") ? -1 : 1);

/**
 * Whether the slot has a task that mounts the data, or gets one when its stopped service starts.
 */
export function isWanted(view: View, slot: string, name: string): boolean {
  const service = view.byName("service", serviceOfSlot(slot));
  if (!service) return false;
  const liveTasks = [...view.tasksOfService(service.ID)]
    .filter(({ DesiredState }) => ["ready", "running"].includes(DesiredState));
  const task = liveTasks.length === 0
    ? nextTaskOf(view, slot)
    : liveTasks.find((live) => slotName(live) === slot);
  return task !== undefined && dataNames(task).includes(name);
}

export const hasWantedSlot = (view: View, { name, slots }: Dataset): boolean =>
  slots.some((slot) => isWanted(view, slot, name));

/**
 * Whether the dataset's tasks cannot run: the data has no record, its node is not ready, or that
 * node has lost this or other data of the same tasks (its "companions").
 */
export function isLost(view: View, { name, place }: Dataset): boolean {
  if (!place || !isReady(view, place.NodeID)) return true;
  return companions(view, name, place.NodeID)
    .some((companion) => placeOn(view.get("volume", companion), place.NodeID)?.GoneAt);
}

/** Whether two lists have a slot in common. */
export const shareSlot = (a: readonly string[], b: readonly string[]): boolean =>
  a.some((slot) => b.includes(slot));
