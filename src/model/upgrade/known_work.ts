/** The tasks that a node of another version still gets, so that its apps keep running. */
import { isSameJson } from "../../base/same_json.ts";
import type { Node } from "../nodes/node.ts";
import type { Task } from "../tasks/task.ts";
import { compareStates } from "../tasks/task_state.ts";
import type { View } from "../view.ts";
import { formatOf } from "./format.ts";
import { hasOtherVersion } from "./gate.ts";

type Spec = Task["Spec"] | undefined;

/** Whether two specs differ at most by a forced restart. */
export const isSameWork = (a: Spec, b: Spec): boolean =>
  a === b || isSameJson({ ...a, ForceUpdate: 0 }, { ...b, ForceUpdate: 0 });

/** Whether the task only repeats one that the node has had, as after a crash or a long absence. */
export function hasRunBefore(view: View, task: Task, nodeId: string): boolean {
  return Iterator.from(view.tasksOfNode(nodeId)).some((earlier) =>
    earlier.ServiceID === task.ServiceID && compareStates(earlier.Status.State, "assigned") >= 0 &&
    isSameWork(earlier.Spec, task.Spec)
  );
}

/**
 * Whether the node obeys a task's `Publishing`. Before 0.5.0, a node reports no `OwnAddrs`, and
 * makes the container without those ports, so they would be dead after its upgrade.
 */
export const knowsPublishing = (node: Node): boolean =>
  !hasOtherVersion(node) || node.Description?.Overlay?.OwnAddrs !== undefined;

/** Whether the node's proxy obeys the allowed addresses of a domain. Up to 0.2.0, it admits everybody. */
export const knowsAllowedAddresses = (node: Node | undefined): boolean =>
  !node || !hasOtherVersion(node) || formatOf(node) >= 3;
