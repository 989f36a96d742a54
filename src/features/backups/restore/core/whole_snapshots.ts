/**
 * Extends a restore to the other volumes in its snapshots, so that all data of a task is of one
 * moment afterwards.
 */
import type { View } from "@/src/model/view.ts";
import { isReplica } from "@/src/model/data/volume_backup.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import {
  type Dataset,
  datasetsOf,
  shareSlot,
} from "@/src/features/volumes/inventory/core/data_owners.ts";
import { isSnapshotOf } from "./snapshot_owners.ts";
import type { Source } from "./restore_sources.ts";
import { byRank } from "./snapshot_ranking.ts";

/**
 * Adds a source for each further volume in the sources' snapshots. If two snapshots have the same
 * dataset, the preferred one wins: this cluster's before another's, and then the newer one.
 */
export function withWholeSnapshots(
  view: View,
  sources: readonly Source[],
  snapshots: readonly Snapshot[],
): Source[] {
  const result: Source[] = [];
  const isNew = (source: Source): boolean =>
    !result.some(({ dataset }) => isSameDataset(dataset, source.dataset));
  for (const source of sources.toSorted((a, b) => byRank(a.snapshot, b.snapshot))) {
    if (!isNew(source)) continue;
    const { ID, With: otherNames = [] } = source.snapshot;
    // The list has one entry for each volume of a snapshot.
    const others = snapshots
      .filter((entry) => entry.ID === ID && otherNames.includes(entry.Volume))
      .map((entry) => ({ dataset: companionDataset(view, source, entry), snapshot: entry }))
      .filter(isNew);
    result.push(source, ...others);
  }
  return result;
}

/** Datasets of one name are the same if they share a slot or, without slots, have the same node. */
function isSameDataset(a: Dataset, b: Dataset): boolean {
  if (a.name !== b.name) return false;
  const haveSlots = a.slots.length > 0 && b.slots.length > 0;
  return haveSlots ? shareSlot(a.slots, b.slots) : a.host === b.host;
}

/**
 * The dataset that `entry` replaces. `entry` is another volume in the snapshot of `source`, and so
 * its "companion". A dataset is "recorded" if the store knows that a node has it.
 */
function companionDataset(view: View, source: Source, entry: Snapshot): Dataset {
  const { dataset } = source;
  // False if a person gives one replica the snapshot of another. With `isAlone`, a snapshot counts
  // as the dataset's own unless its slots show that it is not.
  const isOwnSnapshot = isSnapshotOf(source.snapshot, dataset, { isAlone: true });
  const recorded = recordedCompanion(view, dataset, entry, isOwnSnapshot);
  if (!recorded) return newCompanion(view, dataset, entry, isOwnSnapshot);
  return dataset.isSplit ? splitCompanion(dataset, entry, recorded) : recorded;
}

/** The companion that the restore creates, for the slots that have no data of its name. */
function newCompanion(
  view: View,
  dataset: Dataset,
  { Volume: name, Slots: savedSlots = [] }: Snapshot,
  isOwnSnapshot: boolean,
): Dataset {
  const { place: _place, ...unplaced } = dataset;
  const candidates = isOwnSnapshot ? savedSlots.filter(isReplica) : dataset.slots;
  // `placeOfSlot` finds the record of the data that a slot has used last.
  const slotsWithoutData = candidates.filter((slot) =>
    !placeOfSlot(view.get("volume", name), slot)
  );
  return { ...unplaced, name, slots: slotsWithoutData };
}

/**
 * The replicas of `dataset` share their data with others now, and get data of their own back. This
 * separates them from the others in the `recorded` companion too.
 */
function splitCompanion(
  dataset: Dataset,
  { Volume: name, Slots: savedSlots = [] }: Snapshot,
  recorded: Dataset,
): Dataset {
  const { place, ...unplaced } = dataset;
  const slots = recorded.slots.filter((slot) =>
    dataset.slots.includes(slot) || savedSlots.includes(slot)
  );
  // Only the replicas that stay on the node have a `place`. The others get a node later.
  if (!place) return { ...unplaced, name, slots };
  return { ...unplaced, name, slots, place: recorded.place! };
}

/**
 * The recorded dataset of `entry`'s volume that belongs with `dataset`: the one of the same slots,
 * or else the one on the same node, or else the one from which the snapshot was taken.
 */
function recordedCompanion(
  view: View,
  dataset: Dataset,
  entry: Snapshot,
  isOwnSnapshot: boolean,
): Dataset | undefined {
  const candidates = datasetsOf(view, entry.Volume);
  const ofSameSlots = candidates.find(({ slots }) => shareSlot(slots, dataset.slots));
  if (ofSameSlots) return ofSameSlots;
  const onSameNode = candidates.find((candidate) =>
    candidate.place!.NodeID === dataset.place?.NodeID &&
    isSnapshotOf(entry, candidate, { isAlone: true })
  );
  if (onSameNode) return onSameNode;
  // The data that the snapshot came from is wrong for another replica, and for a global service,
  // whose data belongs to one node.
  if (!isOwnSnapshot || dataset.isGlobal) return undefined;
  return candidates.find((candidate) => isSnapshotOf(entry, candidate, { isAlone: false }));
}
