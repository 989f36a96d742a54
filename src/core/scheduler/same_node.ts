/** Tasks that prefer the node on which the task before them has run. */
import { followsCompose } from "../../model/compose_labels.ts";
import { isLocalPort } from "../../model/port_source.ts";
import { servedPorts } from "../../model/served_ports.ts";
import type { Service } from "../../model/service.ts";
import type { Task } from "../../model/task.ts";
import type { View } from "../../model/view.ts";

/** Whether clients reach the service only at its task's node. Under Compose, that never changes. */
export const isKnownByItsNode = (service: Service): boolean =>
  followsCompose(service.Spec.Labels) &&
  servedPorts(service).some((port) => isLocalPort(service.Spec, port));

/** The task as it asks for a node, unless rebalancing has asked for another one. */
export const nearItsClients = (view: View, task: Task): Task =>
  view.get("task", task.Replaces ?? "")?.Relocate ? task : nearPredecessor(view, task);

export function nearPredecessor(view: View, task: Task): Task {
  const { NodeID, RunningAt } = view.get("task", task.Replaces ?? "") ?? {};
  return NodeID && RunningAt ? { ...task, PreferredNodeID: NodeID } : task;
}
