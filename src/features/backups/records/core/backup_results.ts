/**
 * Writes the result of a backup into a volume's record. A backup also stores the lineage of each
 * part: its generation, and an "origin" that changes only when other data takes its place. With
 * both, a comparison can tell a harmless move from a loss.
 */
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import { goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import { nodesInUse } from "./backup_nodes.ts";
import { placeOn, slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import { savedSlotsOn } from "@/src/features/volumes/inventory/core/saved_data.ts";
import { generationOf } from "@/src/model/data/data_records.ts";
import type { Lineage } from "@/src/features/volumes/content/content.model.ts";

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

/**
 * The lineage of the volume's data on one node. Each snapshot stores the origin, so the backups of
 * a stack and those of its volume both learn that other data has taken the place of the old data.
 */
function lineageOf(volume: Volume, nodeId: string): Lineage {
  const place = placeOn(volume, nodeId);
  const slots = slotsWithDataOn(volume, nodeId);
  const users = (place?.Users ?? []).filter((user) => slots.includes(user.Slot));
  const generation = generationOf(users);
  // `AnewAt` is the time at which other data has taken the place of the data.
  const wasReplaced = place?.AnewAt !== undefined;
  // Both fields say that the newest backup is an older state of this data.
  const descendsFromLastBackup = place?.Saved || volume.BackupOf === nodeId;
  const keepsOrigin = descendsFromLastBackup && !wasReplaced;
  // A new origin is the present generation, or else the creation time of the data's folder.
  const origin = keepsOrigin ? place?.Origin : generation || place?.Birth;
  return { generation, ...(origin && { origin }) };
}

/** The lineages of these volumes and folders on one node, by name. */
export function lineagesOf(
  view: View,
  names: readonly string[],
  nodeId: string,
): Record<string, Lineage> {
  const volumes = names.flatMap((name) => view.get("volume", name) ?? []);
  return Object.fromEntries(volumes.map((volume) => [volume.ID, lineageOf(volume, nodeId)]));
}
