/**
 * An outage says nothing about a new version. So a deployment whose failure would bring the old one
 * back does not time out during an outage, or right after it.
 */
import { type Task, waitOf } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import type { Deployment } from "../records/model/stack.ts";

/** After an outage, the nodes and the app have at least this long to come back. */
export const RETURN_MS = 2 * 60_000;
/** Outages add at most this much to a timeout. */
export const MAX_OUTAGE_MS = 24 * 3_600_000;

/** Whether a task of the deployment waits for a node that the leader does not hear. */
export function awaitsLostNode(view: View, { Services }: Deployment): boolean {
  return Services.some(({ ID }) => [...view.tasksOfService(ID)].some((task) => isOut(view, task)));
}

function isOut(view: View, task: Task): boolean {
  if (task.DesiredState !== "running") return false;
  if (waitOf(task)?.Kind === "data-node-down") return true;
  const node = view.get("node", task.NodeID ?? "");
  return node !== undefined && node.Status.State !== "ready";
}
