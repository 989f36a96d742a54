/**
 * Tells whether a node's data may be other data than the volume's backups have. A schedule must not
 * save such data, because its snapshots would in time replace the good ones.
 */
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import { hasOwnHistories } from "./backup_nodes.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { savedSlotsOn } from "@/src/features/volumes/inventory/core/saved_data.ts";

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
