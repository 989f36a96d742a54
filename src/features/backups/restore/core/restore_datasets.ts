/** Lists the datasets that a restore of one volume or folder can replace. */
import { nodeName } from "@/src/model/nodes/node.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import type { View } from "@/src/model/view.ts";
import { isReplica, kinship } from "@/src/model/data/volume_backup.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import {
  type Dataset,
  datasetAt,
  datasetsOf,
  hasWantedSlot,
  newestFirst,
  ownPlaces,
  shareSlot,
} from "@/src/features/volumes/inventory/core/data_owners.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { isReady } from "@/src/core/data/location/reach.ts";

/** One volume or folder, with its snapshots. */
export interface BackedUpName {
  readonly view: View;
  readonly name: string;
  /** The preferred snapshot comes first. Never empty. */
  readonly snapshots: readonly Snapshot[];
}

/** The datasets of existing services, or else those of the service that used the name last. */
export function currentDatasets({ view, name }: BackedUpName): Dataset[] {
  const recorded = datasetsOf(view, name);
  const wanted = recorded.filter((dataset) => hasWantedSlot(view, dataset));
  if (wanted.length > 0) return wanted;
  const [lastUsed, ...older] = recorded;
  if (!lastUsed) return [];
  // Siblings are different replicas of one service.
  return [lastUsed, ...older.filter(({ slots }) => kinship(slots, lastUsed.slots) === "sibling")];
}

/**
 * Separates replicas that share their data now, if each has a snapshot of its own. That happens
 * when a new cluster had only one node at their start. The first of them keeps the node.
 */
export function splitReplicas({ snapshots }: BackedUpName, dataset: Dataset): Dataset[] {
  // Slots are grouped by the preferred snapshot that names them. Slots without one stay.
  const slotsBySnapshot = Map.groupBy(
    dataset.slots,
    (slot) => snapshots.find(({ Slots }) => Slots?.includes(slot)),
  );
  slotsBySnapshot.delete(undefined);
  const [firstSlots = [], ...otherGroups] = slotsBySnapshot.values();
  const leaving = otherGroups.filter((slots) => kinship(slots, firstSlots) === "sibling");
  if (leaving.length === 0) return [dataset];
  const staying = dataset.slots.filter((slot) => !leaving.flat().includes(slot));
  return [
    { ...dataset, slots: staying, isSplit: true },
    // These have no `place`, so the plan finds other nodes for them.
    ...leaving.map((slots) => ({ name: dataset.name, slots, isSplit: true })),
  ];
}

/**
 * Adds the datasets that have snapshots, but no record in the store. Never returns an empty list.
 */
export function withUnrecorded(backedUp: BackedUpName, recorded: readonly Dataset[]): Dataset[] {
  const services = servicesMounting(backedUp.view, backedUp.name);
  const areAllGlobal = services.length > 0 && services.every(({ Spec }) => Spec.Mode?.Global);
  const hasRecords = recorded.length > 0;
  const found = [...recorded];
  for (const { Slots: slots = [], Node: host } of backedUp.snapshots) {
    // If the snapshot names no slots, the services that mount the name now decide.
    const isOfGlobalService = slots.length > 0 ? !slots.some(isReplica) : areAllGlobal;
    if (isOfGlobalService && host !== undefined) {
      if (lacksGlobalDataset(found, host)) found.push(globalDataset(backedUp, host));
      continue;
    }
    const dataset = replicaDataset(backedUp.name, slots, host);
    if (found.length === 0) found.push(overUnusedData(backedUp.view, dataset));
    else if (isFurtherDataset(backedUp.view, dataset, found, { hasRecords })) found.push(dataset);
  }
  return found;
}

/** False if the node named `host` has a dataset already, or if replicas use the name now. */
const lacksGlobalDataset = (found: readonly Dataset[], host: string): boolean =>
  found.every((dataset) => dataset.isGlobal && dataset.host !== host);

/** The dataset of a global service on the node named `host`. */
function globalDataset(backedUp: BackedUpName, host: string): Dataset {
  const { view, name } = backedUp;
  const node = [...view.all("node")].find((node) =>
    nodeName(node) === host && isReady(view, node.ID)
  );
  const dataset = node ? datasetOn(backedUp, node.ID) : { name, slots: [] };
  return { ...dataset, host, isGlobal: true };
}

/** The dataset of the replicas among a snapshot's slots. `host` is the snapshot's node. */
function replicaDataset(name: string, saved: readonly string[], host: string | undefined): Dataset {
  const slots = saved.filter(isReplica);
  return host ? { name, slots, host } : { name, slots };
}

/** If a ready node has unused data of the dataset's name, makes the restore replace that data. */
function overUnusedData(view: View, dataset: Dataset): Dataset {
  // `ownPlaces` leaves out shared storage, and data that a person has given up.
  const unused = newestFirst(ownPlaces(view.get("volume", dataset.name)))
    .find(({ NodeID }) => isReady(view, NodeID));
  return unused ? { ...dataset, place: unused } : dataset;
}

/** Whether a snapshot's dataset must be restored beside those `found`, which are at least one. */
function isFurtherDataset(
  view: View,
  dataset: Dataset,
  found: readonly Dataset[],
  { hasRecords }: { readonly hasRecords: boolean },
): boolean {
  const isKnown = found.some((other) => shareSlot(other.slots, dataset.slots));
  if (isKnown) return false;
  // An existing service needs the data.
  if (hasWantedSlot(view, dataset)) return true;
  if (hasRecords) return false;
  // With nothing but snapshots to go by, all replicas of the first dataset's service come back.
  return kinship(dataset.slots, found[0]!.slots) === "sibling";
}

/** The dataset on this node. If the store has no record of it, its place names only the node. */
export function datasetOn({ view, name }: BackedUpName, nodeId: string): Dataset {
  const place = placeOn(view.get("volume", name), nodeId) ?? { NodeID: nodeId };
  return datasetAt(view, name, place);
}
