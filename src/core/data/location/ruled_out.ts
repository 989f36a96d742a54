/**
 * Tells whether a service's owner has ruled a node out for it, which decides whose data a node has
 * and whether a task may start without it. Unlike in `scheduler/fit.ts`, a missing device or a full
 * node does not count, because the task has to wait for its data.
 */
import { matches, parseConstraints } from "../../../model/services/constraint.ts";
import { type Node, nodeName } from "../../../model/nodes/node.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import { dataNames } from "../../../model/data/task_data.ts";
import type { View } from "../../../model/view.ts";
import { leavesWithProject, machineOf } from "./machine_tie.ts";
import { folderTies } from "./project_folders.ts";

/**
 * Says why the node `to` is ruled out; undefined if it is not. The service's current constraints
 * count, because a task is not always replaced when they change.
 * @param tiesOf finds the ties to folders that count
 */
export function whyRuledOut(
  view: View,
  task: Task,
  to: Node,
  tiesOf: typeof folderTies = folderTies,
): string | undefined {
  const service = view.get("service", task.ServiceID ?? "");
  const spec = service ? service.Spec.TaskTemplate : task.Spec;
  const unmet = parseConstraints(spec?.Placement?.Constraints ?? [])
    .find((constraint) => !matches(constraint, to));
  if (unmet) {
    const operator = unmet.equal ? "==" : "!=";
    return `${slotName(task)} needs a node with ${unmet.key}${operator}${unmet.value}`;
  }
  const tie = tiesOf(view, task).find(({ nodeId }) => nodeId !== to.ID);
  if (tie) {
    return `${slotName(task)} needs ${tie.name} on ${nodeName(view.get("node", tie.nodeId)!)}`;
  }
  // A service that uses something of one machine, such as `host-gateway`, is tied to that machine.
  const machine = machineOf(view, task);
  if (!machine || machine.ID === to.ID || leavesWithProject(view, task)) return undefined;
  // Data that tasks have used may move, and its task then follows it.
  if (dataNames(task).some((name) => view.get("volume", name))) return undefined;
  return `${slotName(task)} uses the machine ${nodeName(machine)}`;
}
