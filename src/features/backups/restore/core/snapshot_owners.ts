/**
 * Tells whose data a snapshot has, so that no replica gets another's snapshot by accident.
 * A snapshot without slots in its tags is known only by its node.
 */
import { kinship } from "@/src/model/data/volume_backup.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import type { Dataset } from "@/src/features/volumes/inventory/core/data_owners.ts";
import type { BackedUpName } from "./restore_datasets.ts";

/**
 * Whether the snapshot is an older state of the dataset. The slots decide if they can, and
 * otherwise the node's name. `isAlone` says that no other dataset could own the snapshot.
 */
export function isSnapshotOf(
  snapshot: Snapshot,
  dataset: Dataset,
  { isAlone }: { readonly isAlone: boolean },
): boolean {
  // The slots are the same replica, other replicas of its service ("sibling"), or unrelated.
  const relation = kinship(snapshot.Slots ?? [], dataset.slots);
  if (relation !== "unknown") return relation === "same";
  return isAlone || (snapshot.Node !== undefined && snapshot.Node === dataset.host);
}

/** The best snapshot that is an older state of the dataset. */
export function ownSnapshot(
  { snapshots }: BackedUpName,
  dataset: Dataset,
  datasets: readonly Dataset[],
): Snapshot | undefined {
  // After a service was scaled down to one replica, that replica must not get the older snapshots
  // of the others.
  const hadSiblings = dataset.place?.Users?.some(({ Replicas = 1 }) => Replicas > 1);
  const isAlone = datasets.length === 1 && !dataset.isGlobal && !hadSiblings;
  return snapshots.find((snapshot) => isSnapshotOf(snapshot, dataset, { isAlone }));
}

/**
 * The dataset's own snapshot. If the name has no other dataset, any snapshot but a sibling's will
 * do. Undefined if none fits.
 */
export function defaultSnapshot(
  backedUp: BackedUpName,
  dataset: Dataset,
  datasets: readonly Dataset[],
): Snapshot | undefined {
  const ofDataset = ownSnapshot(backedUp, dataset, datasets);
  if (ofDataset) return ofDataset;
  if (datasets.length !== 1) return undefined;
  return backedUp.snapshots.find(({ Slots = [] }) => kinship(Slots, dataset.slots) !== "sibling");
}

/**
 * The snapshots whose owner is unknown: they name no slots, and were taken on a node that matches
 * no dataset. Returns the best one of each such node, so that each lost replica can still get the
 * data of a different node.
 */
export function unclaimedSnapshots(
  { snapshots }: BackedUpName,
  datasets: readonly Dataset[],
  claimed: readonly (Snapshot | undefined)[],
): Snapshot[] {
  const isBestOfItsNode = ({ Node }: Snapshot, index: number): boolean =>
    snapshots.findIndex((other) => other.Node === Node) === index;
  const hasKnownOwner = ({ Slots, Node }: Snapshot): boolean =>
    Boolean(Slots) ||
    datasets.some(({ host }) => host === Node) ||
    claimed.some((other) => other?.Node === Node);
  return snapshots.filter(isBestOfItsNode).filter((snapshot) => !hasKnownOwner(snapshot));
}
