/** Compares what a node reports of one volume or folder with its place. */
import { generationOf } from "@/src/model/data/data_records.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import type { NodeData, Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { placeOn, slotsWithDataOn } from "@/src/core/data/location/places.ts";

/** One node's answer about one volume or folder. */
export interface Observation {
  readonly view: View;
  readonly nowMs: number;
  readonly nodeId: string;
  /** Undefined if the node does not have the data. */
  readonly data: NodeData | undefined;
  /** False if the report only names the volumes that are in use or not empty. */
  readonly isExact: boolean;
  /** The node's tasks that mount the data. */
  readonly tasks: readonly Task[];
  /** Whether one of these tasks may write to the data after the node has answered. */
  readonly isInUse: boolean;
}

/** The data that the node has reported, compared with its stored place. */
export interface Comparison {
  readonly data: NodeData;
  readonly place: VolumePlace | undefined;
  /** What the node's own check has found wrong with the data. */
  readonly flaw: NodeData["flaw"];
  /** The node's own check has passed the data. */
  readonly isSound: boolean;
  /** Another folder has taken the place of the recorded one. */
  readonly isOther: boolean;
}

export function compareWithPlace(
  volume: Volume,
  data: NodeData,
  observation: Observation,
): Comparison {
  const place = placeOn(volume, observation.nodeId);
  const flaw = flawOf(volume, observation);
  // `Awaited` lists data that must still be restored after the loss of all machines.
  // The node's check counts only if it was of the present generation of the data.
  const isSound = data.soundIn === generationOn(volume, observation.nodeId) && !volume.Awaited;
  const hasOtherBirth = !!place?.Birth && !!data.birth && place.Birth !== data.birth;
  return { data, place, flaw, isSound, isOther: flaw?.kind === "other" || hasOtherBirth };
}

/**
 * Data is missing if the node's own check says so. An empty folder also counts as missing data if
 * it is new, or if the data was missing before, unless that check has accepted the folder.
 */
export function countsAsMissing({ data, place, flaw, isSound, isOther }: Comparison): boolean {
  if (flaw?.kind === "missing") return true;
  if (isSound || !data.isEmpty) return false;
  return isOther || !!place?.GoneAt;
}

/** Whether another folder has replaced data that had files, or that the node's check refuses. */
export const isReplacement = ({ place, flaw, isOther }: Comparison): boolean =>
  isOther && !!(place?.Filled || flaw);

/**
 * Whether other files have replaced the data, and the node's check has not accepted them. They can
 * then be the files beneath a mount point, which show while its disk is not mounted.
 */
export const isUnverifiedReplacement = (comparison: Comparison): boolean =>
  isReplacement(comparison) && !comparison.isSound;

/** The flaw that the node has reported, unless a move or restore has replaced the data since. */
export function flawOf(volume: Volume, { nodeId, data }: Observation): NodeData["flaw"] {
  return data?.flaw?.generation === generationOn(volume, nodeId) ? data.flaw : undefined;
}

/** The generation of a node's data is the time at which its replicas (slots) got it. */
function generationOn(volume: Volume, nodeId: string): string {
  const slots = slotsWithDataOn(volume, nodeId);
  const users = placeOn(volume, nodeId)?.Users?.filter(({ Slot }) => slots.includes(Slot)) ?? [];
  return generationOf(users);
}
