/** Reads the state of each replica from its tasks. `core/serving` judges the service by them. */
import { firstRunMs } from "../../model/tasks/clean_exits.ts";
import { waitsForPerson } from "../../model/data/data_waits.ts";
import { timeMs } from "../../model/meta.ts";
import {
  type Readiness,
  READINESS_STATES,
  type ReadinessState,
} from "../../model/services/readiness.ts";
import { isPaused, replicasOf, type Service } from "../../model/services/service.ts";
import { isStopped } from "../../model/services/stopped.ts";
import { isEvicted, type Task, waitOf, wasRefused } from "../../model/tasks/task.ts";
import { poorHealth } from "../../model/tasks/task_health.ts";
import { DOWN, errorWithRestarts } from "../../model/tasks/task_restarts.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import { isOnNode } from "../../model/tasks/task_transitions.ts";
import type { View } from "../../model/view.ts";
import { nodeTestOf } from "./global.ts";
import { getsTasks, type ServiceState, stateOf } from "./service_state.ts";
import { isGone, isLive, isWanted, slotsOf } from "./slots.ts";
import { isStranded } from "./stranded.ts";
import { isStoppedAtEngine } from "../../model/containers/engine_stop.ts";
import { isOfVersion } from "./restart.ts";

/** The service's tasks that occupy a node which is up. */
export const presentTasks = (view: View, serviceId: string): Task[] =>
  [...view.tasksOfService(serviceId)].filter(({ Status, NodeID = "" }) =>
    isOnNode(Status.State) && !isGone(view.get("node", NodeID))
  );

/**
 * @param sinceMs earlier refusals of a start do not count, because their cause may be mended
 * @param state the service's tasks, if the caller has read them already
 */
export function readinessOf(
  view: View,
  service: Service,
  sinceMs = 0,
  state?: ServiceState,
): Readiness {
  const rank = ({ State }: Readiness): number => READINESS_STATES.indexOf(State);
  return replicaReadiness(view, service, sinceMs, state)
    .reduce((worst, one) => rank(one) < rank(worst) ? one : worst, { State: "idle" });
}

/** One entry for each replica that has a task, and one for all that lack it. */
export function replicaReadiness(
  view: View,
  service: Service,
  sinceMs = 0,
  state?: ServiceState,
): Readiness[] {
  if (isStopped(service.Spec) || service.Hold === "stopped") return [stopReadiness(view, service)];
  const live = [...view.tasksOfService(service.ID)].filter(isLive);
  const isBetweenRuns = service.Schedule && live.length === 0;
  if (replicasOf(service.Spec) === 0 || isBetweenRuns) return [];

  const { tasks, hasOldTasks } = state ?? stateOf(view, service, false, firstRunMs(service));
  const own = tasks.filter((task) => counts(view, service, task));
  const replicas = readinessOfSlots(view, service, own, sinceMs);
  if (replicas.length >= replicasOf(service.Spec) && !hasOldTasks) return replicas;
  return [...replicas, readinessOfMissing(service, live, own)];
}

function stopReadiness(view: View, service: Service): Readiness {
  const isStopping = presentTasks(view, service.ID).some(({ CreateOnly }) => !CreateOnly);
  return { State: isStopping ? "stopping" : "stopped" };
}

function readinessOfSlots(
  view: View,
  service: Service,
  own: readonly Task[],
  sinceMs: number,
): Readiness[] {
  const slots = slotsOf(own, ({ Slot, NodeID }) => String(Slot ?? NodeID))
    .map(({ tasks }) => tasks);
  const isRenewed = slots.some((slot) => awaitsDecision(service, slot)) && getsTasks(view, service);
  const getsSuccessor = (task: Task): boolean =>
    isWanted(task)
      ? isStranded(view, service, task)
      : isRenewed || task.Renew === "start" || hasLostSuccessor(view, task);
  return slots.map((slot) => {
    const task = slot.find(isWanted) ?? slot[0]!;
    return getsSuccessor(task) ? entry("starting", task) : readinessOfTask(task, slot, sinceMs);
  });
}

