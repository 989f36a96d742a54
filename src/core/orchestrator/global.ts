import { matches, parseConstraints } from "../../model/services/constraint.ts";
import type { Node } from "../../model/nodes/node.ts";
import type { Service } from "../../model/services/service.ts";
import type { Task } from "../../model/tasks/task.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { isOutdated } from "./dirty.ts";
import type { Draft } from "./draft.ts";
import { isWanted, nodeKey, occupantsOf, type Slot, slotsOf } from "./slots.ts";
import { createWaiting, isInUse, type SlotState, superviseSlot } from "./supervise.ts";
import { planUpdate } from "./update.ts";
import { isStopped } from "../../model/services/stopped.ts";
import { wouldOpenPorts } from "../../model/ports/exposure.ts";

/**
 * Keeps one task of a global service on every active node that meets the constraints. A paused node
 * keeps its task, but gets no new one. When a node is down nothing changes: its task cannot run
 * elsewhere, and continues when the node is back.
 *
 * A running task of the cluster's proxy is not stopped by a drain, because clients keep connecting
 * to the node's address, as they do for published ports.
 */
export function reconcileGlobal(draft: Draft): void {
  const { service } = draft;
  const { view } = draft.situation;
  const stays = clusterOf(view)?.Web?.ServiceID === service.ID;
  const belongsOn = nodeTestOf(view, service, stays);
  const slots = new Map(slotsOf(draft.tasks(), nodeKey).map((slot) => [slot.key, slot]));
  const isOff = isStopped(service.Spec);
  const updatable: SlotState[] = [];
  for (const slot of slots.values()) {
    const node = isOff ? undefined : view.get("node", slot.key);
    if (!node || !belongsOn(node)) stopOrRemove(draft, slot, node);
  }
  for (const node of isOff ? [] : sortedNodes(draft)) {
    if (!belongsOn(node) || node.Status.State === "down") continue;
    const slot = slots.get(node.ID) ?? { key: node.ID, tasks: [] };
    const state = superviseSlot(draft, slot, { global: true, isLost: () => false });
    if ((node.Spec.Availability ?? "active") !== "active") continue;
    if (isInUse(state)) updatable.push(state);
    else createWaiting(draft, slot, { nodeId: node.ID }, {});
  }
  planUpdate(draft, updatable, {
    isOutdated: (task) => isOutdated(service, task, view.get("node", task.NodeID ?? "")),
    isMisplaced: () => false,
  }, ({ slot }) => ({ nodeId: slot.key }));
}

/** Returns the test for the nodes on which a global service must have a task. */
export function nodeTestOf(
  view: View,
  service: Service,
  staysWhenDrained = false,
): (node: Node) => boolean {
  const constraints = parseConstraints(service.Spec.TaskTemplate?.Placement?.Constraints ?? []);
  return (node) =>
    (staysWhenDrained || node.Spec.Availability !== "drain") &&
    constraints.every((constraint) => matches(constraint, node)) &&
    !wouldOpenPorts(view, service, node);
}

export function sortedNodes(draft: Draft): Node[] {
  return [...draft.situation.view.all("node")].sort((a, b) => a.ID < b.ID ? -1 : 1);
}

/**
 * Ends the tasks of a slot whose node must no longer run the service. If the node was removed from
 * the cluster or the service is stopped (`node` is undefined), the tasks are removed too. Otherwise they are only stopped.
 */
export function stopOrRemove(draft: Draft, slot: Slot, node: Node | undefined): void {
  for (const task of node ? slot.tasks : occupantsOf(slot)) {
    if (!node) draft.raise(task, "remove");
    else if (isWanted(task)) stopUnlessDone(draft, task);
  }
}

function stopUnlessDone(draft: Draft, task: Task): void {
  if (task.Status.State !== "complete") draft.raise(task, "shutdown");
}
