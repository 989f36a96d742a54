/**
 * Ties a task to one machine if its service uses something of that machine, such as a program
 * behind `host-gateway`. A label on the service names the machine on which it began.
 */
import { MACHINE_LABEL } from "../../../model/containers/bind_settings.ts";
import { matches, parseConstraints } from "../../../model/services/constraint.ts";
import type { Node } from "../../../model/nodes/node.ts";
import type { Service } from "../../../model/services/service.ts";
import type { Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { folderTies } from "./project_folders.ts";
import { dataOf, isLabelledAnywhere, staysWithData } from "./task_data.ts";
import { nodeForProject, projectOf } from "../../../model/stacks/project_home.ts";
import { sharingOf } from "../../../model/services/sharing.ts";
import { standbyOf } from "../../../model/stacks/standby.ts";

/**
 * The only node on which the task may run; undefined if it is not tied to a machine. Constraints and
 * data override the tie, so that a move, a failover and a restore on a new machine still work.
 */
export function machineOf(view: View, task: Task): Node | undefined {
  const spec = view.get("service", task.ServiceID ?? "")?.Spec;
  const firstNodeName = spec?.Labels?.[MACHINE_LABEL];
  if (!firstNodeName) return undefined;
  const isGlobal = task.Slot === undefined;
  if (isGlobal || isLabelledAnywhere(view, task)) return undefined;

  const machine = allowedMachine(view, task, spec, firstNodeName);
  if (!machine) return undefined;
  // A project's folder, such as `./config`, that only one node has decides instead.
  const isPlacedByFolder = folderTies(view, task).length > 0;
  return isPlacedByFolder || isPlacedByData(view, task, machine) ? undefined : machine;
}

/**
 * The node on which the task's Compose project runs, or else the node on which the service began.
 * A node counts only if it meets the service's constraints.
 */
function allowedMachine(
  view: View,
  task: Task,
  spec: Service["Spec"],
  firstNodeName: string,
): Node | undefined {
  const constraints = parseConstraints(spec.TaskTemplate?.Placement?.Constraints ?? []);
  const isAllowed = (node: Node) => constraints.every((constraint) => matches(constraint, node));
  if (!joinsOutsideContainer(task)) {
    const projectNode = nodeForProject(view, projectOf(spec));
    if (projectNode && isAllowed(projectNode)) return projectNode;
  }
  const [firstNode] = view.nodesNamed(firstNodeName);
  return firstNode && isAllowed(firstNode) ? firstNode : undefined;
}

/**
 * A task can share a namespace or the volumes of a container outside fleet. That container does not
 * move with the project, so the task stays where it began.
 */
const joinsOutsideContainer = ({ Spec }: Task): boolean =>
  sharingOf(Spec.ContainerSpec).some(({ kind }) => kind === "container");

/** Whether the task's project has a standby, so that its tie moves with the project. */
export function leavesWithProject(view: View, task: Task): boolean {
  const project = projectOf(view.get("service", task.ServiceID ?? "")?.Spec);
  return standbyOf(view, project) !== undefined && !joinsOutsideContainer(task);
}

/** Whether the task has used data that it must stay with, or that is not on the `machine`. */
function isPlacedByData(view: View, task: Task, machine: Node): boolean {
  return dataOf(view, task).some(({ name }) => {
    const nodeIds = nodesWithUsedData(view, name);
    if (nodeIds.length === 0) return false;
    return staysWithData(view, task) || nodeIds.some((id) => id !== machine.ID);
  });
}

/** The ids of the nodes on whose own disks tasks have used the volume or folder. */
function nodesWithUsedData(view: View, name: string): string[] {
  const places = view.get("volume", name)?.Places ?? [];
  return places.filter((place) => !place.Shared && place.Users?.length).map(({ NodeID }) => NodeID);
}
