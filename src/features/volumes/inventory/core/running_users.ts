/**
 * After a node's report, records the slots of its running tasks as users of their data. The
 * scheduler has done so already, except for global services and for tasks that ran before the
 * data had a record.
 */
import { slotName, type Task } from "@/src/model/tasks/task.ts";
import { isFolder, writtenSources } from "@/src/model/data/task_data.ts";
import { isOnNode } from "@/src/model/tasks/task_transitions.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { placeOfSlot, placeOn } from "@/src/core/data/location/places.ts";
import { dataOf } from "@/src/core/data/location/task_data.ts";
import { withPlace, withUse } from "@/src/core/data/location/uses.ts";
import type { Observation } from "./observation.ts";

/** `observation` is the node's answer about this volume, with the node's tasks that mount it. */
export function withRunningUsers(before: Volume, observation: Observation): Volume {
  const { view, nowMs, nodeId, tasks } = observation;
  let volume = before;
  for (const task of tasks.toSorted((a, b) => a.ID < b.ID ? -1 : 1)) {
    const data = dataOf(view, task).find(({ name }) => name === volume.ID);
    if (!data || !countsAsUser(task, volume, nodeId)) continue;
    const place = placeOfSlot(volume, slotName(task));
    if (place && place.NodeID !== nodeId && isSuperseded(view, task, volume)) continue;
    // This makes the node's data the place of the task's slot.
    volume = withUse(view, volume, { task, data, nowMs });
    volume = withStartTime(volume, nodeId, task);
  }
  return volume;
}

function countsAsUser(task: Task, volume: Volume, nodeId: string): boolean {
  if (task.Status.State !== "running" || !placeOn(volume, nodeId)) return false;
  return !isFolder(volume.ID) || keepsFolder(task, volume.ID);
}

/**
 * Whether a folder that the task mounts can be its data. Each task of a global service has its own
 * in the folders to which it writes. A global job ends before its node reports them.
 */
export function keepsFolder(task: Task, folder: string): boolean {
  if (task.Slot !== undefined) return true;
  return task.JobIteration === undefined && writtenSources(task.Spec).includes(folder);
}

/** Raises `UsedAt` of the node's data to the time at which the task started. */
function withStartTime(volume: Volume, nodeId: string, { RunningAt }: Task): Volume {
  const place = placeOn(volume, nodeId)!;
  const isLater = RunningAt !== undefined && RunningAt > (place.UsedAt ?? "");
  return isLater && !place.Shared ? withPlace(volume, { ...place, UsedAt: RunningAt }) : volume;
}

/** Whether the task's slot continues, or will continue, with other data. */
function isSuperseded(view: View, task: Task, volume: Volume): boolean {
  if (!isWanted(task)) return true;
  const slot = slotName(task);
  const newestUse = placeOfSlot(volume, slot)?.Users?.find(({ Slot }) => Slot === slot);
  const hasGotDataSince = (newestUse?.At ?? "") > task.CreatedAt;
  if (hasGotDataSince) return true;
  // Otherwise the task is superseded if another task of its slot is on a node already.
  return [...view.tasksOfService(task.ServiceID ?? "")].some((other) =>
    other.ID !== task.ID && other.Slot === task.Slot && isWanted(other) &&
    isOnNode(other.Status.State)
  );
}

const isWanted = (task: Task): boolean => !["shutdown", "remove"].includes(task.DesiredState);
