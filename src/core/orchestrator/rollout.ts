import { timeMs } from "../../model/meta.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import type { Task } from "../../model/tasks/task.ts";
import { writtenSources } from "../../model/data/task_data.ts";
import { isOnNode } from "../../model/tasks/task_transitions.ts";
import type { Draft } from "./draft.ts";
import type { Place } from "./new_task.ts";
import { isRelocating } from "./relocate.ts";
import { isOfVersion, mayRestart, moveFields, restartFields, stateSinceMs } from "./restart.ts";
import { createWaiting, type SlotState, workingState } from "./supervise.ts";
import { hasFixedAddress } from "../../model/networks/endpoint_options.ts";
import { isUp, takesTraffic } from "../../model/tasks/task_restarts.ts";
import { isPlain } from "../../model/containers/plain.ts";
import { stopOf } from "../../model/containers/engine_stop.ts";

/** The state of one slot's rollout, which determines the slot's next step. */
export interface Stage {
  readonly slot: SlotState;
  /** Live tasks that must be replaced: they have an old spec, or must leave their node. */
  readonly stale: readonly Task[];
  /** Live tasks that need no replacement. The rollout keeps the first and shuts down the rest. */
  readonly fresh: readonly Task[];
  /**
   * True if a live task has an old spec, or if the slot's last task had an old spec and has ended.
   */
  readonly outdated: boolean;
  /** True if a live task must leave its node, whether or not its spec is current. */
  readonly misplaced: boolean;
  /**
   * The task with which the rollout first tried to run the current spec in this slot. Restarts and
   * retries do not count. If several tasks qualify (see `isFirstAttempt`), this is the newest. The
   * task may have ended.
   */
  readonly attempt: Task | undefined;
}

export interface StageRules {
  readonly isOutdated: (task: Task) => boolean;
  readonly isMisplaced: (task: Task) => boolean;
}

export function stageOf(draft: Draft, slot: SlotState, rules: StageRules): Stage {
  const stale: Task[] = [];
  const fresh: Task[] = [];
  let outdated = false;
  let misplaced = false;
  for (const task of slot.live) {
    const old = rules.isOutdated(task);
    const away = rules.isMisplaced(task);
    outdated ||= old;
    misplaced ||= away;
    (old || away ? stale : fresh).push(task);
  }
  const newest = slot.tasks[0];
  if (slot.idle && newest) outdated ||= rules.isOutdated(newest);
  return {
    slot,
    stale,
    fresh: fresh.sort(keepFirst),
    outdated,
    misplaced,
    attempt: slot.tasks.find((task) => isFirstAttempt(draft, task)),
  };
}

/**
 * Whether the task is the rollout's first attempt to run the current spec in the task's slot. If
 * that attempt is moved to another node, the task created by the move also counts. Restarts and
 * retries do not count.
 */
function isFirstAttempt(draft: Draft, task: Task): boolean {
  return task.Replaces !== undefined && !task.RestartCount && isOfVersion(draft.service, task);
}

/**
 * Comparator for choosing which task to keep. The task that is closer to running sorts first. If
 * both are in the same state, the newer task sorts first.
 */
function keepFirst(a: Task, b: Task): number {
  return compareStates(b.Status.State, a.Status.State) ||
    (a.CreatedAt < b.CreatedAt ? 1 : a.CreatedAt > b.CreatedAt ? -1 : a.ID < b.ID ? 1 : -1);
}

/**
 * Whether the task is a replacement rather than a restart. Only restarts have `NotBefore`.
 * `RestartCount` cannot tell the two apart, because a moved task inherits its predecessor's count.
 */
function isReplacement(task: Task): boolean {
  return task.Replaces !== undefined && task.NotBefore === undefined;
}

/**
 * Whether the slot has a replacement that is not running yet. Such a slot counts towards the
 * update's parallelism.
 */
export function isUnderWay({ fresh }: Stage): boolean {
  return fresh.some((task) =>
    isReplacement(task) && compareStates(task.Status.State, "running") < 0
  );
}

/**
 * Whether the task is a retry: another attempt to replace an outdated task, after the slot's first
 * replacement failed.
 */
