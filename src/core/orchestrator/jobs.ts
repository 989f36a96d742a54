import { isTerminal } from "../../model/tasks/task_state.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { Draft } from "./draft.ts";
import { endRun, errorOf, openIterations } from "./runs.ts";
import { nodeTestOf, sortedNodes, stopOrRemove } from "./global.ts";
import { isGone, isVacated, isWanted, nodeKey, type Slot, slotKey, slotsOf } from "./slots.ts";
import { createWaiting, isInUse, type SlotState, superviseSlot } from "./supervise.ts";

/**
 * Runs a job's slots (0, 1, …) to completion, at most `MaxConcurrent` at a time. A completed slot
 * stays done until the job's next run. A failed slot is retried with new tasks for as long as the
 * restart policy allows. In a scheduled job, each run in progress has its own slots.
 */
export function reconcileReplicatedJob(draft: Draft): void {
  const open = openIterations(draft.service);
  stopOtherRuns(draft, open);
  for (const index of open) reconcileRun(draft, index, slotsOfRun(draft, slotKey, open, index));
}

function reconcileRun(draft: Draft, index: number, slots: readonly Slot[]): void {
  const { view } = draft.situation;
  const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } =
    draft.service.Spec.Mode?.ReplicatedJob ?? {};
  const isLost = (task: Task) =>
    task.NodeID !== undefined && isVacated(view.get("node", task.NodeID));
  const taken = new Set<number>();
  let running = 0;
  let completed = 0;
  for (const slot of slots) {
    if (Number(slot.key) >= TotalCompletions) {
      stopWhatLives(draft, slot);
      continue;
    }
    if (settleCompleted(draft, slot)) {
      taken.add(Number(slot.key));
      completed++;
      continue;
    }
    const state = superviseSlot(draft, slot, { global: false, isLost });
    if (!isInUse(state)) continue;
    taken.add(Number(slot.key));
    if (state.idle !== "for good") running++;
  }
  let room = Math.min(MaxConcurrent - running, TotalCompletions - taken.size);
  if (room <= 0 && running === 0) finish(draft, index, slots, completed === TotalCompletions);
  if (room <= 0) return;
  const pasts = new Map(slots.map((slot) => [slot.key, slot]));
  for (let number = 0; room > 0 && !draft.isFull; number++) {
    if (taken.has(number)) continue;
    const past = pasts.get(String(number)) ?? { tasks: [] };
    createWaiting(draft, past, { slot: number }, { JobIteration: { Index: index } });
    room--;
  }
}

/**
 * In each run of the job, runs one task to completion on every active node that meets the
 * constraints.
 */
export function reconcileGlobalJob(draft: Draft): void {
  const open = openIterations(draft.service);
  stopOtherRuns(draft, open);
  for (const index of open) {
    reconcileGlobalRun(draft, index, slotsOfRun(draft, nodeKey, open, index));
  }
}

function reconcileGlobalRun(draft: Draft, index: number, found: readonly Slot[]): void {
  const belongsOn = nodeTestOf(draft.situation.view, draft.service);
  const slots = new Map(found.map((slot) => [slot.key, slot]));
  for (const slot of slots.values()) {
    const node = draft.situation.view.get("node", slot.key);
    if (!node || !belongsOn(node)) stopOrRemove(draft, slot, node);
  }
  let [open, completed, ended] = [0, 0, 0];
  for (const node of sortedNodes(draft)) {
    if (!belongsOn(node) || isGone(node)) continue;
    const slot = slots.get(node.ID) ?? { key: node.ID, tasks: [] };
    if (settleCompleted(draft, slot)) {
      completed++;
      continue;
    }
    const state = superviseSlot(draft, slot, { global: true, isLost: () => false });
    const ready = node.Status.State === "ready" && node.Spec.Availability !== "pause";
    if (state.idle === "for good") ended++;
    else if (isInUse(state) || ready) open++;
    if (isInUse(state) || !ready) continue;
    createWaiting(draft, slot, { nodeId: node.ID }, { JobIteration: { Index: index } });
  }
  if (open === 0 && completed + ended > 0) finish(draft, index, found, ended === 0);
}

/** Records the result of a run, if the job has a schedule. */
function finish(draft: Draft, index: number, slots: readonly Slot[], complete: boolean): void {
  if (draft.isFull) return;
  if (complete) endRun(draft, index, "complete");
  else endRun(draft, index, "failed", errorOf(slots.flatMap(({ tasks }) => tasks)));
}

/**
 * Stops the tasks of all runs except those in `open`, which lists the runs in progress. If the job
 * has a schedule, the stopped tasks and their logs are kept as history; otherwise they are removed.
 */
function stopOtherRuns(draft: Draft, open: readonly number[]): void {
  const desired = draft.service.Schedule ? "shutdown" : "remove";
  for (const task of [...draft.tasks()]) {
    if (open.includes(task.JobIteration?.Index ?? 0)) continue;
    if (isWanted(task) && !isTerminal(task.Status.State)) draft.raise(task, desired);
  }
}

/**
 * Returns all slots of the job. In each slot, `tasks` holds only the tasks of the run with the
 * number `index`. `older` holds the tasks of runs that are no longer in progress; those tasks must
 * stop before the slot's next task starts.
 */
function slotsOfRun(
  draft: Draft,
  keyOf: (task: Task) => string,
  open: readonly number[],
  index: number,
): Slot[] {
  return slotsOf([...draft.tasks()], keyOf).map(({ key, tasks }) => {
    const own = tasks.filter((task) => (task.JobIteration?.Index ?? 0) === index);
    const older = tasks.filter((task) => !open.includes(task.JobIteration?.Index ?? 0));
    return older.length > 0 ? { key, tasks: own, older } : { key, tasks: own };
  });
}

/**
 * Returns true if one of the slot's tasks has completed, and in that case stops the slot's other
 * tasks. A slot can have several live tasks if a replacement was started while a node seemed lost.
 */
function settleCompleted(draft: Draft, slot: Slot): boolean {
  const done = slot.tasks.some(({ Status }) => Status.State === "complete");
  if (done) stopWhatLives(draft, slot);
  return done;
}

function stopWhatLives(draft: Draft, slot: Slot | SlotState): void {
  for (const task of slot.tasks) {
    if (isWanted(task) && task.Status.State !== "complete") draft.raise(task, "shutdown");
  }
}
