/**
 * Rewords the result of a safe update whose new version has destroyed its own data. The checkpoint
 * brings that data back, so the usual advice to restore or reset it would do harm.
 */
import { timeMs } from "@/src/model/meta.ts";
import { isEvicted, type Task, waitOf } from "@/src/model/tasks/task.ts";
import { withCrashes, withoutTaskWord } from "@/src/model/tasks/task_restarts.ts";
import type { View } from "@/src/model/view.ts";
import type { Deployment, Progress } from "../../records/model/stack.ts";
import { reasonOf } from "./deployment_verdict.ts";
import { MAX_SENTENCE_CHARS } from "../../versions/core/keep_version.ts";
import { withCause } from "@/src/base/errors.ts";

/** The deployment, with a plain reason in place of each advice about lost data. */
export function withoutDataAdvice(view: View, deployment: Deployment): Deployment {
  const Services = deployment.Services.map((progress) => reworded(view, progress));
  const isUnchanged = Services.every((progress, index) => progress === deployment.Services[index]);
  if (isUnchanged) return deployment;
  return { ...deployment, Services, ...(deployment.Reason && { Reason: reasonOf(Services) }) };
}

/** One service's part of the result, with another `Reason` if its new tasks have lost data. */
function reworded(view: View, progress: Progress): Progress {
  const service = view.get("service", progress.ID);
  // A safe update keeps the service's ports and domains closed while it tries the new version.
  const isOnTrial = service?.Hold === "closed";
  if (!progress.Reason || !isOnTrial) return progress;
  // `progress.Spec` is the version of the spec that this deployment has written.
  const newTasks = [...view.tasksOfService(service.ID)]
    .filter(({ SpecVersion }) => (SpecVersion?.Index ?? 0) === progress.Spec);
  const damage = damageOf(newTasks);
  if (!damage) return progress;
  const loss = `the new version ${damage} its data`;
  const { Trouble: _trouble, ...rest } = progress;
  const ended = lastEnded(newTasks);
  if (!ended) return { ...rest, Reason: loss };
  const Err = (ended.Status.Err ?? "task: exit (0)").slice(0, MAX_SENTENCE_CHARS);
  return {
    ...rest,
    Reason: withCause(`${loss} and ended`, withoutTaskWord(Err)),
    Trouble: { Task: ended.ID, Err },
  };
}

/** What has happened to the data, if one of the tasks waits for it. */
function damageOf(tasks: readonly Task[]): "emptied" | "replaced" | undefined {
  const kinds = tasks.map((task) => waitOf(task)?.Kind);
  if (kinds.includes("data-missing")) return "emptied";
  return kinds.includes("data-other") ? "replaced" : undefined;
}

/** The task whose program has ended or crashed last. */
function lastEnded(tasks: Task[]): Task | undefined {
  return withCrashes(tasks)
    .filter((task) => ["failed", "complete"].includes(task.Status.State) && !isEvicted(task))
    .sort((a, b) => timeMs(b.Status.Timestamp) - timeMs(a.Status.Timestamp))[0];
}