function isSecondTry(draft: Draft, task: Task): boolean {
  if (!task.RestartCount || isReplacement(task)) return false;
  const old = draft.situation.view.get("task", task.Replaces ?? "");
  return old !== undefined && !isOfVersion(draft.service, old);
}

/**
 * Whether the slot has a retry (see `isSecondTry`) that currently counts towards the update's
 * parallelism. A retry begins to count when it is told to start alongside the old task, or when the
 * old task is stopped to make way for it. It stops counting once it is running.
 *
 * A retry does not count while it is being prepared. Otherwise, an image that cannot be pulled
 * would block the rollout.
 */
function hasSecondTurn(draft: Draft, { fresh, stale }: Stage): boolean {
  return fresh.some((task) =>
    isSecondTry(draft, task) && compareStates(task.Status.State, "running") < 0 &&
    (stale.length === 0 || task.DesiredState !== "ready")
  );
}

/**
 * Returns the time at which the slot's replacement began to run or failed, in milliseconds since
 * 1970, or 0 if neither has happened. The update delay starts at this time. Until the delay ends,
 * the slot counts towards the update's parallelism.
 */
function replacedAtMs(draft: Draft, stage: Stage): number {
  const later = stage.fresh.filter((task) => isReplacement(task) || isSecondTry(draft, task))
    .map((task) => timeMs(task.RunningAt));
  return Math.max(attemptedAtMs(stage), ...later);
}

/**
 * Returns the time at which the slot's first replacement began to run, or ended without ever
 * running. Returns 0 if neither has happened.
 */
export function attemptedAtMs({ attempt }: Stage): number {
  if (!attempt) return 0;
  if (attempt.RunningAt) return timeMs(attempt.RunningAt);
  return isTerminal(attempt.Status.State) ? stateSinceMs(attempt) : 0;
}

/** Whether the rollout has given up on a slot: its replacement failed and may not be restarted. */
function isGivenUp(draft: Draft, { slot, fresh, attempt }: Stage): boolean {
  const last = slot.tasks[0];
  return fresh.length === 0 && attempt !== undefined && last !== undefined &&
    isTerminal(last.Status.State) && isOfVersion(draft.service, last) &&
    !mayRestart(draft.service, last);
}

/** Whether the slot still waits for the rollout to reach it. */
export function isAhead(draft: Draft, stage: Stage): boolean {
  return stage.fresh.length === 0 && (stage.stale.length > 0 || stage.outdated) &&
    !isGivenUp(draft, stage);
}

export interface Pace {
  /** Slots that may be replaced at the same time; `Infinity` for all. */
  readonly parallelism: number;
  /** Milliseconds between the moment a slot's replacement is running and the next slot's update. */
  readonly delayMs: number;
  readonly startFirst: boolean;
  /** Whether the service's own update settings say start-first. */
  readonly isSetByPerson: boolean;
}

/**
 * Advances every slot by one step. Starts as many replacements as the pace allows, and stops an old
 * task once the new one is prepared (stop-first) or running (start-first). A failed pull or an
 * unsatisfiable constraint therefore never stops a running task. Only a task that must leave its
 * node can be stopped earlier ({@link mayStopEarly}).
 */
export function advance(
  draft: Draft,
  stages: readonly Stage[],
  pace: Pace,
  placeOfSlot: (stage: Stage) => Place,
): void {
  let taken = 0;
  for (const stage of stages) {
    if (isUnderWay(stage) || hasSecondTurn(draft, stage)) taken++;
    else if (pace.delayMs > 0) {
      const until = replacedAtMs(draft, stage) + pace.delayMs;
      if (until <= draft.nowMs) continue;
      taken++;
      draft.wakeAt(until);
    }
  }
  for (const stage of stages) {
    const [kept] = stage.fresh;
    if (draft.isFull) return;
    if (!kept) continue;
    const needsTurn = stage.stale.length > 0 && kept.DesiredState === "ready" &&
      isSecondTry(draft, kept);
    if (needsTurn && taken >= pace.parallelism) continue;
    if (proceed(draft, stage, pace, placeOfSlot(stage)) && needsTurn) taken++;
  }
  const ahead = stages.filter((stage) => isAhead(draft, stage));
  // Slots without a running task go first, because updating them interrupts nothing. Retries go
  // last.
  const serving = (stage: Stage) => stage.stale.some(({ Status }) => takesTraffic(Status));
  const rank = (stage: Stage) => isRetry(draft, stage) ? 2 : Number(serving(stage));
  ahead.sort((a, b) => rank(a) - rank(b));
  for (const stage of ahead) {
    if (draft.isFull) return;
    const preparesOnly = isRetry(draft, stage) && !startsFirst(draft, stage, pace);
    if (preparesOnly) begin(draft, stage, pace, placeOfSlot(stage));
    else if (taken < pace.parallelism) {
      if (begin(draft, stage, pace, placeOfSlot(stage))) taken++;
    } else if (serving(stage)) dropWaiting(draft, stage);
  }
}

