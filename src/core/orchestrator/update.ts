import { followsCompose } from "../../model/stacks/compose_labels.ts";
import { clusterOf } from "../../model/view.ts";
import { replayedSpec } from "../../model/domains/replayed_spec.ts";
import { domainsIfValid, freeDomains, isOnHost } from "../../model/domains/service_domains.ts";
import { NS_PER_MS } from "../../base/duration.ts";
import { restartPolicyOf, updateConfigOf } from "../../model/services/defaults.ts";
import { timeMs, timeText } from "../../model/meta.ts";
import { withFreePorts } from "../../model/ports/free_ports.ts";
import { sharedPorts } from "../../model/ports/port_clashes.ts";
import { isRollingOut, type Service, type UpdateStatus } from "../../model/services/service.ts";
import type { UpdateConfig } from "../../model/services/service_spec.ts";
import { takenMeanwhile } from "../../model/access/rollback_conflicts.ts";
import { isEvicted, type Task } from "../../model/tasks/task.ts";
import type { Draft } from "./draft.ts";
import type { Place } from "./new_task.ts";
import { isOfVersion, stateSinceMs } from "./restart.ts";
import {
  advance,
  attemptedAtMs,
  isAhead,
  isUnderWay,
  type Pace,
  type Stage,
  stageOf,
  type StageRules,
} from "./rollout.ts";
import type { SlotState } from "./supervise.ts";
import { isScheduledRestart } from "./runs.ts";
import { rolledBack } from "../../model/services/stopped.ts";
import { isUp } from "../../model/tasks/task_restarts.ts";

type Config = Required<UpdateConfig>;

/**
 * The monitoring period must be longer than the update delay, which is the pause between two slots.
 * Otherwise a failure during that pause would be missed. A monitoring period that is too short is
 * extended to the delay plus this margin.
 */
const MONITOR_BEYOND_DELAY_MS = 1_000;

/**
 * Rolls out a changed spec to the slots in use, and moves tasks that must leave their nodes. Both
 * follow the parallelism and delay of the update config. All state is stored in the tasks and in
 * UpdateStatus, so that a new leader can continue the update.
 */
export function planUpdate(
  draft: Draft,
  slots: readonly SlotState[],
  rules: StageRules,
  placeOfSlot: (stage: Stage) => Place,
): void {
  if (draft.isFull) return;
  const stages = slots.map((slot) => stageOf(draft, slot, rules));
  const state = draft.service.UpdateStatus?.State;
  const rollback = state === "rollback_started" || state === "rollback_paused" ||
    state === "rollback_completed";
  const config = updateConfigOf(draft.service.Spec, rollback);
  const order = state === "updating" ? draft.service.UpdateStatus?.Order : undefined;
  const pace = paceOf(config, order ?? config.Order);
  if (state === "paused" || state === "rollback_paused") {
    for (const stage of stages) withdraw(draft, stage);
    advance(draft, stages.filter((stage) => stage.misplaced), pace, placeOfSlot);
    return;
  }
  if (state === undefined && stages.some((stage) => isOpen(draft, stage))) draft.beginUpdate();
  const active = isRollingOut(draft.service);
  if (active && config.FailureAction !== "continue") {
    const failed = failedTask(draft, stages, config);
    if (failed) return stopRollout(draft, config.FailureAction, failed);
  }
  advance(draft, stages, pace, placeOfSlot);
  if (active && !draft.isFull) maybeComplete(draft, stages, config);
}

/** Whether the slot has an outdated task that still needs to be replaced. */
function isOpen(draft: Draft, stage: Stage): boolean {
  return stage.outdated && (stage.fresh.length > 0 || isAhead(draft, stage));
}

function paceOf(config: Config, order: string): Pace {
  return {
    parallelism: config.Parallelism === 0 ? Infinity : config.Parallelism,
    delayMs: config.Delay / NS_PER_MS,
    startFirst: order === "start-first",
    isSetByPerson: config.Order === "start-first",
  };
}

function monitorMs(config: Config): number {
  const [monitor, delay] = [config.Monitor / NS_PER_MS, config.Delay / NS_PER_MS];
  return delay >= monitor ? delay + MONITOR_BEYOND_DELAY_MS : monitor;
}

/**
 * Reduces a slot to one task while the update is paused. If the new task is running, shuts down the
 * old task. If only the old task is running, shuts down the new task.
 *
 * A slot can have two new tasks if a node was drained and then became active again. The second new
 * task is shut down. It can have two old tasks if this update interrupted another one. The oldest
 * that is running stays.
 */
function withdraw(draft: Draft, { stale, fresh, misplaced }: Stage): void {
  if (misplaced) return;
  for (const task of fresh.slice(1)) draft.raise(task, "shutdown");
  const isRunning = ({ Status }: Task): boolean => isUp(Status);
  const kept = fresh[0] && isRunning(fresh[0]) ? fresh[0] : stale.findLast(isRunning);
  if (!kept) return;
  for (const task of [...stale, ...fresh]) if (task !== kept) draft.raise(task, "shutdown");
}

/** The latest failed task if more tasks failed than the update allows, otherwise undefined. */
function failedTask(draft: Draft, stages: readonly Stage[], config: Config): Task | undefined {
  const failures = stages.filter(({ attempt }) =>
    attempt !== undefined && isFailure(draft.service, attempt, monitorMs(config)) &&
    !seeksNode(draft, attempt)
  );
  const concerned = stages.filter((stage) =>
    stage.attempt !== undefined || (stage.outdated && stage.fresh.length === 0)
  );
  if (failures.length === 0 || failures.length / concerned.length <= config.MaxFailureRatio) {
    return undefined;
  }
  return failures.map(({ attempt }) => attempt!).sort((a, b) =>
    stateSinceMs(b) - stateSinceMs(a)
  )[0];
}

