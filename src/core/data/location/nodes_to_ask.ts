/**
 * Decides which nodes the leader asks for their data before a task gets a node, because their
 * regular reports can be outdated. Before a slot's first start it asks all nodes, because any of
 * them may have the volume from `docker compose up`.
 */
import { isAwaited, type Node } from "../../../model/nodes/node.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { placeOfSlot } from "./places.ts";
import { dataOf } from "./task_data.ts";
import { differingManager, mayCall } from "../../../model/upgrade/gate.ts";

/** In a larger cluster, new data is placed by the nodes' regular reports, without asking all. */
const MAX_NODES_ASKED = 100;

/**
 * The nodes that the leader must ask for their data before the task gets a node. A node that has
 * changed since the last question is asked again, because it may have been away.
 */
export function nodesToAsk(view: View, task: Task): string[] {
  return nodesThatMatter(view, task).filter((node) => isUnasked(task, node)).map(({ ID }) => ID)
    .sort();
}

/**
 * Whether the task waits for a node that has yet to answer or to reconnect. The wait is short,
 * because it also ends when the node is declared down.
 */
export function awaitsNodeReports(view: View, task: Task): boolean {
  // The leader asks no node while the managers differ.
  if (differingManager(view)) return false;
  return nodesThatMatter(view, task).some((node) => isAwaited(node) || isUnasked(task, node));
}

/** Whether the leader can ask the node for its data. */
export const reportsData = (node: Node | undefined): boolean =>
  node?.Description?.Volumes !== undefined && mayCall(node, "data");

/**
 * The nodes whose answer can change where a pending task starts: those with its data, or all nodes
 * if its replica has not used some of the data yet.
 */
function nodesThatMatter(view: View, task: Task): Node[] {
  // A global service's task has a fixed node.
  const isGlobal = task.Slot === undefined;
  if (isGlobal) return [];
  // Data "counts" if it binds the task to a node.
  const locations = dataOf(view, task).filter(({ counts }) => counts)
    .map(({ name }) => locate(view, task, name));
  const asksAll = locations.includes("anywhere") && view.count("node") <= MAX_NODES_ASKED;
  const nodes = asksAll ? view.all("node") : new Set(locations.filter((at) => at !== "anywhere"));
  return [...nodes].filter(reportsData);
}

/**
 * The node on which the task's replica used the volume or folder last. The data can be `anywhere`
 * if the replica has never used it, if it is on network storage, or if its node was removed.
 */
function locate(view: View, task: Task, name: string): Node | "anywhere" {
  const lastUsed = placeOfSlot(view.get("volume", name), slotName(task));
  if (!lastUsed || lastUsed.Shared) return "anywhere";
  return view.get("node", lastUsed.NodeID) ?? "anywhere";
}

/** Whether the node is ready, and has changed since the leader last asked for this task. */
function isUnasked(task: Task, node: Node): boolean {
  if (node.Status.State !== "ready") return false;
  // Both are indexes of the store, which rise with each change.
  const askedAtIndex = task.DataLook;
  return askedAtIndex === undefined || node.Version.Index > askedAtIndex;
}
