import { matches, parseConstraints } from "../../model/constraint.ts";
import type { Node } from "../../model/node.ts";
import { slotName } from "../../model/task.ts";
import type { Task } from "../../model/task.ts";
import { dataNames } from "../../model/task_data.ts";
import type { View } from "../../model/view.ts";
import { tasksOn } from "./companions.ts";

/**
 * Checks whether all tasks that use the volume on node `from` could run on node `to`. Returns the
 * reason if a task could not, and undefined otherwise.
 */
export function forbiddenOn(
  view: View,
  name: string,
  { from, to }: { readonly from: string; readonly to: Node },
): string | undefined {
  return usersOn(view, [name], from).map((task) => obstacle(view, task, to))
    .find((reason) => reason !== undefined);
}

/** The tasks that use some of this data on a node, or will use it when they start. */
export function usersOn(view: View, names: readonly string[], nodeId: string): Task[] {
  return tasksOn(view, nodeId).filter((task) =>
    dataNames(task).some((name) => names.includes(name))
  );
}

/**
 * If a placement constraint keeps the task off the node `to`, returns a message naming the
 * constraint. Uses the service's current constraints, because those in the task's spec may be
 * stale. A task is not always replaced when the constraints change, and tasks on a lost node keep
 * their old spec.
 */
export function obstacle(view: View, task: Task, to: Node): string | undefined {
  const service = view.get("service", task.ServiceID ?? "");
  const spec = service ? service.Spec.TaskTemplate : task.Spec;
  const wrong = parseConstraints(spec?.Placement?.Constraints ?? [])
    .find((constraint) => !matches(constraint, to));
  return wrong &&
    `${slotName(task)} needs a node with ${wrong.key}${wrong.equal ? "==" : "!="}${wrong.value}`;
}
