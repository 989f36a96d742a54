/**
 * Applies a deployment's time limits to the judge's answer on one service: whether it has failed,
 * when it meets the deployment's goal, and when it counts as stable.
 */
import type { ServiceState } from "@/src/core/orchestrator/service_state.ts";
import { type Judgement, judgeService } from "@/src/core/serving/judge.ts";
import { timeMs } from "@/src/model/meta.ts";
import { awaitedBy, isOptional } from "@/src/model/services/dependencies.ts";
import { type Task, wasRefused } from "@/src/model/tasks/task.ts";
import { withCrashes } from "@/src/model/tasks/task_restarts.ts";
import type { Progress } from "../../records/model/stack.ts";
import { MAX_SENTENCE_CHARS } from "../../versions/core/keep_version.ts";
import { RESULT_OF_ANSWER } from "../../records/model/finding.ts";
import { hopelessCause } from "./blocked_services.ts";
import type { Context, Subject } from "./assessed_service.ts";
import {
  AT_ONCE,
  goalNeedsHealth,
  NOT_YET,
  readyTimeMs,
  runsSinceMs,
  stableTimeMs,
} from "./ready_times.ts";
import { crashOf } from "./service_crashes.ts";

export interface Assessment {
  /** The service's entry in the deployment's record. */
  readonly progress: Progress;
  /** From when on the service meets the goal. `NOT_YET` if time alone will not get it there. */
  readonly readyMs: number;
  /** From when on the service is stable. `NOT_YET` if time alone will not get it there. */
  readonly stableMs: number;
  /** Whether all its tasks run and are healthy, so that it only needs time. */
  readonly runsWell: boolean;
  /** The required services that its tasks wait for. */
  readonly awaited: readonly string[];
  /** Set if the service has failed but is optional, so that the client need not wait for it. */
  readonly warning?: string;
  /** When time alone changes the judge's answer. */
  readonly changesAtMs?: number | undefined;
  /** Why it is unhealthy or unreachable. */
  readonly sickness?: string | undefined;
  /** Set if it cannot start, so that the verdict need not wait for the others. */
  readonly isHopeless?: boolean;
}

/** @param before the service's entry in the deployment's record, from the last assessment */
export function assessService(context: Context, before: Progress): Assessment {
  const { view, nowMs } = context;
  const { Reason: _, Trouble: __, Finding: ___, ...entry } = before;
  const service = view.get("service", before.ID);
  if (!service) {
    const progress = { ...entry, State: "failed", Reason: "the service was removed" } as const;
    return { progress, readyMs: NOT_YET, stableMs: NOT_YET, runsWell: false, awaited: [] };
  }
  const deployed = { isChanged: before.Changed, minRunMs: before.MinRunMs };
  const judgement = judgeService(view, service, { nowMs, deployed });
  const neededAs = context.needs.get(before.Name) ?? [];
  const state = withReach(judgement, neededAs);
  const subject: Subject = {
    ...context,
    service,
    state,
    isChanged: before.Changed,
    rollout: before.Changed ? service.UpdateStatus?.State : undefined,
    neededAs,
  };
  const complaint = state.failure ?? state.sickness;
  if (complaint && isDispensable(subject)) return warnedAbout(entry, complaint);
  return assessRequired(subject, entry, judgement);
}

/**
 * A deployment treats a service that visitors cannot reach like one whose health check fails. That
 * includes a server that has ended, unless another service waits for just that.
 */
function withReach({ run, state, why }: Judgement, neededAs: Subject["neededAs"]): ServiceState {
  const mustEnd = neededAs.some(({ condition }) => condition === "service_completed_successfully");
  const isOutOfReach = state === "unreachable" || (state === "ended" && !mustEnd);
  return isOutOfReach ? { ...run, isHealthy: false, sickness: `it ${why}` } : run;
}

/**
 * Assesses a service that the client waits for. Its new `entry` gets up to three texts: `Reason`
 * says why the service has failed, `Trouble` quotes the error of a task, and `Finding` says how
 * fleet knows that a ready service works.
 */
