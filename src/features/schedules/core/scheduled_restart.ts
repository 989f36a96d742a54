import { restartPolicyOf } from "@/src/model/services/defaults.ts";
import { workingSchedule } from "@/src/model/services/schedule.ts";
import {
  forced,
  isPaused,
  isRollingOut,
  modeOf,
  replicasOf,
  type Service,
} from "@/src/model/services/service.ts";
import type { ServiceMode } from "@/src/model/services/service_spec.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { Draft } from "@/src/core/orchestrator/draft.ts";
import { endRun, errorOf, lastBeforeRestart, openRestart } from "@/src/core/orchestrator/runs.ts";
import { isLive, nodeKey, type Slot, slotKey, slotsOf } from "@/src/core/orchestrator/slots.ts";
import { isUp } from "@/src/model/tasks/task_restarts.ts";
import { restartsInPlace } from "@/src/model/containers/kept_containers.ts";
import { restartsField } from "@/src/core/control/new_spec.ts";

/**
 * Starts a scheduled run of a service that is not a job. A server keeps its containers as in any
 * restart, and a program that ends gets new ones. The returned `index` is the new spec version.
 *
 * An existing `PreviousSpec` is kept, so that a rollback still undoes the last real update.
 */
export function restartedOnSchedule(
  service: Service,
  replicas: number,
): { service: Service; index: number } {
  const { UpdateStatus: _, Trace: __, RestartsFrom: ___, ...rest } = service;
  const { Spec } = service;
  const index = Math.max(service.SpecVersion?.Index ?? 0, service.PreviousSpecVersion?.Index ?? 0) +
    1;
  const mode: ServiceMode = modeOf(Spec) === "global"
    ? { Global: {} }
    : { Replicated: { Replicas: replicas } };
  const next = { ...forced(Spec), Mode: mode };
  const isInPlace = restartsInPlace(Spec) && restartPolicyOf(Spec).Condition === "any";
  const keepsTarget = service.PreviousSpec !== undefined;
  return {
    index,
    service: {
      ...rest,
      Spec: next,
      ...restartsField(service, next, isInPlace ? "stop-first" : undefined),
      SpecVersion: { Index: index },
      ...(keepsTarget ? {} : {
        PreviousSpec: Spec,
        PreviousSpecVersion: service.SpecVersion ?? { Index: 0 },
      }),
    },
  };
}

/**
 * Records the result of a scheduled restart. For a long-running service, the run is complete once
 * the new tasks are running. For other services, the run ends when the new tasks have exited.
 */
export function judgeRestart(draft: Draft): void {
  const { service } = draft;
  const since = openRestart(service);
  if (since === undefined || draft.isFull) return;
  const state = service.UpdateStatus?.State ?? "";
  if (isPaused(service) || state.startsWith("rollback")) {
    return endRun(draft, since, "failed", service.UpdateStatus?.Message);
  }
  const global = modeOf(service.Spec) === "global";
  const slots = slotsOf(draft.tasks(), global ? nodeKey : slotKey);
  const newest = slots.flatMap(({ tasks }) =>
    tasks.filter((task) => (task.SpecVersion?.Index ?? 0) >= since)[0] ?? []
  );
  if (newest.length < (global ? 1 : replicasOf(service.Spec))) return;
  if (restartPolicyOf(service.Spec).Condition === "any" || hasStopped(service, slots)) {
    const serves = newest.every((task) => isUp(task.Status) || !isLive(task));
    if (serves && !isRollingOut(service)) endRun(draft, since, "complete");
  } else if (newest.every(({ Status }) => isTerminal(Status.State))) {
    const failed = newest.some(({ Status }) => Status.State !== "complete");
    endRun(draft, since, failed ? "failed" : "complete", failed ? errorOf(newest) : undefined);
  }
}

/**
 * True if the current scheduled run had to stop tasks that were still running, which shows that the
 * service is long-running. The run is then complete as soon as its new tasks are running. Waiting
 * for them to exit would block all later runs.
 *
 * Only true for the overlap policy "skip". That policy never interrupts tasks that will exit on
 * their own, so a stopped task must be long-running.
 *
 * Always false for the restart condition "none". With that condition, tasks are expected to exit,
 * so the run must wait for them. Only the first run of such a service can stop a running task.
 */
function hasStopped(service: Service, slots: readonly Slot[]): boolean {
  if (restartPolicyOf(service.Spec).Condition === "none") return false;
  if (workingSchedule(service.Spec)?.overlap !== "skip") return false;
  return slots.some(({ tasks }) => lastBeforeRestart(service, tasks)?.Status.State === "shutdown");
}
