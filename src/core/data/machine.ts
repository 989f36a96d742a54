/** Ties a task to the machine that its service reaches into, such as with `host-gateway`. */
import { MACHINE_LABEL } from "../../model/bind_settings.ts";
import { matches, parseConstraints } from "../../model/constraint.ts";
import type { Node } from "../../model/node.ts";
import type { Task } from "../../model/task.ts";
import type { View } from "../../model/view.ts";
import { folderTies } from "./project_folders.ts";
import { dataOf, isLabelledAnywhere, staysWithData } from "./task_data.ts";

/**
 * The only node for the task. Constraints and data override the tie, so that a move, a failover and
 * a restore on a new machine still work.
 */
export function machineOf(view: View, task: Task): Node | undefined {
  const { Labels, TaskTemplate } = view.get("service", task.ServiceID ?? "")?.Spec ?? {};
  const name = Labels?.[MACHINE_LABEL];
  if (!name || task.Slot === undefined || isLabelledAnywhere(view, task)) return undefined;
  const [node] = view.nodesNamed(name);
  if (!node || folderTies(view, task).length > 0) return undefined;
  const decides = dataOf(view, task).some(({ name }) => {
    const used = view.get("volume", name)?.Places.filter((one) => !one.Shared && one.Users?.length);
    return used?.length &&
      (staysWithData(view, task) || used.some(({ NodeID }) => NodeID !== node.ID));
  });
  const constraints = parseConstraints(TaskTemplate?.Placement?.Constraints ?? []);
  return !decides && constraints.every((one) => matches(one, node)) ? node : undefined;
}
