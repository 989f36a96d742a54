import { timeMs, timeText } from "@/src/model/meta.ts";
import {
  DEFAULT_KEEP,
  isSwarmCronjob,
  type Schedule,
  workingSchedule,
} from "@/src/model/services/schedule.ts";
import { isCronjob } from "@/src/model/services/schedule_labels.ts";
import {
  isJobMode,
  isRollingOut,
  modeOf,
  replicasOf,
  type ScheduledRun,
  type ScheduleStatus,
  type Service,
} from "@/src/model/services/service.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import type { View } from "@/src/model/view.ts";
import type { Draft } from "@/src/core/orchestrator/draft.ts";
import {
  iterationOf,
  noted,
  openRestart,
  replaceOpenRuns,
  trimmedRuns,
} from "@/src/core/orchestrator/runs.ts";
import { restartedOnSchedule } from "./scheduled_restart.ts";
import { restartPolicyOf } from "@/src/model/services/defaults.ts";
import { awaitedThrough } from "@/src/model/services/dependencies.ts";

/** Missed runs are counted up to this number. */
const MAX_MISSED = 1_000;
/**
 * The leader needs a moment to start a run that is due. A delay of up to this long therefore does
 * not make the run late.
 */
const PUNCTUAL_MS = 5_000;
/**
 * Maximum number of unfinished runs per job. Runs are stored in the service object, which must not
 * grow without bound.
 */
const MAX_OPEN = 50;
/** How long a run waits for the scheduled restarts of its dependencies, and how often it asks. */
const [MAX_TURN_MS, TURN_POLL_MS] = [300_000, 1_000];

/**
 * Starts the due run of a scheduled service, and records runs that were missed or skipped.
 *
 * `After` in the stored status is the last due time that was handled. It is written atomically with
 * the run for that time, or with the record that no run started. So each due time is handled
 * exactly once, even when the leader changes.
 */
export function keepSchedule(draft: Draft): void {
  const { service, nowMs } = draft;
  const schedule = ownSchedule(draft.situation.view, service);
  if (!schedule) return forget(draft);
  const status = withoutStoppedRuns(draft, statusOf(draft, schedule));
  const afterMs = timeMs(status.After);
  const dueMs = latestDue(schedule, afterMs, nowMs);
  const waits = dueMs !== undefined && awaitsTurn(draft, schedule, dueMs);
  if (waits) draft.wakeAt(nowMs + TURN_POLL_MS);
  if (dueMs === undefined || waits) {
    if (status !== service.Schedule) draft.changeService({ ...service, Schedule: status });
  } else {
    const runs = withMissed(schedule, status.Runs, afterMs, dueMs);
    decide(draft, schedule, { ...status, After: timeText(dueMs), Runs: runs }, dueMs);
  }
  draft.wakeAt(schedule.rule.next(dueMs ?? afterMs) ?? Infinity);
}

/** Ends the open runs of a stopped job. The orchestrator then stops their tasks. */
function withoutStoppedRuns({ service, nowMs }: Draft, status: ScheduleStatus): ScheduleStatus {
  const isStoppedJob = isJobMode(modeOf(service.Spec)) && isStopped(service.Spec);
  if (!isStoppedJob || !status.Runs.some(({ State }) => State === "running")) return status;
  return { ...status, Runs: replaceOpenRuns(status.Runs, timeText(nowMs)) };
}

/** As in `fleet restart`, a dependency restarts first. The wait ends well before the run is missed. */
function awaitsTurn(
  { service, nowMs, situation: { view } }: Draft,
  own: Schedule,
  dueMs: number,
): boolean {
  const needs = awaitedThrough([service.Spec], (name) => view.byName("service", name));
  if (needs.size === 0) return false;
  const roomMs = Math.min(own.lateMs, (own.rule.next(dueMs) ?? Infinity) - dueMs);
  if (nowMs + TURN_POLL_MS > dueMs + Math.min(MAX_TURN_MS, roomMs / 2)) return false;
  return [...needs].some((name) => {
    const other = view.byName("service", name);
    if (!other?.Schedule || isJobMode(modeOf(other.Spec))) return false;
    const nextMs = ownSchedule(view, other)?.rule.next(timeMs(other.Schedule.After)) ?? Infinity;
    return restartPolicyOf(other.Spec).Condition === "any" &&
      (nextMs <= nowMs || openRestart(other) !== undefined);
  });
}

/**
 * Clears the schedule status of a service that no longer has a schedule. For a job, the history of
 * its runs is kept. Without that history, the job would look new and run at once.
 */
function forget(draft: Draft): void {
  const { Schedule: status, ...rest } = draft.service;
  if (!status) return;
  if (!isJobMode(modeOf(rest.Spec))) return draft.changeService(rest);
  const next = withUnplannedRun(draft, status.Rule === "" ? status : { ...status, Rule: "" }, {
    overlap: "replace",
    keep: DEFAULT_KEEP,
  });
  if (next !== status) draft.changeService({ ...rest, Schedule: next });
}

/**
 * The schedule that fleet itself must run. If swarm-cronjob is deployed in the cluster, fleet
 * ignores schedules defined by swarm-cronjob labels, because swarm-cronjob runs those.
 */
function ownSchedule(view: View, service: Service): Schedule | undefined {
  const schedule = workingSchedule(service.Spec);
  return schedule && isCronjob(service.Spec) && hasSwarmCronjob(view) ? undefined : schedule;
}

