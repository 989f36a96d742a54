/**
 * Recognises a machine that has joined the cluster again with a new node id, by the birth of its
 * data. Its places then pass from the former node to the new one.
 */
import { timeText } from "@/src/model/meta.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import type { View } from "@/src/model/view.ts";
import type { NodeData, Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import { reunited } from "@/src/core/control/volume_places.ts";
import type { Observation } from "./observation.ts";

/** The ids of the nodes that this machine was before: they had its name, and some of its data. */
export function formerNodeIds(
  view: View,
  nodeId: string,
  reported: ReadonlyMap<string, NodeData>,
): string[] {
  const node = view.get("node", nodeId)!;
  const namesOfMachine = [nodeName(node), node.Description?.Hostname];
  const wasThisMachine = (place: VolumePlace): boolean =>
    hasNodeLeft(view, place) && namesOfMachine.includes(hostOf(view, place));
  const places = [...reported.values()]
    .flatMap((data) => placesWithSameBirth(view, data))
    .filter(wasThisMachine);
  return [...new Set(places.map(({ NodeID }) => NodeID))];
}

function placesWithSameBirth(view: View, { name, birth }: NodeData): VolumePlace[] {
  if (birth === undefined) return [];
  const places = view.get("volume", name)?.Places ?? [];
  return places.filter((place) => place.Birth === birth);
}

/**
 * Gives the reporting node the place that its machine had as a former node. Data that the machine
 * has lost meanwhile becomes the new node's missing data, and so stays with the rest.
 */
export function withRejoinedPlace(
  volume: Volume,
  formerIds: readonly string[],
  observation: Observation,
): Volume {
  const { nodeId, data, nowMs } = observation;
  const former = formerPlace(volume, formerIds, observation);
  if (!former || former.NodeID === nodeId) return volume;
  // This hands the place over to the new node id. `GoneAt` then marks data as missing.
  const rejoined = reunited(volume, former.NodeID, nodeId);
  if (!mayBeEmptiedDatabase(former, data)) return rejoined;
  return withPlace(rejoined, { ...placeOn(rejoined, nodeId)!, GoneAt: timeText(nowMs) });
}

/** The place that the reporting machine had under its former node id, if it had one. */
function formerPlace(
  volume: Volume,
  formerIds: readonly string[],
  observation: Observation,
): VolumePlace | undefined {
  const placeOfSameData = volume.Places.find((place) => hasReappeared(place, observation));
  if (placeOfSameData) return placeOfSameData;
  const hasPlaceAlready = !!placeOn(volume, observation.nodeId);
  if (hasPlaceAlready) return undefined;
  // This data may be lost, but the machine's other data has revealed its former ids.
  return volume.Places.find(({ NodeID }) => formerIds.includes(NodeID));
}

/** Whether the reported data is the data of this place, whose node has left. */
function hasReappeared(place: VolumePlace, { view, nodeId, data }: Observation): boolean {
  if (!data || data.isEmpty || !hasNodeLeft(view, place)) return false;
  if (place.Birth && data.birth) return place.Birth === data.birth;
  // Without births, only the name of the removed node can tell.
  return place.NodeName === nodeName(view.get("node", nodeId)!);
}

/**
 * Whether data that had files, and may have been a database, is empty now. The new node has not
 * checked the data yet, so the leader must notice this loss itself.
 */
function mayBeEmptiedDatabase(former: VolumePlace, data: NodeData | undefined): boolean {
  const hadFilesUntilNow = former.Filled && !former.GoneAt;
  if (!hadFilesUntilNow || !data?.isEmpty) return false;
  // An older record has no traits, and so does not say whether the data was a database.
  return !former.Traits || !!former.Traits.IsDatabase;
}

/** Whether the place's node has gone from the cluster, so that its machine can be a new node. */
function hasNodeLeft(view: View, place: VolumePlace): boolean {
  const node = view.get("node", place.NodeID);
  // `HostnameReleased` marks a node that is still listed, but whose name a new node may take.
  return !node || (node.HostnameReleased === true && node.Status.State === "down");
}

function hostOf(view: View, place: VolumePlace): string {
  return place.NodeName ?? view.get("node", place.NodeID)?.Description?.Hostname ?? "";
}
