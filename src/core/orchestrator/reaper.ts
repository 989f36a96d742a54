import { CLUSTER_DEFAULTS } from "../../model/cluster/cluster.ts";
import { isJobMode, modeOf, type Service } from "../../model/services/service.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import type { Task } from "../../model/tasks/task.ts";
import { type Change, clusterOf, type View } from "../../model/view.ts";
import { type Outcome, outcomeOf, type Situation } from "./outcome.ts";
import { iterationOf, lastBeforeRestart } from "./runs.ts";
import { isGone, isLive, isWanted, slotsOf } from "./slots.ts";
import { countsAsFailure } from "./update.ts";
import { keepsContainers } from "../../model/containers/kept_containers.ts";

/**
 * Deletes a service's tasks from the store:
 * - tasks that are marked for removal and have stopped;
 * - each slot's oldest ended tasks, beyond the cluster's history limit;
 * - a scheduled job's ended tasks, if the job's history no longer lists their run.
 *
 * The live task counts towards the history limit. The limit does not depend on the restart policy.
 * A negative limit keeps all history. A task that keeps its container for the slot always stays.
 */
export function reap(situation: Situation, serviceId: string): Outcome {
  const changes: Change[] = [];
  const { view } = situation;
  const service = view.get("service", serviceId);
  const limit = historyLimit(situation);
  const kept: Task[] = [];
  for (const task of view.tasksOfService(serviceId)) {
    if (mayForget(situation, service, task)) {
      changes.push({ op: "remove", table: "task", id: task.ID });
    } else kept.push(task);
  }
  if (limit < 0 || kept.every(isLive)) return outcomeOf(changes);
  const runs = keptRuns(service);
  for (const { tasks } of runs ? slotsOf(kept, runKey) : slotsOf(crowded(kept, limit), placeKey)) {
    if (runs && !runs.has(tasks[0]!.JobIteration?.Index ?? 0)) {
      const ended = tasks.filter(({ Status }) => isTerminal(Status.State));
      for (const { ID } of ended) changes.push({ op: "remove", table: "task", id: ID });
      continue;
    }
    if (tasks.length <= limit) continue;
    // Always keep the slot's newest task. That task records whether the slot has done its work, and
    // how often the slot's tasks were restarted.
    const needed = service && lastBeforeRestart(service, tasks);
    const history = tasks.slice(1).filter((task) =>
      task !== needed && !isKept(view, service, task) && isHistory(service, task)
    );
    const surplus = Math.min(tasks.length - limit, history.length);
    for (const task of surplus > 0 ? history.slice(-surplus) : []) {
      changes.push({ op: "remove", table: "task", id: task.ID });
    }
  }
  return outcomeOf(changes);
}

/** Number of tasks that the store keeps for one slot. */
function historyLimit({ view }: Situation): number {
  return clusterOf(view)?.Spec.Orchestration?.TaskHistoryRetentionLimit ??
    CLUSTER_DEFAULTS.taskHistoryRetentionLimit;
}

/** The tasks of the slots that have more than `limit` tasks. */
function crowded(tasks: readonly Task[], limit: number): Task[] {
  const placeOf = (task: Task): number | string => task.Slot ?? task.NodeID ?? "";
  const counts = new Map<number | string, number>();
  for (const task of tasks) counts.set(placeOf(task), (counts.get(placeOf(task)) ?? 0) + 1);
  return tasks.filter((task) => counts.get(placeOf(task))! > limit);
}

function placeKey(task: Task): string {
  return task.Slot === undefined ? `node ${task.NodeID ?? ""}` : String(task.Slot);
}

/**
 * For a scheduled job, returns the indexes of the runs whose tasks are kept: the current run and
 * the runs listed in `Schedule.Runs`. Returns undefined for other services.
 */
function keptRuns(service: Service | undefined): ReadonlySet<number> | undefined {
  if (!service?.Schedule || !isJobMode(modeOf(service.Spec))) return undefined;
  return new Set([
    ...service.Schedule.Runs.flatMap(({ Index }) => Index ?? []),
    iterationOf(service),
  ]);
}

/** Groups a scheduled job's tasks by run and slot, so that each run has its own task history. */
function runKey(task: Task): string {
  return `${task.JobIteration?.Index ?? 0} ${placeKey(task)}`;
}

/**
 * Whether a task can be deleted. This is true for:
 * - a task that is marked for removal and has ended, was never assigned, or is on a down or removed
 *   node;
 * - an unmarked task that is orphaned and whose service was deleted.
 */
function mayForget({ view }: Situation, service: Service | undefined, task: Task): boolean {
  if (task.DesiredState !== "remove") return task.Status.State === "orphaned" && !service;
  if (isKept(view, service, task)) return false;
  if (task.NodeID === undefined || compareStates(task.Status.State, "assigned") < 0) return true;
  return isTerminal(task.Status.State) || isGone(view.get("node", task.NodeID));
}

const isKept = (view: View, service: Service | undefined, { Kept, NodeID = "" }: Task): boolean =>
  !!Kept && !!service && keepsContainers(service.Spec) && view.get("node", NodeID) !== undefined;

/** Whether a task is kept only as history, so that the history limit may delete it. */
function isHistory(service: Service | undefined, task: Task): boolean {
  const { State } = task.Status;
  if (service && isJobMode(modeOf(service.Spec)) && isTerminal(State)) {
    // An ended task is history once its run is no longer kept. This includes completed tasks, even
    // though `isWanted` is true for them.
    if (!isOfKeptRun(service, task)) return true;
    if (State === "complete") return false;
  }
  if (isWanted(task)) return false;
  if (service && countsAsFailure(service, task)) return false;
  return isTerminal(State) || compareStates(State, "assigned") < 0;
}

/**
 * True if the task belongs to the job's current run, or to an earlier run that the job's schedule
 * still lists. The completed tasks of these runs are part of each run's result.
 */
function isOfKeptRun(service: Service, task: Task): boolean {
  const index = task.JobIteration?.Index ?? 0;
  return keptRuns(service)?.has(index) ?? index === iterationOf(service);
}
