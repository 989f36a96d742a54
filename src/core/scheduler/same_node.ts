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
 * unless the task is asked to go elsewhere, or that node has just refused its version.
 */
export function nearLastRun(view: View, { ID }: Service): (task: Task) => Task {
  const placed = [...view.tasksOfService(ID)].filter(({ NodeID }) => NodeID)
    .sort((a, b) => a.CreatedAt < b.CreatedAt ? 1 : -1);
  const newestFirst = Map.groupBy(placed, ({ Slot }) => Slot);
  return (task) => {
    const earlier = newestFirst.get(task.Slot) ?? [];
    const { NodeID, Relocate } = earlier.find(({ RunningAt }) => RunningAt) ?? {};
    if (!NodeID || Relocate || task.PreferredNodeID) return task;
    const { RunningAt, Status, SpecVersion, NodeID: triedId } = earlier[0]!;
    const isRefused = !RunningAt && ["failed", "rejected"].includes(Status.State) &&
      triedId === NodeID && SpecVersion?.Index === task.SpecVersion?.Index;
    return isRefused ? task : { ...task, PreferredNodeID: NodeID };
  };
}
