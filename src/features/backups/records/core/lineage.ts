/**
 * Computes the lineage that a backup stores with each part: its generation, and an "origin" that
 * changes only when other data takes its place. With both, a comparison can tell a harmless move
 * from a loss.
 */
import { placeOn, slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { generationOf } from "@/src/model/data/data_records.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { Lineage } from "@/src/features/volumes/content/content.model.ts";

/**
 * The lineage of the volume's data on one node. Each snapshot stores the origin, so the backups of
 * a stack and those of its volume both learn that other data has taken the place of the old data.
 */
export function lineageOf(volume: Volume, nodeId: string): Lineage {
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
