/**
 * Rules for services whose tasks may end without being replaced, because of their restart policy.
 */
import { restartPolicyOf } from "../services/defaults.ts";
import { ownLabel } from "../labels/own_labels.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import type { Task } from "./task.ts";
import { compareStates } from "./task_state.ts";
import { isJobMode, modeOf, type Service } from "../services/service.ts";

/**
 * Service label that says which tasks start again.
 * - `true`: the restart condition `none` applies only if the program itself ends. A task that could
 *   not be prepared, or that a reboot, a drain or a backup has ended, starts again.
 * - `always`: a container that a person has stopped with `docker stop` starts again when the engine
 *   restarts.
 */
export const RESUME_LABEL = "fleet.resume";

export const resumes = (spec: ServiceSpec): boolean =>
  ownLabel(spec.Labels, RESUME_LABEL) === "true";

/** Whether a task must not be started a second time, whatever has ended it. */
export const runsAtMostOnce = (spec: ServiceSpec): boolean =>
  restartPolicyOf(spec).Condition === "none" && !resumes(spec);

/** Whether a task that exits with 0 has done its work. */
export const mayFinish = (spec: ServiceSpec): boolean => restartPolicyOf(spec).Condition !== "any";

/**
 * The last task of each slot that has ended for good. The orchestrator shuts a task down in the
 * same change that creates its successor, so a slot with only such tasks gets no other.
 */
export function lastTasks(spec: ServiceSpec, tasks: Iterable<Task>): Task[] {
  if (!mayFinish(spec) && restartPolicyOf(spec).MaxAttempts === 0) return [];
  const remaining = [...tasks].filter(({ DesiredState }) => DesiredState !== "remove");
  const slots = Map.groupBy(ofNewestRun(remaining), ({ Slot, NodeID }) => Slot ?? NodeID);
  return [...slots.values()]
    .filter((slot) => slot.every(({ DesiredState }) => DesiredState === "shutdown"))
    .map(newestTask);
}

/** The tasks of a job's newest run. For any other service, all tasks. */
function ofNewestRun(tasks: readonly Task[]): Task[] {
  const runOf = (task: Task) => task.JobIteration?.Index ?? 0;
  const newestRun = tasks.reduce((newest, task) => Math.max(newest, runOf(task)), 0);
  return tasks.filter((task) => runOf(task) === newestRun);
}

const newestTask = (tasks: readonly Task[]): Task =>
  tasks.reduce((a, b) => a.CreatedAt > b.CreatedAt ? a : b);

/** A task that has failed, and that the restart policy does not replace. */
export const failedForGood = (spec: ServiceSpec, tasks: Iterable<Task>): Task | undefined =>
  lastTasks(spec, tasks).find(({ Status }) => ["failed", "rejected"].includes(Status.State));

/** The last tasks of the slots that have done their work. A job counts its own completions. */
export const finishedTasks = (spec: ServiceSpec, tasks: Iterable<Task>): Task[] =>
  mayFinish(spec) ? lastTasks(spec, tasks).filter(({ Status }) => Status.State === "complete") : [];

/**
 * Whether the task belongs to a run of a scheduled service that ends by itself. A change of the
 * service then applies from the next run on: it neither ends this run nor repeats it. Only a forced
 * update, as each run makes one, replaces the task.
 */
export function keepsSpecOfRun(service: Service, task: Task): boolean {
  const { Schedule, Spec } = service;
  if (!Schedule || isJobMode(modeOf(Spec)) || !mayFinish(Spec)) return false;
  if ((Spec.TaskTemplate?.ForceUpdate ?? 0) !== (task.Spec.ForceUpdate ?? 0)) return false;
  if (compareStates(task.Status.State, "starting") < 0) return false;
  if (task.Status.State === "complete" || restartPolicyOf(Spec).Condition === "none") return true;
  // With `on-failure`, a task outside of a run may be a server that is restarted on schedule.
  const currentRun = Schedule.Runs.findLast(({ State }) => State === "running");
  return (task.SpecVersion?.Index ?? 0) >= (currentRun?.Index ?? Infinity);
}
