/** Which task of each slot keeps its container; see `src/model/containers/kept_containers.ts`. */
import { beginsKeeping } from "../../model/containers/begins_keeping.ts";
import {
  hasContainer,
  isOnlyCreated,
  keepsContainers,
} from "../../model/containers/kept_containers.ts";
import { replicasOf } from "../../model/services/service.ts";
import { ownerNames } from "../../model/services/sharing.ts";
import { isStopped, resumedSpec } from "../../model/services/stopped.ts";
import type { Task } from "../../model/tasks/task.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import { isOnNode } from "../../model/tasks/task_transitions.ts";
import type { Draft } from "./draft.ts";
import { newTask } from "./new_task.ts";
import { isLive, slotsOf } from "./slots.ts";

/**
 * Takes the mark from the tasks whose containers can never run again, because their slot is gone or
 * has a newer container. Gives it to the live tasks that were placed without it.
 */
export function markKept(draft: Draft): void {
  const { service, situation: { view } } = draft;
  if (!keepsContainers(service.Spec) || draft.isFull) return;
  for (const slot of slotsOf(draft.tasks(), ({ Slot, NodeID }) => String(Slot ?? NodeID))) {
    const isNeeded = isStopped(service.Spec) ||
      slot.tasks.some(({ DesiredState }) => DesiredState !== "remove");
    let hasNewer = false;
    for (const task of slot.tasks) {
      const stored = view.get("task", task.ID);
      const isKept = isNeeded &&
        (stored && isLive(stored)
          ? isOnNode(task.Status.State) && (task.Kept === true || beginsKeeping(view, task.NodeID))
          : task.Kept === true && !hasNewer &&
            (hasContainer(task) || !isTerminal(task.Status.State)));
      hasNewer ||= hasContainer(task);
      if (isKept !== (task.Kept ?? false)) draft.amend(withMark(task, isKept));
    }
  }
}

const withMark = ({ Kept: _, ...task }: Task, Kept: boolean): Task =>
  Kept ? { ...task, Kept } : task;

/**
 * Gives a service that is only created its containers. Each comes from a task that its node
 * prepares, and that is then stopped. Returns false if the service's slots need the usual rules.
 */
export function createContainers(draft: Draft): boolean {
  const { service, situation } = draft;
  if (!keepsContainers(service.Spec)) return false;
  // A member's container refers to that of its running owner.
  const creates = isOnlyCreated(service) &&
    ownerNames(service.Spec.TaskTemplate).length === 0;
  const tasks = [...draft.tasks()];
  for (const task of tasks.filter(({ CreateOnly }) => CreateOnly)) {
    const { State } = task.Status;
    if (!creates || (State === "ready" && task.Kept)) draft.raise(task, "remove");
    else if (State === "ready" || isTerminal(State)) draft.raise(task, "shutdown");
  }
  if (!creates || tasks.some(({ CreateOnly }) => !CreateOnly)) return false;
  const taken = new Set(tasks.map(({ Slot }) => Slot));
  for (let slot = 1; slot <= replicasOf(resumedSpec(service.Spec)!) && !draft.isFull; slot++) {
    if (taken.has(slot)) continue;
    draft.create(
      newTask(situation, service, { slot }, { DesiredState: "ready", CreateOnly: true }),
    );
  }
  return true;
}
