/** Lists the services of an app that must start on its standby's node, and their images. */
import { matches, parseConstraints } from "../../../model/services/constraint.ts";
import { modeOf, type Service } from "../../../model/services/service.ts";
import { nodeOfProject } from "../../../model/stacks/project_home.ts";
import type { Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { firstTaskOf } from "../location/project_data.ts";
import { STACK_LABEL } from "../location/task_data.ts";
import { standbyNodeOf } from "../../../model/stacks/standby.ts";

/** Global services and one-off containers never move. */
const isMovable = ({ Spec, OneOff }: Service): boolean =>
  !OneOff && !modeOf(Spec).startsWith("global");

/** Sorted by name. */
function movableServices(view: View, app: string): Service[] {
  return [...view.all("service")]
    .filter((service) => service.Spec.Labels?.[STACK_LABEL] === app && isMovable(service))
    .sort((a, b) => a.Spec.Name! < b.Spec.Name! ? -1 : 1);
}

/**
 * The next task of each service that the loss of the node `from` can hit, also of a stopped one. A
 * service whose constraints keep it off that node is left out.
 */
export function tasksToTakeOver(view: View, app: string, from: string | undefined): Task[] {
  const node = view.get("node", from ?? "");
  const mayRunThere = ({ Spec }: Service) =>
    parseConstraints(Spec.TaskTemplate?.Placement?.Constraints ?? [])
      .every((constraint) => !node || matches(constraint, node));
  return movableServices(view, app).filter(mayRunThere)
    .map((service) => firstTaskOf(view, service));
}

/** The next task of each service whose app is kept ready on the node. */
export function standbyTasksOf(view: View, nodeId: string): Task[] {
  return [...view.all("service")]
    .filter(({ Spec }) => standbyNodeOf(view, Spec.Labels?.[STACK_LABEL])?.ID === nodeId)
    .filter(isMovable)
    .map((service) => firstTaskOf(view, service));
}

export const imageOfTask = ({ Spec }: Task): string => Spec.ContainerSpec?.Image ?? "";

/**
 * The id of the node on which an app without data runs; undefined if it runs nowhere. An app that
 * spreads over the nodes counts for the node of its first service.
 */
export function nodeWithTasks(view: View, app: string): string | undefined {
  const tasks = movableServices(view, app).flatMap(({ ID }) => [...view.tasksOfService(ID)]);
  return nodeOfProject(view, app)?.ID ??
    tasks.find(({ DesiredState, NodeID }) => DesiredState === "running" && NodeID)?.NodeID;
}
