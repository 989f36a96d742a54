/** Writes the result of a backup into a volume's record. */
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import { goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import { nodesInUse } from "./backup_nodes.ts";
import { lineageOf } from "./lineage.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import { savedSlotsOn } from "@/src/features/volumes/inventory/core/saved_data.ts";

const MAX_SAVED_SLOTS = 1_000;

/**
 * Records a backup's result. A success also marks this node's data as the data that the backups
 * contain (`BackupOf`, `Saved`). Scheduled backups accept only such data.
 */
export function withBackupResult(view: View, before: Volume, result: JobResult): Volume {
  const { GoodBackup: _goodBackup, ...volume } = withPlaceBackup(view, before, result);
  if (result.Problem !== undefined) {
    // `GoodBackup` is only stored while the last backup is a failure.
    const good = goodBackup(before);
    return { ...volume, LastBackup: result, ...(good ? { GoodBackup: good } : {}) };
  }
  const { AnewAt: _anewAt, ...place } = placeOn(volume, result.NodeID)!;
  // `Origin` identifies the history of this data, so that backups of other data can be told apart.
  const Origin = lineageOf(before, result.NodeID).origin;
  const slots = [...volume.SavedSlots ?? [], ...savedSlotsOn(view, volume, result.NodeID)];
  return {
    ...withPlace(volume, { ...place, ...(Origin && { Origin }), Saved: true }),
    LastBackup: result,
    BackupOf: result.NodeID,
    SavedSlots: [...new Set(slots)].slice(-MAX_SAVED_SLOTS),
  };
}

/**
 * Records the last backup separately for each node, as long as tasks use the volume on several
 * nodes.
 */
function withPlaceBackup(view: View, volume: Volume, result: JobResult): Volume {
  const nodes = nodesInUse(view, volume);
  // When the volume is no longer in use on several nodes, the next successful backup removes the
  // per-node results. A failed backup keeps them, because they still show which nodes' data has
  // been backed up.
  if (nodes.length < 2 && result.Problem !== undefined) return volume;
  const Places = volume.Places.map((place) => {
    const { Backup: known, ...rest } = place;
    const Backup = place.NodeID === result.NodeID ? result : known;
    const isOneOfSeveral = nodes.length > 1 && nodes.includes(place.NodeID);
    return Backup && isOneOfSeveral ? { ...rest, Backup } : rest;
  });
  return { ...volume, Places };
}
