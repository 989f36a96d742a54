/** Counts a service's running and desired tasks: as Docker's API does, and as fleet shows them. */
import { modeOf, replicasOf, type Service } from "./service.ts";
import { compareStates } from "../tasks/task_state.ts";
import type { Task } from "../tasks/task.ts";
import type { View } from "../view.ts";
import { finishedTasks, resumes } from "../tasks/task_endings.ts";
import { isUp } from "../tasks/task_restarts.ts";
import { isStoppedAtEngine } from "../containers/engine_stop.ts";

export interface ReplicaCount {
  readonly running: number;
  readonly wanted: number;
  /** How many of the wanted tasks have done their work, and need not run. */
  readonly finished: number;
  /** How many of the wanted tasks a person has stopped with `docker stop`; absent if none. */
  readonly stopped?: number;
}

/** Running, desired and completed tasks, counted as Docker does for `service ls`. */
export function serviceStatus(
  view: View,
  service: Service,
): Record<"RunningTasks" | "DesiredTasks" | "CompletedTasks", number> & { StoppedTasks?: number } {
  const tasks = [...view.tasksOfService(service.ID)];
  // Each run of a job is an iteration, and only the tasks of the latest run are current.
  const iteration = service.JobStatus?.JobIteration.Index;
  const current = tasks.filter((task) =>
    iteration === undefined || task.JobIteration?.Index === iteration
  );
  const running = tasks.filter((task) => isRunning(view, task)).length;
  const completed = current.filter((task) => task.Status.State === "complete").length;
  const StoppedTasks = tasks.filter(isStoppedAtEngine).length;
  // Docker counts completions only for jobs.
  const finished = resumes(service.Spec) ? finishedTasks(service.Spec, tasks).length : 0;
  return {
    RunningTasks: running,
    DesiredTasks: desiredTasks(service, current),
    CompletedTasks: iteration === undefined ? finished : completed,
    ...(StoppedTasks > 0 ? { StoppedTasks } : {}),
  };
}

function desiredTasks({ Spec }: Service, current: readonly Task[]): number {
  switch (modeOf(Spec)) {
    case "replicated":
      return replicasOf(Spec);
    case "replicated-job":
      return Spec.Mode?.ReplicatedJob?.MaxConcurrent ?? 1;
    case "global":
      return current.filter((task) => task.DesiredState === "running").length;
    case "global-job":
      return current.filter((task) =>
        task.DesiredState === "complete" && compareStates(task.Status.State, "complete") < 0
      ).length;
  }
}

/**
 * The tasks that run, and that should run now. Docker's `DesiredTasks` is too high for a finished
 * job, and omits the nodes where the task of a global service waits for its restart.
 */
export function replicaCount(view: View, service: Service): ReplicaCount {
  const { RunningTasks, DesiredTasks, CompletedTasks, StoppedTasks } = serviceStatus(view, service);
  const tasks = [...view.tasksOfService(service.ID)];
  const { Global, ReplicatedJob: job } = service.Spec.Mode ?? {};
  const completionsLeft = job
    ? (job.TotalCompletions ?? job.MaxConcurrent ?? 1) - CompletedTasks
    : Infinity;
  const isWanted = (task: Task) => compareStates(task.DesiredState, "complete") <= 0;
  const globalNodes = Global ? new Set(tasks.filter(isWanted).map(({ NodeID }) => NodeID)).size : 0;
  return {
    running: RunningTasks,
    wanted: Math.max(globalNodes, Math.min(DesiredTasks, completionsLeft)),
    finished: finishedTasks(service.Spec, tasks).length,
    ...(StoppedTasks ? { stopped: StoppedTasks } : {}),
  };
}

export const isRunning = (view: View, task: Task): boolean =>
  isUp(task.Status) && onLiveNode(view, task);

/** Returns false if the task's node is down. The last reported status of such a task is stale. */
function onLiveNode(view: View, task: Task): boolean {
  return view.get("node", task.NodeID ?? "")?.Status.State !== "down";
}