function assessRequired(subject: Subject, entry: Progress, judgement: Judgement): Assessment {
  const { view, deployment, service, state, nowMs } = subject;
  const hopeless = hopelessCause(view, deployment, service, state.tasks);
  const failure = hopeless ?? state.failure ?? crashOf(subject);
  const Reason = failure ?? (sicknessFails(subject) ? state.sickness : undefined);
  const sinceMs = runsSinceMs(subject);
  const readyMs = failure ? NOT_YET : readyTimeMs(subject, sinceMs);
  const stableMs = failure ? NOT_YET : stableTimeMs(subject, sinceMs);
  const State = progressState(subject, Reason, readyMs <= nowMs);
  const Trouble = State === "ready" || hopeless ? undefined : troubleOf(subject, Reason);
  const Finding = State === "ready"
    ? {
      Result: RESULT_OF_ANSWER[judgement.answer],
      Why: judgement.why.slice(0, MAX_SENTENCE_CHARS),
    }
    : undefined;
  return {
    progress: {
      ...entry,
      State,
      ...(Reason && { Reason }),
      ...(Trouble && { Trouble }),
      ...(Finding && { Finding }),
    },
    readyMs,
    stableMs,
    runsWell: state.isHealthy && sinceMs !== undefined,
    awaited: awaitedServices(subject),
    isHopeless: hopeless !== undefined,
    sickness: state.sickness,
    changesAtMs: judgement.changesAtMs,
  };
}

/**
 * Whether the goal can be met without the service, because all its dependents call it optional.
 * That never holds once the goal was met (`ReachedAt`), nor in a takeover from Compose or a safe
 * update (`FailsFast`).
 */
function isDispensable({ deployment, neededAs, rollout }: Subject): boolean {
  if (deployment.Goal !== "started" || deployment.ReachedAt || deployment.FailsFast) return false;
  if (rollout?.includes("rollback")) return false;
  return neededAs.length > 0 && !neededAs.some(({ required }) => required);
}

/** Lets the client return with a warning. The verdict on the service still follows afterwards. */
function warnedAbout(entry: Progress, complaint: string): Assessment {
  const warning = `${entry.Name} has failed, but is not required: ${complaint}`;
  return {
    progress: { ...entry, State: "waiting" },
    awaited: [],
    readyMs: AT_ONCE,
    stableMs: NOT_YET,
    runsWell: false,
    warning: warning.slice(0, MAX_SENTENCE_CHARS),
  };
}

/** Whether a failed health check fails the service at once. */
function sicknessFails(subject: Subject): boolean {
  const { deployment, service } = subject;
  const wasGoalMet = Boolean(deployment.ReachedAt);
  if (wasGoalMet) return true;
  // `Hold` means that a safe update is under way, and `IsWayBack` that it returns to the old
  // version. In both cases, an app may migrate its data, and be unhealthy until the timeout.
  const mayMigrate = service.Hold || deployment.IsWayBack;
  return goalNeedsHealth(subject) && !mayMigrate;
}

function progressState(
  { rollout }: Subject,
  reason: string | undefined,
  isReady: boolean,
): Progress["State"] {
  if (rollout === "rollback_completed") return "rolled-back";
  if (reason) return "failed";
  return isReady ? "ready" : "waiting";
}

function awaitedServices({ service, state }: Subject): string[] {
  return state.tasks
    .filter(({ DesiredState }) => DesiredState !== "shutdown")
    .flatMap(awaitedBy)
    .filter((name) => !isOptional(service.Spec, name));
}

/** The newest error of a task. For a service that has failed, its older specs' tasks count too. */
function troubleOf(subject: Subject, reason: string | undefined): Progress["Trouble"] {
  const tasks = reason ? subject.view.tasksOfService(subject.service.ID) : reportableTasks(subject);
  // `withCrashes` adds the last crash of each container that its node has restarted in place.
  const [newest] = withCrashes(tasks)
    .filter(({ Status }) => Status.Err)
    .sort((a, b) => timeMs(b.CreatedAt) - timeMs(a.CreatedAt) || (a.ID < b.ID ? -1 : 1));
  return newest && { Task: newest.ID, Err: newest.Status.Err!.slice(0, MAX_SENTENCE_CHARS) };
}

/**
 * The tasks whose errors the record may show. Until the timeout, this leaves out a refused start,
 * and a failure that the orchestrator has yet to see. Such an error soon passes or causes the
 * verdict, which then reports it once.
 */
function reportableTasks({ deployment, state, nowMs }: Subject): readonly Task[] {
  const isUndecided = (task: Task) =>
    wasRefused(task) || (task.Status.State === "failed" && task.DesiredState === "running");
  const timeoutAtMs = timeMs(deployment.Until);
  if (nowMs < timeoutAtMs) return state.tasks.filter((task) => !isUndecided(task));
  return state.tasks;
}
