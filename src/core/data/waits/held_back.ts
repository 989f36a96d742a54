/**
 * Recognizes the cases in which a node holds a task back for its data, and waiting on that node
 * cannot help.
 */
import { holdOf, slotName, type Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { placeOfSlot, placeOn } from "../location/places.ts";
import { neededNames } from "../location/task_data.ts";

/**
 * Whether a node holds a task back for data that the store also knows to be lost or outdated. The
 * task then ends. The next task waits in the scheduler, which can tell a person how to go on.
 */
export function isHeldInVain(view: View, task: Task): boolean {
  const isHeldBack = holdOf(task.Status) !== undefined;
  if (!isHeldBack) return false;
  return neededNames(view, task).some((name) => {
    const volume = view.get("volume", name);
    const local = placeOn(volume, task.NodeID!);
    // `Shared` data is on network storage, about which the store knows nothing.
    if (!local || local.Shared) return false;
    if (local.GoneAt) return true;
    // The local data is outdated if the task's replica has used another node's data since.
    const lastUsed = placeOfSlot(volume, slotName(task));
    return lastUsed !== undefined && lastUsed !== local && !lastUsed.Shared;
  });
}
