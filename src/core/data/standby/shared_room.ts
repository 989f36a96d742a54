/** The apps of one node are lost together, so their standbys must not count on the same room. */
import { dataNames } from "../../../model/data/task_data.ts";
import type { Node } from "../../../model/nodes/node.ts";
import { standbyNodeOf, standbyOf } from "../../../model/stacks/standby.ts";
import type { Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { type Fit, fitOfTasks } from "../../scheduler/fit.ts";
import { placeOn } from "../location/places.ts";
import { STACK_LABEL } from "../location/task_data.ts";
import { nodeWithTasks, tasksToTakeOver } from "./app_tasks.ts";

/** The apps that have a standby and services, sorted. */
export function standbyApps(view: View): string[] {
  const apps = [...view.all("service")].flatMap(({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? []);
  return [...new Set(apps)].filter((app) => standbyOf(view, app)).sort();
}

/** Whether an app's tasks fit on the node, after the loss of their own node with all its apps. */
export function fitAfterLoss(view: View, tasks: readonly Task[], node: Node): Fit {
  const app = tasks[0]?.ServiceAnnotations?.Labels?.[STACK_LABEL];
  const reservesRoom = tasks.some(({ Spec }) => Spec.Resources?.Reservations);
  if (app === undefined || !reservesRoom) return fitOfTasks(view, tasks, node);
  const ahead = [...tasksOfEarlierStandbys(view, app, node), ...tasksFailingOver(view, node)];
  return fitOfTasks(view, tasks, node, ahead);
}

/** A standby that is on the node comes before one that is not. Among equals, the name decides. */
function tasksOfEarlierStandbys(view: View, app: string, node: Node): Task[] {
  const from = nodeWithTasks(view, app);
  const isOnNode = (name: string) => standbyNodeOf(view, name)?.ID === node.ID;
  return standbyApps(view)
    .filter((other) => isOnNode(other) && (other < app || !isOnNode(app)))
    .filter((other) => nodeWithTasks(view, other) === from)
    .flatMap((other) => tasksToTakeOver(view, other, from));
}

/** The tasks that wait until the node has put their copy in place. */
function tasksFailingOver(view: View, node: Node): Task[] {
  const isArriving = (name: string) => placeOn(view.get("volume", name), node.ID)?.Adopting;
  return [...view.waitingTasks()].filter((task) => dataNames(task).some(isArriving));
}