/** Whether the slot's next task is on a node that has just gone down, and has yet to be replaced. */
function hasLostSuccessor(view: View, { ServiceID = "", Slot }: Task): boolean {
  return Slot !== undefined &&
    [...view.tasksOfService(ServiceID)].some((task) =>
      task.Slot === Slot && isWanted(task) &&
      view.get("node", task.NodeID ?? "")?.Status.State === "down"
    );
}

/**
 * Whether the orchestrator has yet to decide on a slot without a wanted task. It shuts a task down
 * together with its decision, but a new spec can change that.
 */
function awaitsDecision(service: Service, slot: readonly Task[]): boolean {
  if (slot.some(isWanted)) return false;
  const newest = slot[0]!;
  return !isOfVersion(service, newest) || newest.Status.State === "shutdown";
}

/** @param slot newest first */
function readinessOfTask(task: Task, slot: readonly Task[], sinceMs: number): Readiness {
  const refused = lastingRefusal(task, slot, sinceMs);
  if (refused) return entry("blocked", task, refused);
  const state = stateOfTask(task, slot);
  // A task that has not run yet restarts because the task before it has crashed.
  const followsCrash = state === "restarting" && !task.RunningAt;
  return entry(state, task, followsCrash ? slot[1] : task);
}

/** @param cause the task whose error explains the state */
function entry(State: ReadinessState, task: Task, cause = task): Readiness {
  const Reason = task.Renew ? undefined : errorWithRestarts(cause.Status);
  return { State, Task: task.ID, ...(Reason && { Reason }) };
}

/** Replicas without a task are on their way, unless a paused update keeps other tasks in place. */
function readinessOfMissing(
  service: Service,
  live: readonly Task[],
  own: readonly Task[],
): Readiness {
  const isStuck = isPaused(service) && live.length > own.filter(isLive).length;
  if (!isStuck) return { State: "starting" };
  return { State: "blocked", Reason: service.UpdateStatus?.Message ?? "" };
}

/** A global service has no replica on a node that it has left, or that cannot run its image. */
function counts(view: View, service: Service, task: Task): boolean {
  if (task.DesiredState === "remove" || task.CreateOnly) return false;
  if (!service.Spec.Mode?.Global) return true;
  if (isWanted(task)) return waitOf(task)?.Kind !== "platform";
  const node = view.get("node", task.NodeID ?? "");
  return !!node && nodeTestOf(view, service)(node);
}

/** One refusal can pass, so it takes two in a row, or one that the leader has made the last. */
function lastingRefusal(task: Task, slot: readonly Task[], sinceMs: number): Task | undefined {
  if (!isWanted(task)) return wasRefused(task) ? task : undefined;
  const tried = slot.filter(({ Status: { State }, CreatedAt }) =>
    (State === "running" || isTerminal(State) && State !== "shutdown") &&
    timeMs(CreatedAt) >= sinceMs
  ).slice(0, 2);
  return tried.length === 2 && tried.every(wasRefused) ? tried[0] : undefined;
}

/** @param slot newest first */
function stateOfTask(task: Task, slot: readonly Task[]): ReadinessState {
  const { Status, DesiredState } = task;
  if (Status.State === "complete" && DesiredState !== "running") return "finished";
  if (!isWanted(task)) return isTerminal(Status.State) ? "failed" : "starting";
  if (isStoppedAtEngine(task)) return "stopped";
  // The leader has yet to decide on a successor.
  if (isTerminal(Status.State) || Status.Message === DOWN.exited) return "starting";
  if (Status.State === "running") {
    const health = poorHealth(Status);
    // The first report of a program that has ended at once does not tell whether it runs again.
    const isUntold = Status.Message === DOWN.restarting && !Status.Restarts && !Status.Err;
    if (health === "down") return isUntold ? "starting" : "restarting";
    return health === "starting" ? "checking" : health ?? "running";
  }
  if (waitOf(task)) return waitsForPerson(task) ? "blocked" : "waiting";
  const last = slot.find(({ Status }) => isTerminal(Status.State));
  const hasCrashed = task.NotBefore && !(last && (wasRefused(last) || isEvicted(last)));
  return hasCrashed ? "restarting" : "starting";
}
