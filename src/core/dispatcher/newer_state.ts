/** Whether a node has run a newer state than the managers have, and what their state would undo. */
import type { FaultKind } from "../../base/fault_kinds.ts";
import type { Node, NodeDescription } from "../../model/nodes/node.ts";
import {
  countSlots,
  fingerprintOf,
  isToRun,
  type NodePast,
  type ServiceOnNode,
} from "../../model/nodes/node_past.ts";
import { isJobMode, modeOf, type Service } from "../../model/services/service.ts";
import { wantsNoTasks } from "../../model/services/stopped.ts";
import type { Task } from "../../model/tasks/task.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { View } from "../../model/view.ts";
import { withoutDigest } from "../../model/images/image_digest.ts";

/** The leader adds this fault to the node's description, where the next leader finds it. */
const NEWER_STATE: FaultKind = "newer-state";
const MAX_NAMED = 10;
const MAX_REASON = 1_000;

export const isHeld = (node: Node): boolean =>
  node.Description?.Faults?.[NEWER_STATE] !== undefined;

/**
 * Raft finds a manager with another history by itself. A restore and `--force-new-cluster` release
 * all host names, and are a person's choice of an older state.
 */
export const mayBeNewer = (node: Node): boolean =>
  node.Role !== "manager" && !node.HostnameReleased;

/**
 * The highest index that a stamp of the node can have in this cluster's history. The present index
 * would not do, because a manager that was put back goes on writing its log.
 * @param stamped the index of this leader's last stamp for the node, or else of its own start
 */
export const highestStamp = ({ Status, Version }: Node, stamped: number): number =>
  // A node gets no stamp after the entry that ends its state `ready`.
  Status.State === "ready" ? stamped : Math.min(stamped, Version.Index);

/** What the managers' assignments would undo on the node, for people. Undefined if nothing. */
export function differencesOf(view: View, nodeId: string, past: NodePast): string | undefined {
  const stored = Map.groupBy(
    [...view.tasksOfNode(nodeId)].filter(({ Status }) => !isTerminal(Status.State)),
    (task) => view.get("service", task.ServiceID ?? ""),
  );
  const changed = past.services.flatMap((own) => {
    const service = view.byName("service", own.name);
    return changeOf(view, own, service, service && stored.get(service) || []) ?? [];
  });
  const running = new Set(past.services.filter((own) => own.running > 0).map(({ name }) => name));
  const stopped = [...stored].flatMap(([service, tasks]) =>
    service && !running.has(service.Spec.Name ?? "") && countsAsRunning(service, tasks)
      ? `${service.Spec.Name} no longer runs there`
      : []
  );
  const all = [...changed, ...stopped].sort();
  if (all.length === 0) return undefined;
  const rest = all.length > MAX_NAMED ? [`and ${all.length - MAX_NAMED} more`] : [];
  return [...all.slice(0, MAX_NAMED), ...rest].join("; ").slice(0, MAX_REASON);
}

/** @param stored the service's unfinished tasks that the managers have for the node */
function changeOf(
  view: View,
  own: ServiceOnNode,
  service: Service | undefined,
  stored: readonly Task[],
): string | undefined {
  if (!service) return own.running > 0 ? `${own.name} is unknown to the managers` : undefined;
  const spec = service.Spec.TaskTemplate ?? {};
  if (!view.get("task", own.taskId) && fingerprintOf(spec) !== own.fingerprint) {
    return specDifference(own, spec.ContainerSpec?.Image ?? "");
  }
  return own.running > countSlots(stored)
    ? `${own.name} has tasks there that the managers lack`
    : undefined;
}

function specDifference({ name, image }: ServiceOnNode, storedImage: string): string {
  if (image === storedImage) return `${name} has other settings there`;
  const tag = withoutDigest(image);
  return tag === withoutDigest(storedImage)
    ? `${name} has another version of ${tag} there`
    : `${name} has ${tag} there, and ${withoutDigest(storedImage)} on the managers`;
}

/** A job ends by itself, so its end is no change. */
const countsAsRunning = ({ Spec }: Service, tasks: readonly Task[]): boolean =>
  !wantsNoTasks(Spec) && !isJobMode(modeOf(Spec)) &&
  tasks.some(({ Status }) => Status.State === "running");

/**
 * The tasks that would start an older spec on a node whose services have no differences any more.
 * An update ends them only after the node has prepared their successors.
 */
export function outdatedTasks(view: View, nodeId: string, past: NodePast): Task[] {
  return past.services.filter(({ taskId }) => !view.get("task", taskId)).flatMap((own) => {
    const tasks = [...view.tasksOfService(view.byName("service", own.name)?.ID ?? "")];
    return tasks.filter((task) =>
      isToRun(task) && (task.NodeID ?? nodeId) === nodeId &&
      fingerprintOf(task.Spec) !== own.fingerprint
    );
  });
}

export function withDifferences(
  description: NodeDescription,
  differences: string | undefined,
): NodeDescription {
  if (differences === undefined) return description;
  return { ...description, Faults: { ...description.Faults, [NEWER_STATE]: differences } };
}
