import { replicasOf } from "../../model/services/service.ts";
import type { Task } from "../../model/tasks/task.ts";
import { writtenSources } from "../../model/data/task_data.ts";
import { nodeOfProject, projectOf } from "../../model/stacks/project_home.ts";
import { awaitsDrainMove } from "../data/jobs/drain_moves.ts";
import { whyRuledOut } from "../data/location/ruled_out.ts";
import { timeText } from "../../model/meta.ts";
import { isOutdated } from "./dirty.ts";
import type { Draft } from "./draft.ts";
import { isRelocating } from "./relocate.ts";
import { mayMove } from "./restart.ts";
import { isGone, isVacated, slotKey, slotsOf } from "./slots.ts";
import { createWaiting, isInUse, type SlotState, superviseSlot } from "./supervise.ts";
import { planUpdate } from "./update.ts";
import { isDown, isUp } from "../../model/tasks/task_restarts.ts";
import { isKeptForLaterStart } from "../../model/containers/kept_containers.ts";

/**
 * Brings a replicated service's tasks in line with its spec: replaces tasks that ended or were
 * lost, adds or removes slots, rolls out a new spec, and empties drained nodes.
 */
export function reconcileReplicated(draft: Draft): void {
  const { service } = draft;
  const { view } = draft.situation;
  const nodeOf = (task: Task) => view.get("node", task.NodeID ?? "");
  // With the restart condition "none", a task must not be rerun elsewhere. A task on a drained node
  // therefore counts as lost: it is stopped and not replaced. With other conditions, `planUpdate`
  // moves tasks off drained nodes.
  const isOnLostNode = (task: Task) => task.NodeID !== undefined && isGone(nodeOf(task));
  const mustLeave = (task: Task) =>
    isOnLostNode(task) ||
    (nodeOf(task)?.Spec.Availability === "drain" && !awaitsDrainMove(view, service, task));
  const isLost = mayMove(service) ? isOnLostNode : mustLeave;
  const slots = slotsOf(draft.tasks(), slotKey)
    .map((slot) => superviseSlot(draft, slot, { global: false, isLost }));
  const inUse = slots.filter(isInUse);
  const replicas = replicasOf(service.Spec);
  const reused = fillUp(draft, slots, inUse, replicas);
  const surplus = new Set(chooseSurplus(draft, inUse, replicas));
  if (surplus.size > 0) rejoinProject(draft, inUse.filter((slot) => !surplus.has(slot)));
  for (const slot of slots) {
    if (draft.isFull) break;
    if (surplus.has(slot) || !(isInUse(slot) || reused.has(slot))) removeSlot(draft, slot);
  }
  const isOld = (task: Task) => isOutdated(service, task, nodeOf(task));
  planUpdate(
    draft,
    inUse.filter((slot) => !surplus.has(slot)),
    {
      isOutdated: isOld,
      // Do not rebalance an outdated task: its successor would get the new spec before the rollout
      // has reached this slot.
      isMisplaced: (task) =>
        (isRelocating(draft, draft.current(task)) && !isOld(task)) || mustLeave(task),
    },
    ({ slot }) => ({ slot: Number(slot.key) }),
  );
}

/**
 * Creates missing tasks in the slots with stopped containers, and then in the lowest free slots.
 * Returns the slots that were reused, that is, those that already had tasks in the past.
 */
function fillUp(
  draft: Draft,
  slots: readonly SlotState[],
  inUse: readonly SlotState[],
  replicas: number,
): Set<SlotState> {
  const reused = new Set<SlotState>();
  let missing = replicas - inUse.length;
  if (missing <= 0) return reused;
  const byKey = new Map(slots.map((slot) => [slot.key, slot]));
  const stopped = slots.filter((slot) => !isInUse(slot) && slot.tasks.some(isKeptForLaterStart));
  for (const slot of stopped.slice(0, missing)) {
    if (draft.isFull) break;
    reused.add(slot);
    createWaiting(draft, slot, { slot: Number(slot.key) }, {});
    missing--;
  }
  for (let number = 1; missing > 0 && !draft.isFull; number++) {
    const slot = byKey.get(String(number));
    if (slot && (isInUse(slot) || reused.has(slot))) continue;
    if (slot) reused.add(slot);
    createWaiting(draft, slot ?? NO_PAST, { slot: number }, {});
    missing--;
  }
  return reused;
}

const NO_PAST = { tasks: [] };

/**
 * Selects the slots to remove when scaling down, so that the nodes stay evenly loaded (as in
 * SwarmKit). Slots without a node, or between two crashes, go first. After that, slots are taken from the nodes
 * that have the most. Within a node, slots that are not running go first, then those with the
 * highest slot number. If replicas have data, the lowest slots always stay, so that the service
 * keeps the same data however it is scaled. A Compose service that goes back to one replica keeps
 * the one on its project's node.
 */
function chooseSurplus(
  draft: Draft,
  inUse: readonly SlotState[],
  replicas: number,
): readonly SlotState[] {
  if (inUse.length <= replicas) return [];
  if (writtenSources(draft.service.Spec.TaskTemplate).length > 0) return inUse.slice(replicas);
  const { view } = draft.situation;
  const projectNodeId = nodeOfProject(view, projectOf(draft.service.Spec))?.ID;
  const placed = inUse.map((slot) => {
    const task = slot.live.find(({ Status }) => isUp(Status)) ?? slot.live[0] ??
      slot.tasks[0];
    const node = task?.NodeID;
    const running = !!task && isUp(task.Status) && !isVacated(view.get("node", node ?? ""));
    return {
      slot,
      number: Number(slot.key),
      node,
      running,
      crashes: !!task && isDown(task.Status),
    };
  }).sort((a, b) => Number(b.running) - Number(a.running) || a.number - b.number);
  const perNode = new Map<string, number>();
  const ranked = placed.map((entry) => {
    if (entry.node === undefined || entry.crashes) return { ...entry, nth: Infinity };
    const nth = (perNode.get(entry.node) ?? 0) + 1;
    perNode.set(entry.node, nth);
    const isWithProject = nth === 1 && entry.node === projectNodeId;
    return { ...entry, nth: isWithProject ? 0 : nth };
  });
  ranked.sort((a, b) =>
    a.nth === b.nth ? Number(b.running) - Number(a.running) || a.number - b.number : a.nth - b.nth
  );
  return ranked.slice(replicas).map(({ slot }) => slot);
}

/**
 * Marks the last replica of a Compose service for a move, if it is not on its project's node. Data
 * and constraints keep a replica where it is.
 */
function rejoinProject(draft: Draft, kept: readonly SlotState[]): void {
  const { Spec } = draft.service;
  const { view } = draft.situation;
  const node = nodeOfProject(view, projectOf(Spec));
  if (!node || isVacated(node) || writtenSources(Spec.TaskTemplate).length > 0) return;
  for (const task of kept.flatMap(({ live }) => live)) {
    const isElsewhere = task.NodeID !== undefined && task.NodeID !== node.ID;
    if (!isElsewhere || !mayMove(draft.service) || whyRuledOut(view, task, node)) continue;
    draft.amend({ ...draft.current(task), Relocate: { At: timeText(draft.nowMs), To: node.ID } });
  }
}

/** Marks every task of a slot for removal, including its history. */
function removeSlot(draft: Draft, slot: SlotState): void {
  for (const task of slot.live) if (!draft.isStored(task)) draft.raise(task, "remove");
  for (const task of slot.tasks) draft.raise(task, "remove");
}
