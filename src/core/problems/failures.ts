import { timeMs } from "../../model/meta.ts";
import type { View } from "../../model/view.ts";
import { DATA_MOVES, isEvicted, type Task } from "../../model/tasks/task.ts";
import { modeOf, replicasOf, type Service } from "../../model/services/service.ts";
import { compareStates } from "../../model/tasks/task_state.ts";
import { isUp, withCrashes, withoutTaskWord } from "../../model/tasks/task_restarts.ts";
import { isStoppedAtEngine } from "../../model/containers/engine_stop.ts";

/** A slot that failed within `SERIES_MS` has recovered when its task has run for `STEADY_MS`. */
const STEADY_MS = 10_000;
const SERIES_MS = 120_000;
/** This many restarts by a node are a loop. */
const LOOP_RESTARTS = 3;

export const sinceMs = (task: Task): number => timeMs(task.Status.Timestamp ?? task.CreatedAt);
export const isFailed = ({ Status }: Task): boolean =>
  ["failed", "rejected"].includes(Status.State);
/** False for a task that was replaced or removed. */
export const isWanted = (task: Task): boolean => compareStates(task.DesiredState, "complete") <= 0;
export const newestFirst = (a: Task, b: Task): number => timeMs(b.CreatedAt) - timeMs(a.CreatedAt);
export const logOf = (task: Task | undefined): string | undefined =>
  task?.Status.ContainerStatus?.ContainerID ? task.ID : undefined;

/** A program that keeps crashing after half a minute must outlast that time. */
function steadyMs({ Status }: Task): number {
  const { Count = 0, RanMs = 0 } = Status.Restarts ?? {};
  return Count >= LOOP_RESTARTS && RanMs < SERIES_MS ? Math.max(STEADY_MS, 2 * RanMs) : STEADY_MS;
}

/** A server that keeps ending with 0 is down, too. With a delay, people repeat a job on purpose. */
function withLoopError(task: Task): Task {
  const { Restarts } = task.Status;
  if (!Restarts || Restarts.InARow <= LOOP_RESTARTS || task.Spec.RestartPolicy?.Delay) return task;
  const Err = Restarts.Err ?? "its program keeps ending with exit code 0";
  return { ...task, Status: { ...task.Status, Restarts: { ...Restarts, Err } } };
}

/** The last failed task of each slot that has not recovered, and does not wait for a node. */
export function failures(view: View, { ID, Spec }: Service, nowMs: number): Task[] {
  const tasks = withCrashes(Array.from(view.tasksOfService(ID), withLoopError));
  const mode = modeOf(Spec);
  const replicas = mode === "replicated" ? replicasOf(Spec) : Infinity;
  if (replicas === 0 || !tasks.some(isFailed)) return [];
  const isGlobal = mode.startsWith("global");
  const slots = Map.groupBy(tasks.sort(newestFirst), (task) => isGlobal ? task.NodeID : task.Slot);
  const found: Task[] = [];
  const ended: Task[] = [];
  let alive = 0;
  for (const slot of slots.values()) {
    // If the last run of a job has failed, ignore earlier runs that have completed.
    const isOver = mode.endsWith("-job") && isFailed(slot[0]!);
    const current = slot.filter((t) => isWanted(t) && !(isOver && t.Status.State === "complete"));
    const spec = (current[0] ?? slot[0]!).SpecVersion?.Index;
    const failed = slot.find((task) => isFailed(task) && task.SpecVersion?.Index === spec);
    if (current.length > 0) alive++;
    // A stop for work on the data is no failure, and the failures before it are over.
    if (!failed || failed.Status.Err === DATA_MOVES) continue;
    // A start can be in the future after the clock was set back.
    const isSteady = (task: Task) => Math.abs(nowMs - sinceMs(task)) >= steadyMs(task);
    // A stop from outside, as at the end of a lease, is no sign of a crash loop.
    const isSeriesOver = isEvicted(failed) || nowMs - sinceMs(failed) > SERIES_MS;
    const isPast = (task: Task) =>
      task.Status.State === "complete" || isStoppedAtEngine(task) ||
      (task.Status.State === "pending" && task.DesiredState !== "ready") ||
      (isUp(task.Status) &&
        (isSteady(task) || isSeriesOver));
    const node = view.get("node", failed.NodeID ?? "");
    const isActive = node?.Status.State === "ready" &&
      (node.Spec.Availability ?? "active") === "active";
    if (current.length > 0 && !current.some(isPast)) found.push(failed);
    if (current.length === 0 && failed === slot[0] && (!isGlobal || isActive)) ended.push(failed);
  }
  // Failed tasks beyond the number of missing replicas are left over from before a scale-down.
  return [...found, ...ended.slice(0, Math.max(0, replicas - alive))];
}

const NAMED_REASONS = 3;

export const reasonOf = ({ Status }: Task): string =>
  withoutTaskWord(Status.Err || Status.Message || Status.State);
export const reasonsOf = (tasks: readonly Task[]): string =>
  [...new Set(tasks.map(reasonOf))].sort().slice(0, NAMED_REASONS).join("; ");