/**
 * Whether one node has refused a slot that has not run before. Nothing is lost by trying the other
 * nodes, as a first deployment does.
 */
function seeksNode({ service, situation }: Draft, { Status, RunningAt, Replaces }: Task): boolean {
  const old = situation.view.get("task", Replaces ?? "");
  return !!Status.Fault?.NodeOnly && !RunningAt && !!old && !old.RunningAt &&
    followsCompose(service.Spec.Labels) && !service.Spec.UpdateConfig;
}

/**
 * True if the task failed before it reached the running state, or within `withinMs` of reaching it,
 * even if its node has restarted it. A successful exit also counts as a failure if the restart
 * condition is "any", and so does a failed hook if the service has its own update settings.
 */
function isFailure(service: Service, task: Task, withinMs: number): boolean {
  if (isUp(task.Status) && task.Status.Fault?.Hook && service.Spec.UpdateConfig) return true;
  if (task.CrashedAt && timeMs(task.CrashedAt) - timeMs(task.RunningAt) < withinMs) return true;
  const { State } = task.Status;
  const early = State === "complete" && restartPolicyOf(service.Spec).Condition === "any";
  if (State !== "failed" && State !== "rejected" && !early) return false;
  if (isEvicted(task)) return false;
  return task.RunningAt === undefined || stateSinceMs(task) - timeMs(task.RunningAt) < withinMs;
}

/**
 * True if the task is the current rollout's first attempt to update its slot. The task reaper does
 * not delete such tasks during the rollout, because their failures count towards the update's
 * failure limit.
 */
export function countsAsFailure(service: Service, task: Task): boolean {
  return isRollingOut(service) && task.Replaces !== undefined && !task.RestartCount &&
    isOfVersion(service, task);
}

function stopRollout(draft: Draft, action: string, { ID }: Task): void {
  const { service } = draft;
  draft.startOver();
  const because = `due to failure or early termination of task ${ID}`;
  const pause = (more = "") =>
    setStatus(draft, {
      ...service.UpdateStatus,
      State: "paused",
      Message: `update paused ${because}${more}`,
    });
  if (service.UpdateStatus?.State === "rollback_started") {
    setStatus(draft, {
      ...service.UpdateStatus,
      State: "rollback_paused",
      Message: `rollback paused ${because}`,
    });
  } else if (
    action === "rollback" && service.PreviousSpec && !isScheduledRestart(service) &&
    !service.UpdateStatus?.IsRestart
  ) {
    const others = [...draft.situation.view.all("service")].filter(({ ID }) => ID !== service.ID);
    const lost = sharedPorts(service.PreviousSpec, others).find(({ apartBy }) => !apartBy);
    const taken = lost
      ? `service ${lost.other.Spec.Name} now has port ${lost.number}`
      : takenMeanwhile(draft.situation.view, service.PreviousSpec, service.Spec);
    if (taken) pause(`; no rollback, because ${taken}`);
    else rollBack(draft, service.PreviousSpec, `update rolled back ${because}`);
  } else pause();
}

/**
 * Starts an automatic rollback to `spec`. Clears `PreviousSpec`, so the rollback cannot itself be
 * rolled back.
 */
function rollBack(draft: Draft, target: Service["Spec"], message: string): void {
  const { PreviousSpec: _, PreviousSpecVersion: previous, Domains: __, ...rest } = draft.service;
  const { view } = draft.situation;
  const spec = replayedSpec(view, target);
  // A rollback does not create the cluster's proxy, so the service only gets domains if the proxy
  // exists.
  const isServed = view.get("service", clusterOf(view)?.Web?.ServiceID ?? "") !== undefined &&
    !isOnHost(view, spec);
  const domains = isServed ? domainsIfValid(() => freeDomains(view, spec, rest.ID)) : [];
  draft.changeService({
    ...rest,
    Spec: rolledBack(spec, rest.Spec),
    // Use a new version, so that failures during the rollback are counted separately from earlier
    // failures of the same spec.
    SpecVersion: { Index: Math.max(rest.SpecVersion?.Index ?? 0, previous?.Index ?? 0) + 1 },
    Endpoint: {
      ...rest.Endpoint,
      ...withFreePorts(draft.situation.view, spec, draft.service),
    },
    ...(domains.length > 0 ? { Domains: domains } : {}),
    UpdateStatus: {
      State: "rollback_started",
      StartedAt: timeText(draft.nowMs),
      Message: message,
    },
  });
}

function maybeComplete(draft: Draft, stages: readonly Stage[], config: Config): void {
  const open = stages.some((stage) =>
    isUnderWay(stage) || (stage.outdated && isAhead(draft, stage) && !attemptedAtMs(stage))
  );
  if (open) return;
  if (config.FailureAction !== "continue") {
    const until = Math.max(0, ...stages.map(attemptedAtMs)) + monitorMs(config);
    if (until > draft.nowMs) return draft.wakeAt(until);
  }
  const rollback = draft.service.UpdateStatus?.State === "rollback_started";
  setStatus(draft, {
    ...draft.service.UpdateStatus,
    State: rollback ? "rollback_completed" : "completed",
    CompletedAt: timeText(draft.nowMs),
    Message: rollback ? "rollback completed" : "update completed",
  });
}

/**
 * Stores the update status and drops its `Order` field. That field overrides the spec's update
 * order, but only until the update pauses or ends.
 */
function setStatus(draft: Draft, { Order: _, ...status }: UpdateStatus): void {
  draft.changeService({ ...draft.service, UpdateStatus: status });
}