/**
 * Stops the successors that wait in a slot that has lost its turn. If their spec or node became
 * valid again, they would stop the serving task while another slot is being replaced.
 */
function dropWaiting(draft: Draft, { stale }: Stage): void {
  stopAll(draft, stale.filter(({ DesiredState }) => DesiredState === "ready"));
}

/**
 * Whether the slot's next task will be a retry: its newest task has the current version, and ended
 * in a state other than `shutdown`, such as `failed`.
 */
function isRetry(draft: Draft, { slot, attempt }: Stage): boolean {
  const last = slot.tasks[0];
  return attempt !== undefined && last !== undefined && isTerminal(last.Status.State) &&
    last.Status.State !== "shutdown" && isOfVersion(draft.service, last);
}

/**
 * Creates the slot's next task. After a failure, first waits for the failed task's `NotBefore`
 * time. Returns whether the next task may start now.
 */
function begin(draft: Draft, stage: Stage, pace: Pace, place: Place): boolean {
  const { slot, stale } = stage;
  const old = stale[0] ?? slot.tasks[0];
  const last = slot.tasks[0];
  const retry = isRetry(draft, stage);
  if (retry && timeMs(last!.NotBefore) > draft.nowMs) {
    draft.wakeAt(timeMs(last!.NotBefore));
    return false;
  }
  const fields: Partial<Task> = retry
    ? { ...restartFields(draft.service, last!, draft.nowMs), ...replaces(old) }
    : stage.outdated || !old
    ? replaces(old)
    : { ...moveFields(draft.service, old), ...preference(draft, old) };
  const startFirst = startsFirst(draft, stage, pace);
  const stopNow = !startFirst && !stale.some(({ Status }) => takesTraffic(Status));
  if (stopNow) { for (const task of stale) draft.raise(task, "shutdown"); }
  const due = timeMs(fields.NotBefore) <= draft.nowMs;
  if (!due) draft.wakeAt(timeMs(fields.NotBefore));
  if (startFirst && due) createNow(draft, slot, place, fields);
  else {
    const InheritedStop = old && !stage.outdated && !startFirst && stopOf(old);
    createWaiting(draft, slot, place, { ...fields, ...(InheritedStop && { InheritedStop }) });
  }
  return due;
}

/**
 * Whether the new task starts before the old one stops. Rebalancing and restarts prefer that, and
 * updates and drains follow the update settings. If the old and the new task could write to the
 * same data, only these settings can choose start-first.
 */
function startsFirst(draft: Draft, { stale, outdated }: Stage, pace: Pace): boolean {
  if (hasFixedAddress(draft.service.Spec.TaskTemplate)) return false;
  if (
    stale.some(({ Plain }) => Plain) || isPlain(draft.service.Spec)
  ) {
    return false;
  }
  const isWished = pace.startFirst ||
    (!outdated && stale.some((task) => isRelocating(draft, task)));
  if (!isWished || pace.isSetByPerson) return isWished;
  const specs = [draft.service.Spec.TaskTemplate, ...stale.map(({ Spec }) => Spec)];
  return specs.every((spec) => writtenSources(spec).length === 0);
}

/** Creates a task that starts at once, alongside the old task that is still serving. */
function createNow(draft: Draft, slot: SlotState, place: Place, fields: Partial<Task>): void {
  const task = createWaiting(draft, slot, place, fields);
  draft.raise(task, workingState(draft.service));
}

