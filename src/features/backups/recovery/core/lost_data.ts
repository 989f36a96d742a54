/**
 * Decides which data is awaited when the cluster's state comes back after the loss of all machines.
 */
import { isLeft, slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { isLabelledAnywhere, nextTaskOf } from "@/src/core/data/location/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { type AwaitedData, isReplica } from "@/src/model/data/volume_backup.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import { isWanted, ownPlaces } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { isSnapshotOf } from "../../restore/core/snapshot_owners.ts";
import type { Blank } from "@/src/model/data/blank_data.ts";
import { blanksOfStack, isOnlyOfStack } from "../../records/core/blanks.ts";

/** The volume's data on one of the lost nodes. */
interface NodesData {
  readonly nodeName: string;
  /** The replicas whose current data this was. */
  readonly replicas: string[];
  /** The stored record of this data. */
  readonly record: VolumePlace;
}

/** The volume's lost data that has a backup, or without which a replica must not start. */
export function lostData(
  view: View,
  volume: Volume,
  snapshots: readonly Snapshot[],
): AwaitedData[] {
  // If the state was saved in the middle of an earlier recovery, it lists some lost data already.
  const listed = volume.Awaited ?? [];
  const unlisted = savedData(view, volume, snapshots).slice(listed.length);
  return [...listed, ...unlisted.filter(({ waits }) => waits).map(({ entry }) => entry)];
}

/** One node's data as the saved state knows it, and what a recovery can do about it. */
export interface SavedData {
  readonly entry: AwaitedData;
  readonly snapshot: Snapshot | undefined;
  /** Whether tasks must not start without it. */
  readonly waits: boolean;
}

/** The volume's data that still matters: first that which is awaited already, then the rest. */
export function savedData(view: View, volume: Volume, snapshots: readonly Snapshot[]): SavedData[] {
  const listed = volume.Awaited ?? [];
  const entries = [...listed, ...unlistedData(view, volume, listed).map(entryFor)];
  // If only one node had the volume, any snapshot of the volume is of that node's data.
  const isAlone = entries.length === 1;
  const isExcluded = blankAfterLoss(view, volume, snapshots) !== undefined;
  return entries.map((entry) => {
    const wanted = { name: volume.ID, slots: entry.Slots, host: entry.Node };
    const snapshot = snapshots.find((snapshot) => isSnapshotOf(snapshot, wanted, { isAlone }));
    if (snapshot) return { entry: { ...entry, BackupAt: snapshot.Time }, snapshot, waits: true };
    const waits = !isExcluded && entry.Slots.some((slot) => mustWait(view, slot, volume));
    return { entry, snapshot, waits };
  });
}

/** The blank of data that a person has left out of its app's backups, and that no backup has. */
export function blankAfterLoss(
  view: View,
  { ID }: Volume,
  snapshots: readonly Snapshot[],
): Blank | undefined {
  if (snapshots.length > 0) return undefined;
  const record = [...view.all("backup")].find(({ Exclude }) => Exclude?.includes(ID));
  if (!record || !isOnlyOfStack(view, record.ID, ID)) return undefined;
  return blanksOfStack(view, record.ID).find(({ Name }) => Name === ID);
}

/** The data on each node that still matters, except the data that is `listed` as lost already. */
function unlistedData(view: View, volume: Volume, listed: readonly AwaitedData[]): NodesData[] {
  // `ownPlaces` leaves out data on shared storage, and data that a person has given up.
  const current = ownPlaces(volume)
    // `isLeft` is true for outdated data: all its replicas have moved to other nodes.
    .filter((record) => !isLeft(volume, record.NodeID))
    .map((record) => ({
      nodeName: nameOfPlace(view, record),
      replicas: slotsWithDataOn(volume, record.NodeID),
      record,
    }))
    .filter(({ nodeName }) => !listed.some(({ Node }) => Node === nodeName));
  // Data that no replica has ever used matters only if the volume has no other data.
  const used = current.filter(({ record }) => record.Users?.length);
  return used.length > 0 || listed.length > 0 ? used : current;
}

/** `Birth` is the creation time of the data's folder, by which fleet recognizes the data. */
function entryFor({ nodeName, replicas, record: { Birth } }: NodesData): AwaitedData {
  return { Node: nodeName, Slots: replicas, ...(Birth && { Birth }) };
}

/** Whether the replica must not start without its data. */
function mustWait(view: View, replica: string, volume: Volume): boolean {
  const stillMountsIt = isWanted(view, replica, volume.ID);
  if (!stillMountsIt) return false;
  // A label of the service can let its replicas start on any node, with an empty volume.
  const mayStartEmpty = isReplica(replica) && isLabelledAnywhere(view, nextTaskOf(view, replica)!);
  return !mayStartEmpty;
}
