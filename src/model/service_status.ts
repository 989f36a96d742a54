import type { Service } from "./service.ts";
import { modeOf, replicasOf } from "./service.ts";
import { compareStates } from "./task_state.ts";
import type { Task } from "./task.ts";
import type { View } from "./view.ts";
import { finishedTasks, resumes } from "./task_endings.ts";

/** Running, desired and completed tasks, counted as Docker does for `service ls`. */
export function serviceStatus(
  view: View,
  service: Service,
): Record<"RunningTasks" | "DesiredTasks" | "CompletedTasks", number> {
  const tasks = [...view.tasksOfService(service.ID)];
  const mode = modeOf(service.Spec);
  const iteration = service.JobStatus?.JobIteration.Index;
  const current = tasks.filter((task) =>
    iteration === undefined || task.JobIteration?.Index === iteration
  );
  const running =
    tasks.filter((task) => task.Status.State === "running" && onLiveNode(view, task)).length;
  const completed = current.filter((task) => task.Status.State === "complete").length;
  const wanted = mode === "replicated"
    ? replicasOf(service.Spec)
    : mode === "replicated-job"
    ? service.Spec.Mode?.ReplicatedJob?.MaxConcurrent ?? 1
    : current.filter((task) =>
      mode === "global"
        ? task.DesiredState === "running"
        : task.DesiredState === "complete" && compareStates(task.Status.State, "complete") < 0
    ).length;
  // Docker counts completions only for jobs.
  const finished = resumes(service.Spec) ? finishedTasks(service.Spec, tasks).length : 0;
  return {
    RunningTasks: running,
    DesiredTasks: wanted,
    CompletedTasks: iteration === undefined ? finished : completed,
  };
}

/**
 * Returns false if the task's node is down. The last reported status of such a task is stale.
 */
function onLiveNode(view: View, task: Task): boolean {
  return view.get("node", task.NodeID ?? "")?.Status.State !== "down";
}