function replaces(old: Task | undefined): Partial<Task> {
  return old ? { Replaces: old.ID } : {};
}

function preference(draft: Draft, old: Task): Partial<Task> {
  const marked = draft.current(old);
  const to = isRelocating(draft, marked) ? marked.Relocate?.To : undefined;
  return to === undefined ? {} : { PreferredNodeID: to };
}

/**
 * Advances a slot that already has a new task. Shuts down any surplus new tasks, and stops the old
 * tasks when the update order allows it. Returns true if the new task was waiting and now goes
 * ahead: either it is started, or the old tasks are stopped to make way for it.
 */
function proceed(draft: Draft, stage: Stage, pace: Pace, place: Place): boolean {
  const { fresh, stale } = stage;
  const [kept, ...surplus] = fresh;
  for (const task of surplus) draft.raise(task, "shutdown");
  if (!kept || stale.length === 0) return false;
  const startFirst = startsFirst(draft, stage, pace);
  if (kept.DesiredState === "ready") {
    const due = timeMs(kept.NotBefore) <= draft.nowMs;
    if (!due) draft.wakeAt(timeMs(kept.NotBefore));
    else if (startFirst) startBeside(draft, stage, kept, place);
    else if (isPrepared(kept) || mayStopEarly(stage, kept)) stopAll(draft, stale);
    else return false;
    return due;
  }
  if (isUp(kept.Status)) stopAll(draft, stale);
  else if (!startFirst && findsNoRoom(kept)) waitInstead(draft, stage, kept, place);
  return false;
}

/**
 * Handles a new task (`kept`) that fits on no node while the old task is running. This happens when
 * the update order changes to stop-first during an update. Replaces `kept` with a task that waits
 * for the old task to stop, and can therefore reuse the old task's resources.
 */
function waitInstead(draft: Draft, { slot, stale }: Stage, kept: Task, place: Place): void {
  if (!stale.some(({ Status }) => takesTraffic(Status))) return;
  draft.raise(kept, "shutdown");
  createWaiting(draft, slot, place, { ...moveFields(draft.service, kept), ...replaces(stale[0]) });
}

function findsNoRoom({ Status }: Task): boolean {
  return Status.State === "pending" && Status.Err !== undefined;
}

/**
 * Starts a waiting task while the old tasks are still serving. The scheduler may have placed the
 * waiting task on the assumption that it inherits an old task's resources on the same node. In that
 * case the waiting task is replaced by a new task, which is scheduled without that assumption.
 */
function startBeside(draft: Draft, { slot, stale }: Stage, kept: Task, place: Place): void {
  const shares = slot.tasks.some((task) =>
    task.ID !== kept.ID && task.NodeID === kept.NodeID && isOnNode(task.Status.State)
  );
  if (!shares || !isOnNode(kept.Status.State) || !holdsRoom(kept)) {
    draft.raise(kept, workingState(draft.service));
    return;
  }
  draft.raise(kept, "shutdown");
  const old = stale[0]!;
  const fields = {
    ...moveFields(draft.service, kept),
    ...preference(draft, old),
    ...replaces(old),
  };
  createNow(draft, slot, place, fields);
}

/**
 * Whether the task reserves resources or binds host ports, making them unavailable to other tasks
 * on its node.
 */
function holdsRoom({ Spec, EndpointSpec }: Task): boolean {
  return Spec.Resources?.Reservations !== undefined ||
    (EndpointSpec?.Ports ?? []).some(({ PublishMode }) => PublishMode === "host");
}

function isPrepared(task: Task): boolean {
  return compareStates(task.Status.State, "ready") >= 0 || task.AwaitsContainer === true;
}

/**
 * Whether the old tasks may stop before the new task is prepared. This is allowed if no old task is
 * running. It is also allowed if an old task must leave its node and no node has room for the new
 * task.
 */
function mayStopEarly({ stale, misplaced }: Stage, kept: Task): boolean {
  if (!stale.some(({ Status }) => takesTraffic(Status))) return true;
  return misplaced && findsNoRoom(kept);
}

function stopAll(draft: Draft, tasks: readonly Task[]): void {
  for (const task of tasks) draft.raise(task, "shutdown");
}
