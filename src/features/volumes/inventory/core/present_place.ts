/** Updates a place when its node has the data and tasks may use it. */
import { timeMs } from "@/src/model/meta.ts";
import { isFolder } from "@/src/model/data/task_data.ts";
import type { NodeData, Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import { withNewStart } from "./start_without_data.ts";
import { withOtherData } from "./volume_records.ts";
import { type Comparison, isReplacement, type Observation } from "./observation.ts";
import { withoutGoneMarks } from "./missing_place.ts";

/** How long users are told that a volume was made anew. */
const ANEW_NOTICE_MS = 7 * 24 * 60 * 60_000;

/** Records data that tasks may use. If it has replaced other data, its tasks go on with it. */
export function withPresentData(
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
