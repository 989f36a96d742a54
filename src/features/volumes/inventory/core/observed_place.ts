/**
 * Decides what a node's report means for one volume or folder: its data is present, missing, or
 * replaced by other files.
 */
import { innerMounts, isFolder } from "@/src/model/data/task_data.ts";
import type { NodeData, Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import { withoutPlace } from "@/src/core/control/volume_places.ts";
import {
  isIdle,
  markedGone,
  mustTasksWait,
  withMissingData,
  withoutGoneMarks,
} from "./missing_place.ts";
import {
  compareWithPlace,
  type Comparison,
  countsAsMissing,
  isReplacement,
  isUnverifiedReplacement,
  type Observation,
} from "./observation.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { taskOfSlot } from "@/src/core/data/location/task_data.ts";
import { timeMs } from "@/src/model/meta.ts";
import { withNewStart } from "./start_without_data.ts";
import { withOtherData } from "./volume_records.ts";

/** How long users are told that a volume was made anew. */
const ANEW_NOTICE_MS = 7 * 24 * 60 * 60_000;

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

/**
 * How services reach the data: they mount it by its name, or only through a link in another folder
 * that they mount, or not at all.
 */
type Use = "name" | "link" | "none";

function useOf(volume: Volume, observation: Observation): Use {
  if (observation.isInUse) return "name";
  if (servicesMounting(observation.view, volume.ID).length > 0) return "name";
  return isLinkedOut(volume, observation) ? "link" : "none";
}

/**
 * Whether a service mounts this folder below another of its folders, while a link or a network
 * mount puts the data elsewhere. Only then does such an inner folder have a record of its own.
 */
function isLinkedOut(volume: Volume, { view, data, nodeId }: Observation): boolean {
  const mayBeElsewhere = data?.path || data?.isShared;
  if (!mayBeElsewhere || !isFolder(volume.ID)) return false;
  return parentFolders(volume.ID).some((outer) => {
    const outerUsers = placeOn(view.get("volume", outer), nodeId)?.Users ?? [];
    // A removed service has no spec to ask. If it used the outer folder, a recorded link stays.
    const isUserRemoved = outerUsers.some(({ Slot }) => !taskOfSlot(view, Slot));
    if (isUserRemoved && placeOn(volume, nodeId)?.Path) return true;
    return servicesMounting(view, outer)
      .some(({ Spec }) => innerMounts(Spec.TaskTemplate).some(({ name }) => name === volume.ID));
  });
}

const parentFolders = (path: string): string[] =>
  [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index));

/** Records data that tasks may use. If it has replaced other data, its tasks go on with it. */
function withPresentData(
  volume: Volume,
  comparison: Comparison,
  observation: Observation,
): Volume {
  const { view, nodeId, nowMs } = observation;
  const { data, isSound } = comparison;
  const { Blank: _blank, ...filled } = volume;
  const before = observation.isExact && !data.isEmpty ? filled : volume;
  const updated = withPlace(before, presentPlace(comparison, observation));
  const hasOtherFiles = isReplacement(comparison) && !data.isEmpty && !data.traits?.IsOnRam;
  if (!hasOtherFiles) return updated;
  const replaced = withOtherData(updated, nodeId, nowMs);
  return isSound ? withNewStart(view, replaced, [nodeId]) : replaced;
}

/**
 * The place of data that exists. `Filled` says that it has had files, `Project` is the Compose
 * project that made the volume, and `AnewAt` is when other files replaced the data. `Traits` are
 * its real path and its disks.
 */
function presentPlace(
  { data, place, isSound, isOther }: Comparison,
  { nodeId, isExact, nowMs }: Observation,
): VolumePlace {
  const stored = withoutGoneMarks(place ?? { NodeID: nodeId });
  const { Shared: _shared, Project: _project, AnewAt, ...kept } = stored;
  const Project = isExact ? data.project : place?.Project;
  // The recorded traits show a missing disk, so an unchecked report of the same folder keeps them.
  const Traits = isSound || isOther ? data.traits : kept.Traits ?? data.traits;
  return {
    ...(isExact ? withPath(kept, data) : kept),
    ...(isExact && !data.isEmpty ? { Filled: true } : {}),
    ...(data.birth ? { Birth: data.birth } : {}),
    ...(Traits && { Traits }),
    ...(Project && { Project }),
    ...(AnewAt && nowMs - timeMs(AnewAt) < ANEW_NOTICE_MS ? { AnewAt } : {}),
  };
}

/** Records where a folder's link leads. */
function withPath(place: VolumePlace, { name, path }: NodeData): VolumePlace {
  const { Path: _path, ...rest } = place;
  return path && isFolder(name) ? { ...rest, Path: path } : rest;
}
