/**
 * Decides which apps leave a drained node by a move of their data: those with a standby. Their
 * tasks keep running there until the move stops them.
 */
import { dataNames } from "../../../model/data/task_data.ts";
import type { Service } from "../../../model/services/service.ts";
import { projectOf } from "../../../model/stacks/project_home.ts";
import { standbyOf } from "../../../model/stacks/standby.ts";
import type { Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { slotsWithDataOn } from "../location/places.ts";
import { usedData } from "../location/project_data.ts";
import { STACK_LABEL } from "../location/task_data.ts";

/** The names of the stack's volumes and folders that a drain of the node takes along. */
export function dataLeavingWithDrain(view: View, stack: string, nodeId: string): string[] {
  if (!standbyOf(view, stack)) return [];
  const names = [...view.all("service")]
    .filter((service) => service.Spec.Labels?.[STACK_LABEL] === stack && canFollowData(service))
    .flatMap((service) => usedData(view, service))
    .filter((data) => data.nodeId === nodeId && isOnlyOn(view, data.name, nodeId))
    .map(({ name }) => name);
  return [...new Set(names)].sort();
}

const canFollowData = ({ OneOff, Spec }: Service): boolean =>
  !OneOff && !Spec.Mode?.Global && !Spec.Mode?.GlobalJob;

/** False if replicas on other nodes have their own data under this name. Such data cannot move. */
function isOnlyOn(view: View, name: string, nodeId: string): boolean {
  const volume = view.get("volume", name)!;
  return volume.Places.every(({ NodeID }) =>
    NodeID === nodeId || slotsWithDataOn(volume, NodeID).length === 0
  );
}

/** Whether the task stays on its drained node, because it will leave with the move of its app. */
export function awaitsDrainMove(view: View, service: Service, task: Task): boolean {
  const stack = service.Spec.Labels?.[STACK_LABEL];
  if (stack === undefined || task.NodeID === undefined) return false;
  const leaving = dataLeavingWithDrain(view, stack, task.NodeID);
  if (leaving.length === 0) return false;
  return projectOf(service.Spec) !== undefined ||
    dataNames(task).some((name) => leaving.includes(name));
}
