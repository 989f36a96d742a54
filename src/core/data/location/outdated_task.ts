/**
 * Recognizes a task whose data a move, a restore or a failover has put on another node. Such a task
 * must stop, or it would write to data that is no longer in use.
 */
import { slotName, type Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import type { Volume } from "../../../model/data/volume.ts";
import { placeOfSlot } from "./places.ts";
import { nextTaskOf, staysWithData } from "./task_data.ts";

/**
 * Whether the task's replica (slot) has got its newest data on another node since the task
 * was created. Data on network storage (`Shared`) ties no task to a node.
 */
export function isLeftBehind(view: View, task: Task, volume: Volume): boolean {
  const slot = slotName(task);
  const place = placeOfSlot(volume, slot);
  if (!place || place.Shared || task.NodeID === undefined || place.NodeID === task.NodeID) {
    return false;
  }
  // The service's present spec decides on the policy, because the task's own can be outdated.
  const next = nextTaskOf(view, slot);
  const gotDataAt = place.Users!.find(({ Slot }) => Slot === slot)!.At;
  // `NewerOn` marks a place at which the slot has merely started without its data.
  const isSubstitute = place.NewerOn !== undefined;
  return gotDataAt > task.CreatedAt && !isSubstitute && staysWithData(view, next ?? task);
}
