/** Keeps a task on its slot's node if clients reach it only there, as on Compose's one machine. */
import { followsCompose } from "../../model/compose_labels.ts";
import { isLocalPort } from "../../model/port_source.ts";
import { servedPorts } from "../../model/served_ports.ts";
import type { Service } from "../../model/service.ts";
import type { Task } from "../../model/task.ts";
import type { View } from "../../model/view.ts";

export const isKnownByItsNode = (service: Service): boolean =>
  followsCompose(service.Spec.Labels) &&
  servedPorts(service).some((port) => isLocalPort(service.Spec, port));

/**
 * Returns a function that makes a pending task prefer the node on which its slot has run last,
 * unless rebalancing has asked for another one.
 */
export function nearLastRun(view: View, { ID }: Service): (task: Task) => Task {
  const last = new Map<number | undefined, Task>();
  for (const task of view.tasksOfService(ID)) {
    const isNewer = task.CreatedAt > (last.get(task.Slot)?.CreatedAt ?? "");
    if (isNewer && task.RunningAt) last.set(task.Slot, task);
  }
  return (task) => {
    const { NodeID, Relocate } = last.get(task.Slot) ?? {};
    return NodeID && !Relocate ? { ...task, PreferredNodeID: NodeID } : task;
  };
}
