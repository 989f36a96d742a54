import { timeText } from "../../model/meta.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { Draft } from "./draft.ts";
import {
  isJobMode,
  modeOf,
  type ScheduledRun,
  type Service,
} from "../../model/services/service.ts";

/**
 * Limits the entries for skipped or missed runs in a job's history. A history that keeps up to
 * `keep` started runs may hold `keep` times this many such entries.
 */
const REMARKS_PER_RUN = 2;

/** The number of the job's current run. */
export function iterationOf({ JobStatus }: Pick<Service, "JobStatus">): number {
  return JobStatus?.JobIteration.Index ?? 0;
}

/**
 * Returns the numbers of the job's open runs. A run is open while its tasks should be running. For
 * a job without a schedule, the result is always just the current run.
 */
export function openIterations(service: Service): readonly number[] {
  if (!service.Schedule) return [iterationOf(service)];
  return service.Schedule.Runs.flatMap(({ State, Index }) =>
    State === "running" && Index !== undefined ? [Index] : []
  );
}

/**
 * Adds an entry to `runs` for a scheduled run that was due but did not start. If the last entry has
 * the same state and reason, increments that entry's count instead.
 */
export function noted(
  runs: readonly ScheduledRun[],
  state: "skipped" | "missed",
  dueMs: number,
  why: string,
): readonly ScheduledRun[] {
  const last = runs.at(-1);
  if (last?.State !== state || last.Err !== why) {
    return [...runs, { Due: timeText(dueMs), State: state, Err: why, Count: 1 }];
  }
  return [...runs.slice(0, -1), {
    ...last,
    Until: timeText(dueMs),
    Count: (last.Count ?? 1) + 1,
  }];
}

/** Marks all runs in progress as replaced. Used when a new run takes their place. */
export function replaceOpenRuns(
  runs: readonly ScheduledRun[],
  now: string,
): readonly ScheduledRun[] {
  return runs.map((run) =>
    run.State === "running" ? { ...run, State: "replaced", EndedAt: now } : run
  );
}

/**
 * Trims a job's run history. Keeps:
 * - all runs in progress;
 * - the last `keep` runs that started;
 * - the most recent entries for skipped or missed runs. If more than `keep` runs have started, only
 *   entries after the oldest of the last `keep` runs qualify.
 */
export function trimmedRuns(
  runs: readonly ScheduledRun[],
  keep: number,
): readonly ScheduledRun[] {
  const started = runs.filter(({ Index }) => Index !== undefined);
  const kept = new Set(started.slice(-keep));
  const from = started.length > keep ? runs.indexOf(started.at(-keep)!) : 0;
  const remarks = runs.slice(from).filter(({ Index }) => Index === undefined);
  for (const remark of remarks.slice(-keep * REMARKS_PER_RUN)) kept.add(remark);
  return runs.filter((run) => kept.has(run) || run.State === "running");
}

/** Stores the result of a run; does nothing for a service without a schedule. */
export function endRun(
  draft: Draft,
  index: number,
  result: "complete" | "failed",
  err?: string,
): void {
  const { service } = draft;
  if (!service.Schedule) return;
  const EndedAt = timeText(draft.nowMs);
  const Runs = service.Schedule.Runs.map((run) =>
    run.Index === index && run.State === "running"
      ? { ...run, State: result, EndedAt, ...(err === undefined ? {} : { Err: err }) }
      : run
  );
  draft.changeService({ ...service, Schedule: { ...service.Schedule, Runs } });
}

/** The error of the newest task that failed. */
export function errorOf(tasks: readonly Task[]): string {
  const failed = tasks.filter(({ Status }) => Status.State !== "complete" && Status.Err)
    .sort((a, b) => (a.Status.Timestamp ?? "") < (b.Status.Timestamp ?? "") ? 1 : -1)[0];
  return failed?.Status.Err ?? "a task did not complete";
}

/**
 * True if the current spec version was created by a scheduled restart that is still in progress. A
 * failure of such a restart does not trigger a rollback, because switching to another spec would
 * not help.
 */
export function isScheduledRestart({ Schedule, SpecVersion }: Service): boolean {
  return Schedule?.Runs.some(({ State, Index }) =>
    State === "running" && Index !== undefined && Index === SpecVersion?.Index
  ) ?? false;
}

/** The spec version of the scheduled restart in progress, if any. */
export function openRestart({ Schedule, Spec }: Service): number | undefined {
  if (isJobMode(modeOf(Spec))) return undefined;
  return Schedule?.Runs.findLast(({ State }) => State === "running")?.Index;
}

/**
 * If a scheduled restart is in progress, returns the last task that the slot had before the
 * restart. The reaper must not delete this task, because the task's final state is needed to decide
 * when the restart is complete.
 */
export function lastBeforeRestart(service: Service, tasks: readonly Task[]): Task | undefined {
  const since = openRestart(service);
  return since === undefined
    ? undefined
    : tasks.find(({ SpecVersion }) => (SpecVersion?.Index ?? 0) < since);
}
