import { projectLabels } from "../../model/compose_labels.ts";
import { taskName } from "../../model/task.ts";
import type { Task } from "../../model/task.ts";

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

export function containerLabels(task: Task): Record<string, string> {
  return {
    ...projectLabels(task.ServiceAnnotations?.Name ?? "", task.ServiceAnnotations?.Labels),
    ...task.Spec.ContainerSpec?.Labels,
    [LABEL.task]: "",
    [LABEL.taskId]: task.ID,
    [LABEL.taskName]: taskName(task),
    [LABEL.nodeId]: task.NodeID ?? "",
    [LABEL.serviceId]: task.ServiceID ?? "",
    [LABEL.serviceName]: task.ServiceAnnotations?.Name ?? "",
    [LABEL.owner]: task.NodeID ?? "",
  };
}
