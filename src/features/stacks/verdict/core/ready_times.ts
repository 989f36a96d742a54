/**
 * Foresees when a service meets its deployment's goal, and when it counts as stable. The "monitor
 * time" is how long a new task must run before it counts as working.
 */
import { NS_PER_MS } from "@/src/base/duration.ts";
import { isRollingOut } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { withCrashes } from "@/src/model/tasks/task_restarts.ts";
import type { Subject } from "./assessed_service.ts";

/** Tasks must run for this long, unless the service has a monitor time. */
const STABLE_MS = 5_000;
/** How long `fleet up` watches a new task: enough to notice a program that refuses its settings. */
const QUICK_MS = 500;
/** An update ends within this time after its last monitor time, unless its delay is longer. */
const UPDATE_END_MS = 1_000;
/** The time of something that cannot be foreseen yet. It is later than any other time. */
export const NOT_YET = Infinity;
/** The time of something that needs no waiting. It is earlier than any other time. */
export const AT_ONCE = 0;

/** When a service that has not failed meets the goal. */
export function readyTimeMs(subject: Subject, sinceMs: number | undefined): number {
  const { state, isChanged } = subject;
  if (sinceMs === undefined) return NOT_YET;
  if (subject.rollout === "rollback_started") return NOT_YET;
  if (goalNeedsHealth(subject) && !state.isHealthy) return NOT_YET;
  if (!goalNeedsMonitorTime(subject)) return sinceMs + (isChanged ? QUICK_MS : 0);
  if (!isUpdating(subject)) return monitorEndMs(subject, sinceMs);
  if (state.hasOldTasks) return NOT_YET;
  return monitorEndMs(subject, sinceMs) + UPDATE_END_MS;
}

/** When a service that has not failed counts as stable. */
export function stableTimeMs(subject: Subject, sinceMs: number | undefined): number {
  if (sinceMs === undefined || !subject.state.isHealthy || isUpdating(subject)) return NOT_YET;
  return monitorEndMs(subject, sinceMs);
}

/** Since when the service runs. Undefined if it does not, or must first complete its work. */
export function runsSinceMs({ service, state, neededAs }: Subject): number | undefined {
  // Another service needs this one to complete, as with a migration. If that dependent has not
  // changed, it simply runs on, so only this wait notices a failure.
  const isUnfinished = !service.Schedule &&
    neededAs.some(({ condition }) => condition === "service_completed_successfully") &&
    state.tasks.some(({ DesiredState }) => DesiredState === "running");
  return isUnfinished ? undefined : state.sinceMs;
}

/** The goal `started` needs a healthy service only if a dependent requires that. */
export function goalNeedsHealth({ deployment, neededAs }: Subject): boolean {
  if (deployment.Goal !== "started") return true;
  return neededAs.some(({ condition, required }) => required && condition === "service_healthy");
}

function goalNeedsMonitorTime({ deployment, service, state, isChanged }: Subject): boolean {
  // `FailsFast` marks a takeover from Compose or a safe update.
  if (deployment.Goal === "stable" || deployment.FailsFast) return true;
  // A program that keeps crashing can outlast the quick wait, above all on a slow machine.
  if (deployment.Goal === "healthy" && withCrashes(state.tasks).some(isCrash)) return true;
  return isChanged && Boolean(service.Spec.UpdateConfig);
}

const isCrash = ({ Status, RunningAt }: Task): boolean =>
  Status.State === "failed" && RunningAt !== undefined;

const isUpdating = ({ isChanged, service }: Subject): boolean => isChanged && isRollingOut(service);

/** When the tasks have run for their monitor time. A completed rollout has waited for that. */
function monitorEndMs({ service, rollout }: Subject, sinceMs: number): number {
  if (rollout === "completed") return sinceMs;
  const monitorMs = (service.Spec.UpdateConfig?.Monitor ?? 0) / NS_PER_MS;
  return sinceMs + (monitorMs || STABLE_MS);
}