function hasSwarmCronjob(view: View): boolean {
  for (const { Spec } of view.all("service")) {
    if (!isSwarmCronjob(Spec)) continue;
    if (modeOf(Spec) !== "replicated" || replicasOf(Spec) > 0) return true;
  }
  return false;
}

/**
 * Returns the service's stored schedule status, or creates a status if the schedule is new. A new
 * schedule takes effect from the service's last update rather than from now, so that no run is lost
 * if the leader processes the service late.
 */
function statusOf(draft: Draft, schedule: Schedule): ScheduleStatus {
  const { Schedule: stored, UpdatedAt, Spec } = draft.service;
  // A schedule defined by swarm-cronjob labels takes effect from now instead. swarm-cronjob may
  // already have started the runs that were due since the service's last update.
  const from = isCronjob(Spec) ? timeText(draft.nowMs) : UpdatedAt;
  const status = stored?.Rule === schedule.text
    ? stored
    : { Rule: schedule.text, After: from, Runs: stored?.Runs ?? [] };
  return withUnplannedRun(draft, status, schedule);
}

/**
 * Adds a job's current run to `status.Runs` if the schedule did not start that run: either a user
 * started it, or it began before the schedule was set. Nothing is added for a job that was created
 * with a schedule and is still waiting for its first due time.
 */
function withUnplannedRun(
  draft: Draft,
  status: ScheduleStatus,
  { overlap, keep }: Pick<Schedule, "overlap" | "keep">,
): ScheduleStatus {
  const { service } = draft;
  const Index = iterationOf(service);
  if (!isJobMode(modeOf(service.Spec)) || status.Runs.some((run) => run.Index === Index)) {
    return status;
  }
  if (Index === 0 && [...draft.tasks()].length === 0) return status;
  const StartedAt = service.JobStatus?.LastExecution ?? service.UpdatedAt;
  const before = overlap === "both" ? status.Runs : replaceOpenRuns(status.Runs, StartedAt);
  const run: ScheduledRun = { Due: StartedAt, State: "running", StartedAt, Index };
  return { ...status, Runs: trimmedRuns([...before, run], keep) };
}

/**
 * Returns the latest time after `afterMs`, up to now, at which a run was due. Uses a binary search
 * because there can be millions of such times, for example if the schedule fires every second and
 * the cluster was down for a month.
 */
function latestDue({ rule }: Schedule, afterMs: number, nowMs: number): number | undefined {
  const isDue = (ms: number) => (rule.next(ms) ?? Infinity) <= nowMs;
  const first = rule.next(afterMs);
  if (first === undefined || first > nowMs) return undefined;
  if (!isDue(first)) return first;
  let [low, high] = [first, nowMs];
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (isDue(middle)) low = middle;
    else high = middle;
  }
  return rule.next(low);
}

/** Records the due times before `dueMs` as missed, because there was no leader to start them. */
function withMissed(
  { rule }: Schedule,
  runs: readonly ScheduledRun[],
  afterMs: number,
  dueMs: number,
): readonly ScheduledRun[] {
  let missed = runs;
  let atMs = rule.next(afterMs) ?? Infinity;
  for (let i = 0; i < MAX_MISSED && atMs < dueMs; i++) {
    missed = noted(missed, "missed", atMs, "no manager was there to start it");
    atMs = rule.next(atMs) ?? Infinity;
  }
  return missed;
}

/** Starts the due run, or records why it was missed or skipped. */
function decide(draft: Draft, schedule: Schedule, status: ScheduleStatus, dueMs: number): void {
  const { service, nowMs } = draft;
  const store = (changed: Service, runs: readonly ScheduledRun[]) =>
    draft.changeService({
      ...changed,
      Schedule: { ...status, Runs: trimmedRuns(runs, schedule.keep) },
    });
  if (nowMs - dueMs > Math.max(schedule.lateMs, PUNCTUAL_MS)) {
    return store(service, noted(status.Runs, "missed", dueMs, "it was too late to start it"));
  }
  if (isStopped(service.Spec)) {
    return store(service, noted(status.Runs, "skipped", dueMs, "it was stopped"));
  }
  const replicas = schedule.cronjobReplicas ?? replicasOf(service.Spec);
  if (modeOf(service.Spec) === "replicated" && replicas === 0) {
    return store(service, noted(status.Runs, "skipped", dueMs, "it has no replicas"));
  }
  const open = status.Runs.filter(({ State }) => State === "running").length;
  if (schedule.overlap === "skip" ? open > 0 : schedule.overlap === "both" && open >= MAX_OPEN) {
    const why = open > 1
      ? `${open} earlier runs were still running`
      : "the previous run was still running";
    return store(service, noted(status.Runs, "skipped", dueMs, why));
  }
  if (!isJobMode(modeOf(service.Spec)) && isRollingOut(service)) {
    return store(service, noted(status.Runs, "skipped", dueMs, "an update was under way"));
  }
  const now = timeText(nowMs);
  const before = schedule.overlap === "both" ? status.Runs : replaceOpenRuns(status.Runs, now);
  const started = isJobMode(modeOf(service.Spec))
    ? nextIteration(service, now)
    : restartedOnSchedule(service, replicas);
  store(started.service, [...before, {
    Due: timeText(dueMs),
    State: "running",
    StartedAt: now,
    Index: started.index,
  }]);
}

function nextIteration(service: Service, now: string): { service: Service; index: number } {
  const index = iterationOf(service) + 1;
  const JobStatus = { JobIteration: { Index: index }, LastExecution: now };
  return { service: { ...service, JobStatus }, index };
}
