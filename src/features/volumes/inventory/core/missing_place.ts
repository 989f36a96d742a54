/**
 * Decides what becomes of a place whose node lacks the data. It stays, marked with `GoneAt`, as
 * long as tasks must wait for it, because without it they would start empty.
 */
import { timeMs, timeText } from "@/src/model/meta.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import {
  hasCopyOf,
  placeOfSlot,
  placeOn,
  slotsWithDataOn,
} from "@/src/core/data/location/places.ts";
import { neededNames, taskOfSlot } from "@/src/core/data/location/task_data.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import { withoutPlace } from "@/src/core/control/volume_places.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { flawOf, type Observation } from "./observation.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";

/** Handles data that the node does not have, or has only as a new, empty folder. */
export function withMissingData(volume: Volume, observation: Observation): Volume {
  const { view, nodeId, isExact, isInUse } = observation;
  const place = placeOn(volume, nodeId);
  if (!place) return volume;
  const wasThere = hasExisted(volume, place, observation);
  if ((wasThere || place.GoneAt) && mustTasksWait(view, volume, place)) {
    return withPlace(volume, markedGone(volume, place, observation));
  }
  if (wasThere || place.Shared) return withoutPlace(volume, nodeId);
  // The scheduler records a task's data before the node creates it.
  const mayStillBeCreated = isInUse || (isExact && !isIdle(volume, observation));
  return mayStillBeCreated ? volume : withoutPlace(volume, nodeId);
}

/** Whether the node ever had the data. A place is recorded before the node creates the data. */
function hasExisted(volume: Volume, place: VolumePlace, observation: Observation): boolean {
  return place.Filled || place.Birth !== undefined || hasCopyOf(volume, place.NodeID) ||
    flawOf(volume, observation) !== undefined;
}

/** Notes since when the data is missing, and the mount point (`Unmounted`) if its disk is gone. */
export function markedGone(
  volume: Volume,
  place: VolumePlace,
  observation: Observation,
): VolumePlace {
  const { nowMs } = observation;
  const { mount: Unmounted, hasDiskFailed } = flawOf(volume, observation) ?? {};
  return {
    ...withoutGoneMarks(place),
    GoneAt: place.GoneAt ?? timeText(nowMs),
    ...(Unmounted && { Unmounted }),
    ...(hasDiskFailed && { DiskFailed: true }),
  };
}

export function withoutGoneMarks(place: VolumePlace): VolumePlace {
  const { GoneAt: _goneAt, Other: _other, Unmounted: _unmounted, DiskFailed: _, ...rest } = place;
  return rest;
}

/** Whether tasks must wait for missing data: it has a standby copy, or a slot still needs it. */
export function mustTasksWait(view: View, volume: Volume, place: VolumePlace): boolean {
  if (hasCopyOf(volume, place.NodeID)) return true;
  return slotsWithDataOn(volume, place.NodeID).some((slot) => needsData(view, volume, place, slot));
}

/** Whether the slot, which used the place last, may not start without that data. */
function needsData(view: View, volume: Volume, place: VolumePlace, slot: string): boolean {
  const use = place.Users!.find(({ Slot }) => Slot === slot)!;
  // Under Compose's rules, the data belongs to the stack, even while the stack has no services.
  const outlastsService = use.Lasting ?? false;
  const nextTask = taskOfSlot(view, slot);
  const isStillMounted = nextTask !== undefined && dataNames(nextTask).includes(volume.ID);
  if (!isStillMounted) return outlastsService && clusterOf(view)?.Policy?.Volumes === "stay";

  // Under Swarm's rules, a service that was removed and created again has no claim to the old data.
  const serviceCreatedMs = timeMs(nextTask.CreatedAt);
  const isSameService = serviceCreatedMs <= timeMs(place.UsedAt ?? use.At);
  return (outlastsService || isSameService) && neededNames(view, nextTask).includes(volume.ID);
}

/**
 * Whether the record of empty data can be dropped. It must stay if a task may still fill the data,
 * or if one of its slots has files in another volume on this node.
 */
export function isIdle(volume: Volume, { view, nodeId, isInUse }: Observation): boolean {
  if (isInUse) return false;
  // A safe update has only stopped the tasks, and they must come back to its checkpoint.
  if (reservationOf(volume)?.Kind === "update") return false;
  const slots = slotsWithDataOn(volume, nodeId);
  // Without the record of a failover, its slots would go back to the data of the lost node.
  if (placeOn(volume, nodeId)?.FromCopy && slots.length > 0) return false;
  const hasFilesOfSameSlot = (other: Volume) =>
    other.ID !== volume.ID && placeOn(other, nodeId)?.Filled &&
    slots.some((slot) => placeOfSlot(other, slot)?.NodeID === nodeId);
  return ![...view.all("volume")].some(hasFilesOfSameSlot);
}
