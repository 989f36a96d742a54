/**
 * Tells whether a node's data may be other data than the volume's backups have. A schedule must not
 * save such data, because its snapshots would in time replace the good ones.
 */
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import { hasOwnHistories } from "./backup_nodes.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { keepsLastGood, savedSlotsOn } from "@/src/features/volumes/inventory/core/saved_data.ts";

export function mayDifferFromBackups(view: View, volume: Volume, nodeId: string): boolean {
  const { Saved, AnewAt } = placeOn(volume, nodeId)!;
  if (AnewAt) return !!goodBackup(volume) && !areNewFilesAccepted(view, volume, nodeId);
  if (Saved) return false;
  return mayBeSavedFromElsewhere(view, volume, nodeId);
}

/** Whether backups may go on with the files that have replaced the node's data. */
function areNewFilesAccepted(view: View, volume: Volume, nodeId: string): boolean {
  const isTiedToOldBackups = placeOn(volume, nodeId)!.Saved || volume.BackupOf === nodeId ||
    mayBeSavedFromElsewhere(view, volume, nodeId);
  if (isTiedToOldBackups) return false;
  // All nodes must be new enough to keep the last good backup from before a loss.
  return keepsLastGood(view);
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
  // The backups are of another node. Older versions wrote no `SavedSlots`, and there the place's
  // own `Backup` shows that this node's data was saved too, when several nodes had data.
  return !!SavedSlots || !placeOn(volume, nodeId)!.Backup;
}
