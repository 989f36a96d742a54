import type { ApiService } from "@/src/client/api_types.ts";
import { jobProgress, restsUntilDue } from "./progress_jobs.ts";
import { type Observation, type ProgressState, withLine } from "./progress_state.ts";
import { serviceProgress } from "./progress_tasks.ts";
import { timeText } from "./text.ts";
import { failedForGood, mayFinish } from "@/src/model/tasks/task_endings.ts";
import { healthFailure, poorHealth } from "@/src/model/tasks/task_health.ts";
import { isRollingOut } from "@/src/model/services/service.ts";
import { causeSuffix, withCause } from "@/src/base/errors.ts";
import { withoutTaskWord } from "@/src/model/tasks/task_restarts.ts";

/**
 * How long a service's tasks must keep running before the service counts as converged. The
 * service's spec can override this default.
 */
const DEFAULT_MONITOR_MS = 5_000;
/**
 * After a rollback, all tasks must be running within this time plus the monitor time. Otherwise the
 * rollback has failed.
 */
const ROLLED_BACK_LIMIT_MS = 45_000;

/** Computes the next state of the progress display, following the same rules as Docker's client. */
export function stepProgress(
  before: ProgressState,
  seen: Observation,
  nowMs: number,
): ProgressState {
  const { hasFailed, ...state } = applyUpdateStatus(before, seen, nowMs);
  if (state.outcome) return state;
  const failure = knownFailure(seen);
  // A first look may come between a change of the service and the tasks that follow from it.
  if (failure) return hasFailed ? paused(state, failure) : { ...state, hasFailed: true };
  const monitorMs = monitorOf(seen.service);
  // During a rollback the service has not converged, even if all its tasks run.
  const rollingBack = state.rollback && state.rolledBack === undefined;
  if (!rollingBack && state.convergedAt !== undefined && nowMs - state.convergedAt >= monitorMs) {
    return finish(state, seen.service.ID);
  }
  const mode = seen.service.Spec.Mode;
  if (mode?.ReplicatedJob || mode?.GlobalJob) {
    if (restsUntilDue(seen.service)) {
      const run = seen.service.Schedule?.Runs.findLast(({ StartedAt }) => StartedAt);
      const wasWatched = state.lines.length > 0;
      if (wasWatched && run?.State === "failed") {
        return paused(state, withCause("the run failed", withoutTaskWord(run.Err ?? "")));
      }
      const next = seen.service.Schedule?.Next ?? "never";
      return withLine({ ...state, outcome: { kind: "converged" } }, {
        id: "next run",
        text: timeText(next),
      });
    }
    const { state: next, complete } = jobProgress(state, seen);
    return complete
      ? withLine({ ...next, outcome: { kind: "converged" } }, {
        id: "job complete",
        text: "",
      })
      : next;
  }
  const { state: next, converged } = serviceProgress(state, seen);
  if (!converged) {
    const { convergedAt, ...rest } = next;
    if (nowMs - (rest.rolledBackAt ?? nowMs) >= ROLLED_BACK_LIMIT_MS + monitorMs) {
      return paused(rest, `service rolled back, but its tasks do not stay up${newestError(seen)}`);
    }
    return convergedAt === undefined
      ? rest
      : withLine(rest, { id: "verify", text: "Detected task failure" });
  }
  const since = next.convergedAt ?? nowMs;
  const seconds = Math.floor((monitorMs - (nowMs - since)) / 1000) +
    (monitorMs > nowMs - since ? 1 : 0);
  const waiting = Math.min(seconds, Math.ceil(monitorMs / 1000));
  return withLine({ ...next, convergedAt: since }, {
    id: "verify",
    text: `Waiting ${waiting} seconds to verify that tasks are stable...`,
  });
}

function applyUpdateStatus(
  state: ProgressState,
  { service, tasks }: Observation,
  nowMs: number,
): ProgressState {
  const status = service.UpdateStatus;
  const message = status?.Message ?? "";
  const converging = state.convergedAt === undefined;
  switch (status?.State) {
    case "updating":
      return { ...state, rollback: false };
    case "completed":
      // An update waits neither for the health of a task that runs nor for its end.
      if (mayFinish(service.Spec) || tasks.some(({ Status }) => poorHealth(Status))) return state;
      return converging ? { ...state, outcome: { kind: "converged" } } : state;
    case "paused":
      return paused(state, `service update paused: ${message}`);
    case "rollback_paused":
      return paused(state, `service rollback paused: ${message}`);
    case "rollback_started": {
      const next = { ...state, rollback: true };
      return !state.rollback && message !== ""
        ? withLine(next, { id: "rollback", text: message })
        : next;
    }
    case "rollback_completed":
      return {
        ...state,
        rollback: true,
        rolledBack: message,
        rolledBackAt: state.rolledBackAt ?? nowMs,
      };
    default:
      return state;
  }
}

function paused(state: ProgressState, message: string): ProgressState {
  return { ...state, outcome: { kind: "paused", message } };
}

function newestError({ tasks }: Observation): string {
  const newest = tasks.filter(({ Status }) => Status.Err)
    .sort((a, b) => (a.Status.Timestamp ?? "") < (b.Status.Timestamp ?? "") ? 1 : -1)[0];
  return causeSuffix(withoutTaskWord(newest?.Status.Err ?? ""));
}

function finish(state: ProgressState, id: string): ProgressState {
  const verified = withLine(state, { id: "verify", text: `Service ${id} converged` });
  if (state.rolledBack === undefined) return { ...verified, outcome: { kind: "converged" } };
  return {
    ...withLine(verified, { id: "rollback", text: state.rolledBack }),
    outcome: { kind: "rolled-back", message: state.rolledBack },
  };
}

function monitorOf(service: ApiService): number {
  return (service.Spec.UpdateConfig?.Monitor ?? 0) / 1e6 || DEFAULT_MONITOR_MS;
}

/** Why waiting longer for the service would not help; undefined while it may still converge. */
function knownFailure({ service, tasks, activeNodes }: Observation): string | undefined {
  const { Spec, JobStatus, Schedule } = service;
  const sick = healthFailure(tasks.filter(({ NodeID = "" }) => activeNodes.has(NodeID)));
  if (sick) return sick;
  // A rollout has its own verdict, and a schedule has its next run.
  if (isRollingOut(service) || Schedule) return undefined;
  const run = JobStatus?.JobIteration.Index ?? 0;
  const failed = failedForGood(
    Spec,
    tasks.filter((task) => (task.JobIteration?.Index ?? 0) === run),
  );
  return failed &&
    `${
      failed.Status.Err ?? "a task failed"
    }, and its restart policy allows no other try: mend the cause, then use "fleet service update --force ${Spec.Name}"`;
}
