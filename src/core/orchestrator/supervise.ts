import { isJobMode, isRollingOut, modeOf, type Service } from "../../model/services/service.ts";
import { timeMs } from "../../model/meta.ts";
import { isTerminal, type TaskState } from "../../model/tasks/task_state.ts";
import { isEvicted, type Task } from "../../model/tasks/task.ts";
import { isOnNode } from "../../model/tasks/task_transitions.ts";
import { isStranded } from "./stranded.ts";
import { projectOf } from "../../model/stacks/project_home.ts";
import { hasOldSpec, isOutdated } from "./dirty.ts";
import type { Draft } from "./draft.ts";
import { newTask, type Place, placeOf } from "./new_task.ts";
import {
  isOfVersion,
  mayMove,
  mayRestart,
  moveFields,
  restartFields,
  stopDeadlineMs,
  withRestartRules,
} from "./restart.ts";
import { isGone, isStopping, isWanted, occupantsOf, type Slot } from "./slots.ts";
import { losesAddress } from "../../model/networks/renumbering.ts";
import { stopOf } from "../../model/containers/engine_stop.ts";

/** A slot after the supervisor has handled its ended tasks. */
export interface SlotState {
  readonly key: string;
  /** All tasks of the slot in the store, newest first. */
  readonly tasks: readonly Task[];
  /**
   * The slot's tasks that have not ended and are not meant to stop, newest first. Includes tasks
   * created in the current orchestration pass.
   */
  readonly live: Task[];
  /**
   * The reason why an empty slot gets no new task now:
   * - "for good": the restart policy allows no more tasks.
   * - "until restart": the last task failed before its `NotBefore` time, and no successor is
   *   created before that time.
   */
  readonly idle: "for good" | "until restart" | undefined;
}

export function isInUse(state: SlotState): boolean {
  return state.live.length > 0 || state.idle !== undefined;
}

/** The desired state of an active task: "complete" for jobs, "running" for other services. */
export function workingState(service: Service): TaskState {
  return isJobMode(modeOf(service.Spec)) ? "complete" : "running";
}

/**
 * The restart supervisor of one slot. Shuts down tasks that have ended or lost their node, creates
 * a single successor if the restart policy allows it, and starts a waiting task once it is due.
 */
export function superviseSlot(
  draft: Draft,
  slot: Slot,
  options: {
    /** Whether a successor stays on the task's node, as in global services. */
    readonly global: boolean;
    /**
     * Returns true if a live task must leave its node at once. By default, this is the case when
     * the node is down or has been removed.
     */
    readonly isLost?: (task: Task) => boolean;
  },
): SlotState {
  // This pass has reached its limit of changes, so defer the slot to the next pass. Report the slot
  // as occupied, so that nothing else is planned for the slot in the meantime.
  if (draft.isFull) return { key: slot.key, tasks: slot.tasks, live: [], idle: "until restart" };
  const { view } = draft.situation;
  const isLost = options.isLost ??
    ((task: Task) => task.NodeID !== undefined && isGone(view.get("node", task.NodeID)));
  const follows = (task: Task): boolean => isStranded(view, draft.service, task);
  const live: Task[] = [];
  const over: Task[] = [];
  for (const task of slot.tasks) {
    if (!isWanted(task)) continue;
    if (isTerminal(task.Status.State) || isLost(task) || follows(task)) over.push(task);
    else live.push(withCurrentRules(draft, task));
  }
  // An owner that has ended runs again on its members' node, because they need its volumes there.
  const [newest] = slot.tasks;
  const runsAgain = newest?.Regroup || newest?.Renew === "start";
  if (runsAgain && newest.DesiredState === "shutdown") over.push(newest);
  const last = over[0];
  if (last && live.length === 0 && restsUntilDue(draft, last)) {
    return { key: slot.key, tasks: slot.tasks, live, idle: "until restart" };
  }
  for (const task of over) draft.raise(task, "shutdown");
  if (last && live.length === 0 && beginsUpdate(draft.service, last)) draft.beginUpdate();
  const fields = last && live.length === 0 ? succession(draft, last) : undefined;
  if (last && fields) {
    // Several runs of a job can be active at once, so explicitly assign the successor to the run of
    // the task that it replaces.
    const run = last.JobIteration ? { JobIteration: last.JobIteration } : {};
    live.push(
      createWaiting(draft, slot, placeOf(last, options.global), {
        ...fields,
        ...run,
        ...inheritedStop(draft, last),
      }),
    );
  }
  letGo(draft, slot, live);
  const idle = live.length === 0 && endedForGood(draft.service, slot) ? "for good" : undefined;
  return { key: slot.key, tasks: slot.tasks, live, idle };
}

/**
 * Work on a task's data starts only what ran before. The successor on behalf of a lost node does
 * start, because the script that has stopped the container cannot reach the new one.
 */
function inheritedStop({ service, situation: { view } }: Draft, last: Task): Partial<Task> {
  const InheritedStop = stopOf(last);
  const isKept = InheritedStop && last.Renew !== "start" && !hasOldSpec(service, last) &&
    (isEvicted(last) || isStranded(view, service, last));
  return isKept ? { InheritedStop } : {};
}

