import type { Node } from "../../model/nodes/node.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import type { Task } from "../../model/tasks/task.ts";
import { isOnNode } from "../../model/tasks/task_transitions.ts";
import type { View } from "../../model/view.ts";

/** The tasks of one slot of a service, newest first. */
export interface Slot {
  /** Slot number, or node id for global services. */
  readonly key: string;
  readonly tasks: readonly Task[];
  /** Tasks from a job's earlier iterations. They only matter until they have stopped. */
  readonly older?: readonly Task[];
}

/**
 * Returns all of the slot's tasks that may still be on a node, including tasks from a job's earlier
 * iterations.
 */
export function occupantsOf({ tasks, older }: Omit<Slot, "key">): readonly Task[] {
  return older ? [...tasks, ...older] : tasks;
}

/** Whether the task is meant to run (or, for jobs, to complete). */
export function isWanted(task: Task): boolean {
  return compareStates(task.DesiredState, "complete") <= 0;
}

/** Whether the task is wanted and has not ended. */
export function isLive(task: Task): boolean {
  return isWanted(task) && !isTerminal(task.Status.State);
}

/** Whether the task is no longer wanted but may still be running on its node. */
export function isStopping(view: View, task: Task): boolean {
  return !isWanted(task) && isOnNode(task.Status.State) &&
    !isGone(view.get("node", task.NodeID ?? ""));
}

export function slotKey(task: Task): string {
  return String(task.Slot ?? 0);
}

export function nodeKey(task: Task): string {
  return task.NodeID ?? "";
}

/** Groups tasks by slot, sorted by key; within a slot, newest first. */
export function slotsOf(tasks: Iterable<Task>, keyOf: (task: Task) => string): Slot[] {
  const byKey = new Map<string, Task[]>();
  for (const task of tasks) {
    const key = keyOf(task);
    const held = byKey.get(key);
    if (held) held.push(task);
    else byKey.set(key, [task]);
  }
  const slots = [...byKey].map(([key, held]) => ({
    key,
    tasks: held.length === 1 ? held : held.sort(newestFirst),
  }));
  // Tasks usually come from the store already sorted by key. Checking the order takes one pass over
  // up to 50,000 keys and avoids the sort.
  const inOrder = slots.every(({ key }, i) => i === 0 || compareKeys(slots[i - 1]!.key, key) <= 0);
  return inOrder ? slots : slots.sort((a, b) => compareKeys(a.key, b.key));
}

/** Compares timestamps as strings, which works because they all have the same format. */
export function newestFirst(a: Task, b: Task): number {
  if (a.CreatedAt !== b.CreatedAt) return a.CreatedAt < b.CreatedAt ? 1 : -1;
  return b.Version.Index - a.Version.Index || (a.ID < b.ID ? 1 : -1);
}

function compareKeys(a: string, b: string): number {
  const [x, y] = [Number(a), Number(b)];
  return Number.isNaN(x) || Number.isNaN(y) ? (a < b ? -1 : 1) : x - y;
}

/**
 * Whether the node is down or removed. The managers do not expect such a node to run or stop tasks.
 */
export function isGone(node: Node | undefined): boolean {
  return !node || node.Status.State === "down";
}

/**
 * True if the node is down, removed or set to `drain`, so that its tasks must eventually move to
 * other nodes.
 */
export function isVacated(node: Node | undefined): boolean {
  return isGone(node) || node?.Spec.Availability === "drain";
}
