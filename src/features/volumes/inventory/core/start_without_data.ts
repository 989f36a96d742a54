/**
 * `fleet volume reset`: a person lets waiting tasks start without their old data. No file is
 * deleted; only the volume's record changes.
 */
import { dataWait } from "@/src/model/data/data_waits.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import { isOnNode } from "@/src/model/tasks/task_transitions.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { placeOn, slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { withoutAwaited } from "@/src/core/data/waits/awaited_after_loss.ts";
import { nameOfNode, nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { saveVolume, withoutOrigin, withoutPlace } from "@/src/core/control/volume_places.ts";
import { checkIdle, mayBeReplaced } from "@/src/core/data/jobs/reservation.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { findVolume, inNewFolder, withOtherData } from "./volume_records.ts";
import { savedSlotsOn } from "./saved_data.ts";

/**
 * Resets a volume on all nodes, or only on `nodeId`. This is a person's consent to the new data, so
 * scheduled backups go on with that data.
 * @throws FleetError not-found; conflict during a move or a restore
 */
export function resetVolume(
  { tx, nowMs }: ControlContext,
  { name, nodeId }: ControlArgs<"volume.reset">,
): null {
  const before = findVolume(tx, name);
  // This refuses the reset during a job that may replace the data. A backup or a check may go on.
  if (mayBeReplaced(before)) checkIdle(before);
  if (nodeId === undefined) resetOnAllNodes(tx, before, nowMs);
  else resetOnNode(tx, before, nodeId, nowMs);

  const after = tx.get("volume", name);
  if (!after) return null;
  // `AnewAt` is set where tasks go on with other files. The reset itself may have cleared it.
  const nodesWithNewData = after.Places
    .filter(({ NodeID }) => nodeId === undefined || NodeID === nodeId)
    .filter(({ NodeID, AnewAt }) => AnewAt ?? placeOn(before, NodeID)?.AnewAt)
    .map(({ NodeID }) => NodeID);
  saveVolume(tx, withNewStart(tx, after, nodesWithNewData));
  return null;
}

/** Accepts the files that have replaced the node's data, or gives up its missing data. */
function resetOnNode(tx: Transaction, stored: Volume, nodeId: string, nowMs: number): void {
  const place = placeOn(stored, nodeId);
  const volume = withoutAwaited(stored, ({ Node }) => Node === nameOfNode(tx, nodeId));
  if (place?.Other) saveVolume(tx, withAcceptedFiles(volume, nodeId, nowMs));
  else if (place?.GoneAt) saveVolume(tx, withoutPlace(withoutOlderUses(volume, nodeId), nodeId));
}

/**
 * Where other files have replaced the data, the tasks get those files. Data that is missing, or on
 * a node that is away, is given up.
 */
function resetOnAllNodes(tx: Transaction, stored: Volume, nowMs: number): void {
  const replaced = stored.Places.filter(({ NodeID, Other }) => Other && isReady(tx, NodeID));
  if (replaced.length > 0) {
    const hosts = replaced.map((place) => nameOfPlace(tx, place));
    let volume = withoutAwaited(stored, ({ Node }) => hosts.includes(Node));
    for (const { NodeID } of replaced) volume = withAcceptedFiles(volume, NodeID, nowMs);
    saveVolume(tx, volume);
    const hasLostData = stored.Places
      .some(({ NodeID, GoneAt, Other }) => !isReady(tx, NodeID) || (GoneAt && !Other));
    if (!hasLostData) return;
  }
  giveUpData(tx, findVolume(tx, stored.ID));
}

/** Drops what the place says of the old folder, and gives its slots the present files. */
function withAcceptedFiles(volume: Volume, nodeId: string, nowMs: number): Volume {
  const place = inNewFolder(placeOn(volume, nodeId)!);
  return withOtherData(withPlace(volume, place), nodeId, nowMs);
}

/**
 * Drops the records of missing data. Data that still exists stays on its node, and is marked
 * `Dismissed`, so that no task goes to it any more. `withoutOrigin` records that the copies and
 * backups of a node's data no longer match any data in use.
 */
function giveUpData(tx: Transaction, stored: Volume): void {
  const places = placesToGiveUp(tx, stored);
  let volume = withoutAwaited(stored, () => true);
  for (const { NodeID, GoneAt } of places) {
    volume = withoutOlderUses(volume, NodeID);
    volume = GoneAt
      ? withoutPlace(volume, NodeID)
      : withPlace(withoutOrigin(volume, NodeID), { NodeID, Dismissed: true });
  }
  const Places = volume.Places.map(withoutNotices);
  // A standby copy of lost data has the empty node id as its source. Such copies are given up too.
  saveVolume(tx, withoutOrigin({ ...volume, Places }, ""));
}

/**
 * If some of the volume's data is lost, only that data is given up. Otherwise all data that no task
 * uses is given up, but only while a task waits for data.
 */
function placesToGiveUp(view: View, volume: Volume): VolumePlace[] {
  const mountsVolume = (task: Task) => dataNames(task).includes(volume.ID);
  const isUsed = ({ NodeID }: VolumePlace) =>
    [...view.tasksOfNode(NodeID)].some((task) => isOnNode(task.Status.State) && mountsVolume(task));
  const places = volume.Places.filter(({ Shared, Dismissed }) => !Shared && !Dismissed);
  // `Adopting` means that a failover is still waiting for the node to put its copy in place.
  const lost = places.filter((place) =>
    !isReady(view, place.NodeID) || (place.GoneAt && !isUsed(place)) || place.Adopting
  );
  if (lost.length > 0) return lost;

  const waiting = [...view.waitingTasks()].filter(mountsVolume);
  return waiting.some(dataWait) ? places.filter((place) => !isUsed(place)) : [];
}

/** Drops the fields that only warn people about where the data in use came from. */
function withoutNotices(place: VolumePlace): VolumePlace {
  const { NewerOn: _newer, FromCopy: _copy, AnewAt: _anew, Revived: _revived, ...rest } = place;
  return rest;
}

/** Keeps the slots of the data on this node from going back to data that they had before. */
function withoutOlderUses(volume: Volume, nodeId: string): Volume {
  const slots = slotsWithDataOn(volume, nodeId);
  const Places = volume.Places.map((place) => {
    const { Users = [], ...rest } = place;
    const others = Users.filter(({ Slot }) => !slots.includes(Slot));
    if (place.NodeID === nodeId || others.length === Users.length) return place;
    return others.length > 0 ? { ...rest, Users: others } : { ...rest, Dismissed: true };
  });
  return { ...volume, Places };
}

/**
 * Lets scheduled backups go on with the new data on these nodes. A schedule refuses data that
 * differs from what it has saved, so the record forgets that these nodes' data was ever saved. The
 * last backup of the old data stays.
 */
export function withNewStart(view: View, volume: Volume, nodeIds: readonly string[]): Volume {
  const Places = volume.Places.map((place): VolumePlace => {
    const { Saved: _saved, ...unsaved } = place;
    return nodeIds.includes(place.NodeID) ? unsaved : place;
  });
  const savedNodeIds = Places.filter(({ Saved }) => Saved).map(({ NodeID }) => NodeID)
    .filter((nodeId) => savedSlotsOn(view, volume, nodeId).length > 0);
  const slots = savedNodeIds.flatMap((nodeId) => savedSlotsOn(view, volume, nodeId));
  // `BackupOf` is the node whose data the backups contain, and `SavedSlots` are the slots that have
  // a backup. Both keep only what refers to the places that are still `Saved`.
  const { BackupOf = "", SavedSlots, ...rest } = volume;
  return {
    ...rest,
    Places,
    ...(savedNodeIds.includes(BackupOf) && { BackupOf }),
    ...(SavedSlots && { SavedSlots: SavedSlots.filter((slot) => slots.includes(slot)) }),
  };
}
