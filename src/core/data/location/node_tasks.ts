/** Lists the tasks and slots that use a node's data now, or will use it when they start. */
import { slotName, type Task } from "../../../model/tasks/task.ts";
import { dataNames } from "../../../model/data/task_data.ts";
import { isTerminal } from "../../../model/tasks/task_state.ts";
import { firstSlot, groupOf } from "../../../model/services/sharing_group.ts";
import type { View } from "../../../model/view.ts";
import { slotsWithDataOn } from "./places.ts";
import { dataOf, nextTaskOf } from "./task_data.ts";
import { reservedMove } from "../jobs/reservation.ts";
import type { Volume } from "../../../model/data/volume.ts";

/**
 * The node's tasks that have not ended. For a slot that has its data on the node but no such task,
 * the list has the task that the slot would get next.
 */
export function tasksOn(view: View, nodeId: string): Task[] {
  const tasks = [...view.tasksOfNode(nodeId)].filter(({ Status }) => !isTerminal(Status.State));
  const slots = new Set(tasks.map(slotName));
  const others = [...dataBySlot(view, nodeId).keys()].filter((slot) => !slots.has(slot)).sort();
  return [...tasks, ...others.flatMap((slot) => nextTaskOf(view, slot) ?? [])];
}

/** Maps each slot whose newest data is on the node to the names of that data. */
export function dataBySlot(view: View, nodeId: string): Map<string, string[]> {
  const names = new Map<string, string[]>();
  for (const volume of view.all("volume")) {
    for (const slot of slotsWithDataOn(volume, nodeId)) {
      names.set(slot, [...names.get(slot) ?? [], volume.ID]);
    }
  }
  return names;
}

/** The next task of each service that shares namespaces or volumes with the task. */
export function matesTasks(view: View, task: Task): Task[] {
  return groupOf(view, task).filter(({ ID }) => ID !== task.ServiceID)
    .flatMap((mate) => nextTaskOf(view, `${mate.Spec.Name}.${firstSlot(view, mate) ?? 1}`) ?? []);
}

/**
 * The tasks that use some of this data on a node, or will use it when they start, and the tasks
 * that must run beside them.
 */
export function usersOn(view: View, names: readonly string[], nodeId: string): Task[] {
  return tasksOn(view, nodeId).filter((task) =>
    dataNames(task).some((name) => names.includes(name))
  ).flatMap((task) => [task, ...matesTasks(view, task)]);
}

/** A node's tasks that have not ended, and those whose data is being moved to it. */
export function ownAndComingTasks(view: View, nodeId: string): Task[] {
  const coming = [...view.all("volume")].flatMap((volume) => {
    const move = reservedMove(volume);
    if (move?.To !== nodeId) return [];
    return [...view.tasksOfNode(move.NodeID)].filter((task) => dataNames(task).includes(volume.ID));
  });
  return [...view.tasksOfNode(nodeId), ...coming].filter(({ Status }) => !isTerminal(Status.State));
}

/** The slots whose next task needs the data that a node has of a volume. */
export function slotsInNeed(view: View, volume: Volume, nodeId: string): string[] {
  return slotsWithDataOn(volume, nodeId).filter((slot) => {
    const task = nextTaskOf(view, slot);
    return task !== undefined && dataOf(view, task).some(({ name }) => name === volume.ID);
  });
}
