/**
 * Decides what a node's report means for one volume or folder: its data is present, missing, or
 * replaced by other files.
 */
import { isFolder } from "@/src/model/data/task_data.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import { withoutPlace } from "@/src/core/control/volume_places.ts";
import { type Use, useOf } from "./data_use.ts";
import { isIdle, markedGone, mustTasksWait, withMissingData } from "./missing_place.ts";
import {
  compareWithPlace,
  type Comparison,
  countsAsMissing,
  isUnverifiedReplacement,
  type Observation,
} from "./observation.ts";
import { withPresentData } from "./present_place.ts";

/** Adds, updates or drops the volume's place on the reporting node. */
export function withObservedPlace(volume: Volume, observation: Observation): Volume {
  const { view, nodeId, data } = observation;
  if (!data) return withMissingData(volume, observation);
  if (data.isShared) return withSharedData(volume, observation);
  const comparison = compareWithPlace(volume, data, observation);
  const { place } = comparison;
  if (countsAsMissing(comparison)) return withMissingData(volume, observation);
  if (place && isUnverifiedReplacement(comparison) && mustTasksWait(view, volume, place)) {
    // `Other` adds that the node has other files in the place of the missing data.
    return withPlace(volume, { ...markedGone(volume, place, observation), Other: true });
  }
  const use = useOf(volume, observation);
  // Empty data gets its first record only from a task that may fill it, or as a linked folder.
  if (!place && data.isEmpty && !observation.isInUse && use !== "link") return volume;
  if (isNeedless(volume, comparison, use, observation)) return withoutPlace(volume, nodeId);
  return withPresentData(volume, comparison, observation);
}

/** Shared data, as on a network file system, is not the node's own. Its place says only that. */
function withSharedData(volume: Volume, observation: Observation): Volume {
  if (useOf(volume, observation) === "none") return withoutPlace(volume, observation.nodeId);
  const { nodeId: NodeID, data } = observation;
  return withPlace(volume, { NodeID, Shared: true, ...(data?.isSpecial && { IsSpecial: true }) });
}

/** Whether present data needs no record: an unused folder, or idle data that has lost no files. */
function isNeedless(
  volume: Volume,
  { data, place }: Comparison,
  use: Use,
  observation: Observation,
): boolean {
  if (use === "link") return false;
  if (use === "none" && isUnusedFolder(volume, place)) return true;
  const lacksNothing = data.isEmpty && (!place?.Filled || hasMovedAway(volume, place));
  return lacksNothing && isIdle(volume, observation);
}

/** A report that comes between the end of a move and the setting aside still finds the files. */
const hasMovedAway = ({ LastMove }: Volume, { NodeID, Users = [] }: VolumePlace): boolean =>
  LastMove?.From === NodeID && LastMove.Problem === undefined && Users.length === 0;

const isUnusedFolder = (volume: Volume, place: VolumePlace | undefined): boolean =>
  isFolder(volume.ID) && !place?.Users?.length && !volume.CopyPlan && !volume.BackupPlan;
