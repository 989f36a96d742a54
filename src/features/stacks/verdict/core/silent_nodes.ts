/**
 * Finds the nodes that a deployment is waiting for, and since when they have reported no progress.
 * This "silence" tells a node that is stuck from a deployment that is only slow.
 */
import { NS_PER_MS } from "@/src/base/duration.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";
import type { Deployment } from "../../records/model/stack.ts";
import type { Silence } from "@/src/model/stored_job.ts";

const isPreparing = ({ Status }: Task): boolean =>
  ["assigned", "accepted", "preparing"].includes(Status.State) && !Status.Err;
const isStopping = ({ DesiredState, Status }: Task): boolean =>
  ["shutdown", "remove"].includes(DesiredState) && !isTerminal(Status.State);

/**
 * The nodes that must prepare or stop a task of the deployment, and the time of their last
 * progress. Undefined if no node must. Other waits are not a node's fault: a task that fails or
 * finds no node is a problem of its service, and an app may take its time to become healthy.
 */
export function silenceOf(view: View, { Services }: Deployment): Silence | undefined {
  const pending = Services
    .flatMap(({ ID }) => [...view.tasksOfService(ID)])
    .filter((task) => waitsForNode(view, task));
  if (pending.length === 0) return undefined;
  const NodeIDs = [...new Set(pending.map(({ NodeID }) => NodeID!))].sort();
  // The progress of other tasks counts too, because a pull waits behind its engine's other pulls.
  const pulls = NodeIDs.flatMap((id) => [...view.tasksOfNode(id)]).filter(isPreparing);
  const sinceMs = [...pending, ...pulls]
    .reduce((latest, task) => Math.max(latest, silentFromMs(task)), 0);
  return { NodeIDs, Since: timeText(sinceMs) };
}

function waitsForNode(view: View, task: Task): boolean {
  if (!isPreparing(task) && !isStopping(task)) return false;
  const node = view.get("node", task.NodeID ?? "");
  return takesWork(node);
}

/** The task's last change. A task that is stopping may be silent for its grace period. */
function silentFromMs(task: Task): number {
  const graceNs = isStopping(task) ? task.Spec.ContainerSpec?.StopGracePeriod ?? 0 : 0;
  return timeMs(task.UpdatedAt) + (task.StopGrace?.Ms ?? graceNs / NS_PER_MS);
}
