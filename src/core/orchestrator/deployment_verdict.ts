/** The result of a deployment that no client waits for, such as one from the dashboard. */
import type { Config } from "../../model/config.ts";
import { timeMs } from "../../model/meta.ts";
import { versionsOfSameStack } from "../../model/relations.ts";
import { isJobMode, isPaused, isRollingOut, modeOf, replicasOf } from "../../model/service.ts";
import type { Service } from "../../model/service.ts";
import { stackParts } from "../../model/stack_parts.ts";
import { deploymentResult, stackVersionOf } from "../../model/stack_version.ts";
import type { Verdict } from "../../model/stack_version.ts";
import type { Task } from "../../model/task.ts";
import { failedForGood, finishedTasks } from "../../model/task_endings.ts";
import { healthFailure, poorHealth } from "../../model/task_health.ts";
import type { View } from "../../model/view.ts";
import { isDirty } from "./dirty.ts";

/** Tasks must run for this long. The orchestrator has the same time to act on the deployment. */
const STABLE_MS = 5_000;
/** The default of `stack deploy --timeout`. */
const TIMEOUT_MS = 600_000;

/** Returns undefined while the result is open. */
export function deploymentVerdict(view: View, kept: Config, nowMs: number): Verdict | undefined {
  const { Labels } = kept.Spec;
  const isNewer = ({ Spec }: Config) =>
    stackVersionOf(Spec.Labels)! > stackVersionOf(Labels)! &&
    deploymentResult(Spec.Labels) !== "aborted";
  if (versionsOfSameStack(view, kept).some(isNewer)) return { Result: "replaced" };
  const ageMs = nowMs - timeMs(kept.CreatedAt);
  if (ageMs < STABLE_MS) return undefined;
  const changed = new Set(stackParts(Labels, "changed").map(({ name }) => name));
  const failures: string[] = [];
  let isOpen = false;
  for (const { name } of stackParts(Labels, "image")) {
    const service = view.byName("service", name);
    if (!service) return { Result: "failed", Reason: `${name}: the service was removed` };
    const all = [...view.tasksOfService(service.ID)];
    const tasks = all.filter((one) => !isDirty(service, one, view.get("node", one.NodeID ?? "")));
    const failure = failureOf(service, tasks, changed.has(name)) ?? healthFailure(tasks);
    if (failure === undefined && hasConverged(service, tasks, nowMs)) continue;
    if (failure === undefined && ageMs < TIMEOUT_MS) isOpen = true;
    else {
      const why = failure ?? `did not converge within ${TIMEOUT_MS / 1000} s`;
      failures.push([name, why, newestError(all)].filter(Boolean).join(": "));
    }
  }
  if (failures.length > 0) return { Result: "failed", Reason: failures.join("\n") };
  return isOpen ? undefined : { Result: "converged" };
}

function failureOf(service: Service, tasks: Task[], isChanged: boolean): string | undefined {
  const { State = "", Message } = service.UpdateStatus ?? {};
  // An unchanged service has the status of an earlier update.
  if (isChanged && (isPaused(service) || State.startsWith("rollback"))) return Message ?? State;
  if (service.Schedule || isRollingOut(service)) return undefined;
  return failedForGood(service.Spec, tasks) && "a task has failed, and is not restarted";
}

function hasConverged(service: Service, tasks: Task[], nowMs: number): boolean {
  const { Spec, Schedule } = service;
  if (isRollingOut(service)) return false;
  if (isJobMode(modeOf(Spec))) {
    return Schedule !== undefined ||
      tasks.every((task) =>
        task.Status.State === "complete" || ["shutdown", "remove"].includes(task.DesiredState)
      );
  }
  const wanted = tasks.filter(({ DesiredState }) => ["ready", "running"].includes(DesiredState));
  const isStable = ({ Status }: Task) =>
    Status.State === "running" && !poorHealth(Status) &&
    nowMs - timeMs(Status.Timestamp) >= STABLE_MS;
  const count = modeOf(Spec) === "global" || Schedule ? 0 : replicasOf(Spec);
  return wanted.every(isStable) && wanted.length + finishedTasks(Spec, tasks).length >= count;
}

function newestError(tasks: readonly Task[]): string | undefined {
  return tasks.filter(({ Status }) => Status.Err)
    .sort((a, b) => timeMs(b.CreatedAt) - timeMs(a.CreatedAt) || (a.ID < b.ID ? -1 : 1))[0]
    ?.Status.Err;
}
