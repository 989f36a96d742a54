/** Chooses the node whose data of a volume a backup saves. */
import { FleetError } from "@/src/base/errors.ts";
import type { View } from "@/src/model/view.ts";
import { dataNames, dataTitle } from "@/src/model/data/task_data.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { isWanted, ownPlaces } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { placeOn, slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { tasksWith } from "@/src/features/volumes/inventory/core/volume_users.ts";
import { goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import { savedSlotsOn } from "@/src/features/volumes/inventory/core/saved_data.ts";

/**
 * The nodes on which tasks use the volume, or will use it when their service starts again. Each
 * node has its own data; a global service, for example, uses several nodes.
 */
export function nodesInUse(view: View, volume: Volume): string[] {
  return ownPlaces(volume)
    .map((place) => place.NodeID)
    .filter((nodeId) => view.get("node", nodeId) !== undefined && isUsedOn(view, volume, nodeId))
    .sort();
}

function isUsedOn(view: View, volume: Volume, nodeId: string): boolean {
  const hasTask = [...view.tasksOfNode(nodeId)].some((task) =>
    ["ready", "running"].includes(task.DesiredState) && dataNames(task).includes(volume.ID)
  );
  // Without a task, the data counts if a replica (slot) that used it last will need it again.
  return hasTask || slotsWithDataOn(volume, nodeId).some((slot) => isWanted(view, slot, volume.ID));
}

/**
 * Whether tasks use the volume on several nodes. Each of these nodes then has its own backup
 * history.
 */
export const hasOwnHistories = (view: View, volume: Volume): boolean =>
  nodesInUse(view, volume).length > 1;

/**
 * The node to back up: `nodeId` if given, otherwise the node on which tasks use the volume or last
 * used it.
 * @throws FleetError invalid if tasks use the volume on several nodes
 * @throws FleetError not-found if the given node lacks the volume, or if no node has it
 */
export function backupNode(view: View, volume: Volume, nodeId?: string): string {
  const title = dataTitle(volume.ID);
  const places = ownPlaces(volume).filter(({ NodeID }) => view.get("node", NodeID) !== undefined)
    .toSorted((a, b) => (a.UsedAt ?? "") > (b.UsedAt ?? "") ? -1 : 1); // The last used is first.
  if (nodeId !== undefined) {
    if (places.some(({ NodeID }) => NodeID === nodeId)) return nodeId;
    throw new FleetError("not-found", `${nameOfNode(view, nodeId)} has no ${title}`);
  }
  const withRunningTask = places
    .filter(({ NodeID }) => tasksWith(view, NodeID, volume.ID).length > 0);
  if (withRunningTask.length > 1) {
    const names = withRunningTask.map(({ NodeID }) => nameOfNode(view, NodeID)).sort().join(", ");
    throw new FleetError(
      "invalid",
      `tasks use different data of ${title} on ${names}: name one with --node`,
    );
  }
  // Prefer a node with a task, then one whose data a service still needs, then the last used one.
  const neededOn = nodesInUse(view, volume);
  const stillNeeded = places.find(({ NodeID }) => neededOn.includes(NodeID));
  const chosen = withRunningTask[0] ?? stillNeeded ?? places[0];
  if (chosen) return chosen.NodeID;
  throw new FleetError("not-found", `no node has data of ${title}`);
}

/**
 * Tells whether a node's data may be other data than the volume's backups have. A schedule must not
 * save such data, because its snapshots would in time replace the good ones.
 */
export function mayDifferFromBackups(view: View, volume: Volume, nodeId: string): boolean {
  const { Saved, AnewAt } = placeOn(volume, nodeId)!;
  if (AnewAt) return !!goodBackup(volume) && isTiedToOldBackups(view, volume, nodeId);
  if (Saved) return false;
  return mayBeSavedFromElsewhere(view, volume, nodeId);
}

/** Whether the backups still stand for the data that other files have replaced on the node. */
function isTiedToOldBackups(view: View, volume: Volume, nodeId: string): boolean {
  return placeOn(volume, nodeId)!.Saved || volume.BackupOf === nodeId ||
    mayBeSavedFromElsewhere(view, volume, nodeId);
}

/** Whether earlier backups exist that need not be of this node's data. */
function mayBeSavedFromElsewhere(view: View, volume: Volume, nodeId: string): boolean {
  const { BackupOf, SavedSlots } = volume;
  // `BackupOf` is the node whose data the backups contain. If several nodes have data of their own,
  // `SavedSlots` decides instead, which lists the slots that have a backup.
  if (hasOwnHistories(view, volume)) {
    return savedSlotsOn(view, volume, nodeId).some((slot) => SavedSlots?.includes(slot));
  }
  if (BackupOf === undefined || BackupOf === nodeId) return false;
  // The backups are of another node. In a record without `SavedSlots`, the place's
  // own `Backup` shows that this node's data was saved too, when several nodes had data.
  return !!SavedSlots || !placeOn(volume, nodeId)!.Backup;
}
