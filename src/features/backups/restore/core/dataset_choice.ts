/**
 * Finds out which dataset a person means who restores a volume or folder by name. A dataset is
 * "lost" if it has no place, if its node is not ready, or if that node has lost data of its tasks.
 */
import type { View } from "@/src/model/view.ts";
import { isSetAside, type Snapshot } from "../../records/model/snapshot.ts";
import { type Dataset, isLost } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { type BackedUpName, datasetOn, splitReplicas } from "./restore_datasets.ts";
import { isSnapshotOf } from "./snapshot_owners.ts";

/** The values of `--node` and `--snapshot`. */
export interface Choice {
  readonly nodeId?: string;
  readonly snapshot?: Snapshot;
}

/** The datasets that the person means. Empty if that is not clear. */
export function selectDatasets(
  backedUp: BackedUpName,
  datasets: readonly Dataset[],
  { nodeId, snapshot }: Choice,
): readonly Dataset[] {
  if (nodeId !== undefined) return [datasetForNode(backedUp, datasets, nodeId, snapshot)];
  if (snapshot) return datasetsForSnapshot(backedUp.view, datasets, snapshot);
  return mostInNeed(backedUp.view, datasets).flatMap((dataset) => splitReplicas(backedUp, dataset));
}

/** The datasets that a person probably wants to restore. Empty if none of several stands out. */
function mostInNeed(view: View, datasets: readonly Dataset[]): readonly Dataset[] {
  const lost = datasets.filter((dataset) => isLost(view, dataset));
  if (lost.length > 0) return lost;
  const substitutes = datasets.filter(isSubstitute);
  if (substitutes.length > 0) return substitutes;
  return datasets.length > 1 ? [] : datasets;
}

/**
 * Whether tasks went on with this dataset although their real data was on another node (`NewerOn`)
 * or gone (`AnewAt`).
 */
const isSubstitute = ({ place }: Dataset): boolean => Boolean(place?.NewerOn ?? place?.AnewAt);

/**
 * The dataset of which the snapshot is an older state, or else the one that most needs a restore.
 * The list has one entry, or none if the choice is not clear.
 */
function datasetsForSnapshot(
  view: View,
  datasets: readonly Dataset[],
  snapshot: Snapshot,
): readonly Dataset[] {
  const owner = ownerOf(snapshot, datasets);
  if (owner) return [owner];
  const inNeed = mostInNeed(view, datasets);
  return inNeed.length === 1 ? inNeed : [];
}

/** The dataset that is on the node, or else the one that fits it best. */
function datasetForNode(
  backedUp: BackedUpName,
  datasets: readonly Dataset[],
  nodeId: string,
  snapshot: Snapshot | undefined,
): Dataset {
  const onNode = datasets.find(({ place }) => place?.NodeID === nodeId);
  if (onNode) return onNode;
  // A global service's data belongs to its node, so only replicas' data can come to this node.
  const movable = datasets.filter(({ isGlobal }) => !isGlobal);
  return datasetToBring(backedUp, movable, nodeId, snapshot) ?? datasetOn(backedUp, nodeId);
}

/** The dataset that the restore brings to a node that has none. Undefined if none stands out. */
function datasetToBring(
  backedUp: BackedUpName,
  movable: readonly Dataset[],
  nodeId: string,
  snapshot: Snapshot | undefined,
): Dataset | undefined {
  const owner = snapshot && ownerOf(snapshot, movable);
  if (owner) return owner;

  const lost = movable.filter((dataset) => isLost(backedUp.view, dataset));
  // A machine that has joined again is a new node with the old name.
  const lostUnderNodesName = lost.find(({ host }) => host === nameOfNode(backedUp.view, nodeId));
  if (lostUnderNodesName) return lostUnderNodesName;

  // A move sets the old files aside on its source node. Restored there, they replace the dataset
  // that has moved away.
  const restoresOldFiles = snapshot !== undefined && isSetAside(snapshot);
  const movedAway = restoresOldFiles ? lastMovedFrom(backedUp, movable, nodeId) : undefined;
  if (movedAway) return movedAway;

  if (lost.length > 0) return lost[0];
  return movable.length === 1 ? movable[0] : undefined;
}

/** The dataset that the volume's last move took away from the node, if there is one. */
function lastMovedFrom(
  { view, name }: BackedUpName,
  datasets: readonly Dataset[],
  nodeId: string,
): Dataset | undefined {
  const lastMove = view.get("volume", name)?.LastMove;
  if (lastMove?.From !== nodeId) return undefined;
  return datasets.find(({ place }) => place?.NodeID === lastMove.To);
}

/** The dataset of which the snapshot is an older state, by its slots or its node's name. */
const ownerOf = (snapshot: Snapshot, datasets: readonly Dataset[]): Dataset | undefined =>
  datasets.find((dataset) => isSnapshotOf(snapshot, dataset, { isAlone: false }));
