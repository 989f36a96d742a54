/** Lookups and small changes in the table `volume` that several control methods share. */
import { readsEverywhere } from "@/src/core/data/location/readers.ts";
import { FleetError } from "@/src/base/errors.ts";
import { printableSentence } from "@/src/base/printable.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { dataNames, dataTitle, isFolder } from "@/src/model/data/task_data.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { isLeft, placeOn, slotsWithDataOn, timeOfUse } from "@/src/core/data/location/places.ts";
import { nameOfNode, nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { saveVolume, withoutOrigin, withoutPlace } from "@/src/core/control/volume_places.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";

const MAX_SENTENCE = 500;

/** Maps each volume name to the running tasks that use the volume on this node. */
export function runningUsers(view: View, nodeId: string): Map<string, Task[]> {
  const users = new Map<string, Task[]>();
  for (const task of view.tasksOfNode(nodeId)) {
    if (task.Status.State !== "running") continue;
    for (const name of dataNames(task)) users.set(name, [...users.get(name) ?? [], task]);
  }
  return users;
}

/**
 * Records that a person has removed the data from this node. The volume's schedules end with its
 * last data, unless that was old data: they are then meant for the data that its tasks get next.
 */
export function forgetVolume(
  { tx }: ControlContext,
  { name, nodeId, isOldData }: ControlArgs<"volume.forget">,
): null {
  if (!isFolder(name)) releaseKeptContainers(tx, name, nodeId);
  const volume = tx.get("volume", name);
  if (!volume) return null;
  const keepsPlans = isOldData || volume.Places.length > 1;
  saveVolume(tx, withoutPlace(keepsPlans ? volume : withoutPlans(volume), nodeId));
  return null;
}

/**
 * Makes the stopped tasks that mount the volume get new containers at their next start. The engine
 * fills a volume with the image's files only for a new container.
 */
function releaseKeptContainers(tx: Transaction, name: string, nodeId: string): void {
  for (const { Kept, ...task } of [...tx.tasksOfNode(nodeId)]) {
    const isStopped = Kept && isTerminal(task.Status.State);
    if (isStopped && dataNames(task).includes(name)) tx.update("task", task);
  }
}

function withoutPlans(volume: Volume): Volume {
  const { BackupPlan: _backupPlan, CopyPlan: _copyPlan, Awaited: _awaited, ...rest } = volume;
  return rest;
}

/**
 * Records that other files have replaced the data on a node, and that its slots use them from now
 * on. The existing copies and backups then no longer count as those of this data.
 */
export function withOtherData(volume: Volume, nodeId: string, nowMs: number): Volume {
  const place = placeOn(volume, nodeId)!;
  const slots = slotsWithDataOn(volume, nodeId);
  const At = timeOfUse(volume, nowMs);
  const Users = place.Users?.map((user) => slots.includes(user.Slot) ? { ...user, At } : user);
  const renewed = Users?.length ? { ...place, Users, AnewAt: timeText(nowMs) } : place;
  return withoutOrigin(withPlace(volume, renewed), nodeId);
}

/** @throws FleetError not-found */
export function findVolume(view: View, name: string): Volume {
  const volume = view.get("volume", name);
  if (volume) return volume;
  throw new FleetError(
    "not-found",
    `no node has data of ${dataTitle(name)}: see fleet volume ls`,
  );
}

/**
 * Returns the entry of `volume.Places` that a request refers to. A volume can have different data
 * on several nodes. If the choice is ambiguous, the error names `flag`, the command-line option
 * that selects a node.
 * @throws FleetError not-found, invalid
 */
export function choosePlace(
  view: View,
  volume: Volume,
  nodeId: string | undefined,
  flag: string,
): VolumePlace {
  const places = volume.Places.filter(({ Shared }) => !Shared);
  if (nodeId !== undefined) {
    const place = places.find(({ NodeID }) => NodeID === nodeId);
    if (place) return place;
    throw new FleetError("not-found", `${nameOfNode(view, nodeId)} has no ${dataTitle(volume.ID)}`);
  }
  const [first, ...others] = likeliestPlaces(view, volume, places);
  if (!first) throw new FleetError("not-found", `no node has data of ${dataTitle(volume.ID)}`);
  if (others.length > 0) {
    const names = [first, ...others].map((place) => nameOfPlace(view, place)).sort().join(", ");
    throw new FleetError(
      "invalid",
      `${dataTitle(volume.ID)} has different data on ${names}: name one with ${flag}`,
    );
  }
  return first;
}

/**
 * The running tasks that tie the data to the node. A node that returns after a failover has yet to
 * report the end of its old tasks, so those do not count.
 */
export function tyingUsers(view: View, volume: Volume, nodeId: string): Task[] {
  const isOld = ({ DesiredState }: Task) => DesiredState !== "running" && isLeft(volume, nodeId);
  return (runningUsers(view, nodeId).get(volume.ID) ?? [])
    .filter((task) => !isOld(task) && !readsEverywhere(view, task, volume.ID));
}

/** The places that running tasks use, or else those that slots used last, or else all places. */
function likeliestPlaces(view: View, volume: Volume, places: VolumePlace[]): VolumePlace[] {
  const inUse = places.filter(({ NodeID }) => tyingUsers(view, volume, NodeID).length > 0);
  if (inUse.length > 0) return inUse;
  const withSlots = places.filter(({ NodeID }) => slotsWithDataOn(volume, NodeID).length > 0);
  return withSlots.length > 0 ? withSlots : places;
}

/**
 * Returns the update of `BackupOf` that makes scheduled backups follow the data to the node `to`,
 * after a move or a failover to a standby copy.
 */
export const backupsFollow = ({ BackupOf }: Volume, from: string, to: string) =>
  BackupOf === from ? { BackupOf: to } : {};

/** Sanitizes and truncates a message from a node for storage and display. */
export const storedSentence = (text: string) => printableSentence(text).slice(0, MAX_SENTENCE);

/**
 * Returns the place without what describes its folder. A move, a restore or a failover gives the
 * data a new folder, and the node's next report describes that one.
 */
export function inNewFolder(place: VolumePlace): VolumePlace {
  const {
    Birth: _birth,
    GoneAt: _goneAt,
    NodeName: _nodeName,
    Dismissed: _dismissed,
    Other: _other,
    Traits: _traits,
    Unmounted: _unmounted,
    DiskFailed: _diskFailed,
    ...rest
  } = place;
  return rest;
}