/** A task that an update must replace keeps its own rules until then. */
function withCurrentRules(draft: Draft, task: Task): Task {
  const next = withRestartRules(draft.service, task);
  const isKept = next === task || task.JobIteration || hasOldSpec(draft.service, task);
  return isKept ? task : draft.amend(next);
}

/**
 * Whether the successor of `last` is the first task with a new spec. As a plain restart, it would
 * leave the rollout nothing to replace, and a broken spec would be neither paused nor rolled back.
 */
function beginsUpdate(service: Service, last: Task): boolean {
  return service.UpdateStatus === undefined && !isJobMode(modeOf(service.Spec)) &&
    hasOldSpec(service, last);
}

/**
 * Whether the last task failed before its `NotBefore` time, in which case its successor must wait
 * until that time. Without this delay, a task that cannot be prepared would be recreated in a tight
 * loop.
 */
function restsUntilDue(draft: Draft, last: Task): boolean {
  const dueMs = timeMs(last.NotBefore);
  if (!isTerminal(last.Status.State) || isEvicted(last) || dueMs <= draft.nowMs) return false;
  if (isSuperseded(draft, last)) return false;
  draft.wakeAt(dueMs);
  return true;
}

/**
 * Whether the task has an outdated spec and a rollout is in progress. Failures of such a task say
 * nothing about the new spec.
 */
function isSuperseded(draft: Draft, task: Task): boolean {
  const node = draft.situation.view.get("node", task.NodeID ?? "");
  return isRollingOut(draft.service) && isOutdated(draft.service, task, node);
}

/**
 * Fields that a successor inherits from the last task; undefined when there must be no successor.
 */
function succession(draft: Draft, last: Task): Partial<Task> | undefined {
  const { service, nowMs } = draft;
  if (isStranded(draft.situation.view, service, last)) {
    const hasStarted = last.RunningAt !== undefined || last.Status.State === "starting";
    if (hasStarted && !mayMove(service)) return undefined;
    // A new address is no reason to leave the node that has the image. A project may be moving.
    const home = losesAddress(draft.situation.view, last) && !projectOf(service.Spec) &&
      last.NodeID;
    return { ...moveFields(service, last), ...(home ? { PreferredNodeID: home } : {}) };
  }
  if (!isTerminal(last.Status.State) || isEvicted(last)) {
    return mayMove(service) ? moveFields(service, last) : undefined;
  }
  if (!mayRestart(service, last)) return undefined;
  return isSuperseded(draft, last) ? { Replaces: last.ID } : restartFields(service, last, nowMs);
}

/**
 * Creates a waiting task for the slot. The task starts once its start time has come and none of the
 * slot's other tasks is left on a node.
 */
export function createWaiting(
  draft: Draft,
  slot: Omit<Slot, "key">,
  place: Place,
  fields: Partial<Task>,
): Task {
  const { view } = draft.situation;
  const due = timeMs(fields.NotBefore) <= draft.nowMs && !draft.service.OneOff?.IsHeld;
  const free = !occupantsOf(slot).some((task) =>
    isOnNode(task.Status.State) && !isGone(view.get("node", task.NodeID ?? ""))
  );
  return draft.create(newTask(draft.situation, draft.service, place, {
    DesiredState: due && free ? workingState(draft.service) : "ready",
    ...fields,
  }));
}

/**
 * Starts the slot's waiting task once two conditions hold: its start time has come, and every old
 * task of the slot has stopped or missed its stop deadline. Does nothing if the slot still has an
 * active task; in that case, the rollout decides when the waiting task starts.
 */
function letGo(draft: Draft, slot: Slot, live: Task[]): void {
  if (live.length === 0 || live.some((task) => task.DesiredState !== "ready")) return;
  if (draft.service.OneOff?.IsHeld) return;
  for (const surplus of live.splice(1)) draft.raise(surplus, "shutdown");
  const task = live[0]!;
  const atMs = Math.max(timeMs(task.NotBefore), stoppedByMs(draft, slot));
  if (atMs <= draft.nowMs) live[0] = draft.raise(task, workingState(draft.service));
  else draft.wakeAt(atMs);
}

/**
 * Returns the latest stop deadline among the slot's stopping tasks, or 0 if no task is stopping.
 * The slot's next task does not wait for them beyond this time.
 */
function stoppedByMs(draft: Draft, slot: Slot): number {
  const stopping = occupantsOf(slot).map((task) => draft.current(task))
    .filter((task) => isStopping(draft.situation.view, task));
  return Math.max(0, ...stopping.map(stopDeadlineMs));
}

/** Whether the newest task ended or lost its node, and the restart policy allows no successor. */
function endedForGood(service: Service, slot: Slot): boolean {
  const newest = slot.tasks[0];
  if (!newest || newest.DesiredState === "remove") return false;
  // A rollback gives every slot one new task, even if the restart policy allows no more restarts.
  if (service.UpdateStatus?.State === "rollback_started" && !isOfVersion(service, newest)) {
    return false;
  }
  if (!isTerminal(newest.Status.State)) return !mayMove(service);
  return !mayRestart(service, newest);
}
