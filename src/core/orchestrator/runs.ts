import { timeText } from "../../model/meta.ts";
import type { ScheduledRun, Service } from "../../model/service.ts";
import type { Task } from "../../model/task.ts";
import type { Draft } from "./draft.ts";

/** Number of skipped and missed runs that are kept for each started run. */
const REMARKS_PER_RUN = 2;

/** The number of the job's current run. */
export function iterationOf({ JobStatus }: Pick<Service, "JobStatus">): number {
  return JobStatus?.JobIteration.Index ?? 0;
}

/**
 * The numbers of the open runs, whose tasks should be running. For a job without a schedule, this
 * is always the current run.
 */
export function openIterations(service: Service): readonly number[] {
  if (!service.Schedule) return [iterationOf(service)];
  return service.Schedule.Runs.flatMap(({ State, Index }) =>
    State === "running" && Index !== undefined ? [Index] : []
  );
}

/**
 * Records that no run started at a due time. Consecutive identical entries are merged into one with
 * a count.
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

/** Ends the open runs, because another run takes their place. */
export function replaceOpenRuns(
  runs: readonly ScheduledRun[],
  now: string,
): readonly ScheduledRun[] {
  return runs.map((run) =>
    run.State === "running" ? { ...run, State: "replaced", EndedAt: now } : run
  );
}

/**
 * The runs to keep on record: all open runs, the `keep` most recently started runs, and the most
 * recent skipped or missed runs. A skipped or missed run is dropped if it is older than all of
 * those `keep` runs.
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
