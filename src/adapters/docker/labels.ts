import { projectLabels } from "../../model/stacks/compose_labels.ts";
import { isOneOff, ONE_OFF_LABEL } from "../../model/services/one_off.ts";
import { type Task, taskName } from "../../model/tasks/task.ts";

/**
 * Swarm's container labels. Dashboards and log collectors use them to find a service's containers.
 */
export const LABEL = {
  task: "com.docker.swarm.task",
  taskId: "com.docker.swarm.task.id",
  taskName: "com.docker.swarm.task.name",
  nodeId: "com.docker.swarm.node.id",
  serviceId: "com.docker.swarm.service.id",
  serviceName: "com.docker.swarm.service.name",
  /**
   * Marks fleet's own containers. The value is the node's id in the cluster, so that two agents on
   * one engine leave each other's containers alone.
   */
  owner: "io.fleet.node",
} as const;

/**
 * Makes updaters skip a container, because their replacement would be a second writer. These win
 * over the service's labels, which may date from the time under Compose.
 */
export const NO_UPDATES = {
  "com.centurylinklabs.watchtower.enable": "false",
  "com.getarcaneapp.arcane.updater": "false",
  "com.ouroboros.enable": "false",
  "dd.watch": "false",
  "dev.quenary.tugtainer.protected": "true",
  "dockhand.update": "false",
  "dockupdater.disable": "true",
  "wud.watch": "false",
} as const;

export function containerLabels(task: Task): Record<string, string> {
  return {
    ...projectLabels(task.ServiceAnnotations?.Name ?? "", task.ServiceAnnotations?.Labels),
    ...(task.Plain && { "com.docker.compose.container-number": String(task.Slot) }),
    ...task.Spec.ContainerSpec?.Labels,
    ...NO_UPDATES,
    ...(isOneOff(task.ServiceAnnotations) &&
      { [ONE_OFF_LABEL]: task.ServiceAnnotations!.Labels![ONE_OFF_LABEL]! }),
    [LABEL.task]: "",
    [LABEL.taskId]: task.ID,
    [LABEL.taskName]: taskName(task),
    [LABEL.nodeId]: task.NodeID ?? "",
    [LABEL.serviceId]: task.ServiceID ?? "",
    [LABEL.serviceName]: task.ServiceAnnotations?.Name ?? "",
    [LABEL.owner]: task.NodeID ?? "",
  };
}
