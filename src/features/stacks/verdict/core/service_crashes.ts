/**
 * Decides whether the crashes of a service's tasks fail its deployment. The rules change once all
 * services have met the goal, at the deployment's `ReachedAt`.
 */
import { timeMs } from "@/src/model/meta.ts";
import { isJobMode, modeOf } from "@/src/model/services/service.ts";
import { isEvicted, type Task } from "@/src/model/tasks/task.ts";
import { mayFinish } from "@/src/model/tasks/task_endings.ts";
import { startedMs, withCrashes } from "@/src/model/tasks/task_restarts.ts";
import type { Subject } from "./assessed_service.ts";

/** A failed deployment has recovered once all tasks have run for this long. */
export const RECOVERED_MS = 60_000;
/** A takeover from Compose gives up after so many failed tasks, because the project is down. */
const MAX_TAKEOVER_FAILURES = 4;
/**
 * It also gives up after so many restarts of a container. These take about as long as the failed
 * tasks, because their back-off begins at 100 ms.
 */
const MAX_TAKEOVER_RESTARTS = 7;
const KEEPS_FAILING = "its tasks keep failing";

/**
 * Why crashes fail the service, or undefined if they do not. Until the goal is met, one crash
 * decides nothing, because many apps exit until their database answers.
 */
export function crashOf(subject: Subject): string | undefined {
  const { deployment, service } = subject;
  if (subject.loops.has(service.ID)) return KEEPS_FAILING;
  if (deployment.ReachedAt) return crashAfterGoal(subject);
  // `FailsFast` marks a takeover from Compose or a safe update, during which the app is down.
  if (!deployment.FailsFast) return undefined;
  return hasCrashedTooOften(subject) ? KEEPS_FAILING : undefined;
}

function hasCrashedTooOften(subject: Subject): boolean {
  const { state } = subject;
  const restarts = state.tasks.reduce((sum, { Status }) => sum + (Status.Restarts?.Count ?? 0), 0);
  return crashedTasks(subject).length >= MAX_TAKEOVER_FAILURES ||
    restarts >= MAX_TAKEOVER_RESTARTS;
}

/** A crash after the goal counts until the task that followed it has run for a while. */
function crashAfterGoal(subject: Subject): string | undefined {
  const { deployment, service, state, nowMs } = subject;
  // The crash of an unchanged service counts only if the deployment has changed nothing at all.
  // Repeating a deployment must not clear the record of a version that crashes.
  const crashesCount = subject.isChanged || !deployment.Services.some(({ Changed }) => Changed);
  const hasRecovered = state.sinceMs !== undefined && state.sinceMs + RECOVERED_MS <= nowMs;
  if (!crashesCount || service.Schedule || hasRecovered) return undefined;
  const crash = crashedTasks(subject).find((task) =>
    task.RunningAt && timeMs(task.Status.Timestamp) >= timeMs(deployment.ReachedAt)
  );
  if (!crash) return undefined;
  const seconds = Math.round((timeMs(crash.Status.Timestamp) - startedMs(crash)) / 1000);
  return `a task has ended ${Math.max(0, seconds)} s after its start`;
}

/**
 * The tasks that have crashed. A clean exit counts too, if the service must keep running. An
 * "evicted" task does not count, because a person or its node has ended it.
 */
function crashedTasks({ service: { Spec }, state }: Subject): Task[] {
  return withCrashes(state.tasks).filter((task) => {
    const { State } = task.Status;
    const endedEarly = State === "complete" && !mayFinish(Spec) && !isJobMode(modeOf(Spec));
    return (State === "failed" || State === "rejected" || endedEarly) && !isEvicted(task);
  });
}
