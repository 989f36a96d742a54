/**
 * Decides whether a deployment has converged or failed, whether or not a client waits for it. A
 * "watch" of some minutes follows the verdict, in which a crash or a recovery still changes it.
 */
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { Deployment, Progress } from "../../records/model/stack.ts";
import { needsOf } from "../../operations/core/verdict.ts";
import { MAX_SENTENCE_CHARS } from "../../versions/core/keep_version.ts";
import { causeOf } from "../deployment_findings.model.ts";
import { awaitsLostNode, MAX_OUTAGE_MS, RETURN_MS } from "../outages.model.ts";
import { type Assessment, assessService } from "./assess_service.ts";
import { RECOVERED_MS } from "./service_crashes.ts";
import { hopelessLoops } from "./crash_loops.ts";
import { causeSuffix } from "@/src/base/errors.ts";

/** For this long after the verdict, a crash or a recovery still changes it. */
const WATCH_MS = 300_000;
/** A leader that is there at the timeout judges within this time. */
const LATE_MS = 10_000;

/**
 * Returns the deployment's record as it should be now (`next`), and the next time at which it can
 * change without any event (`wakeAtMs`).
 */
export function deploymentVerdict(
  view: View,
  stored: Deployment,
  nowMs: number,
): { next: Deployment; wakeAtMs: number } {
  const deployment = withTimeForOutage(view, stored, nowMs);
  const untilMs = timeMs(deployment.Until);
  if (deployment.Step === "watch" && (nowMs >= untilMs || isOutdated(view, deployment))) {
    return { next: { ...deployment, Step: "done" }, wakeAtMs: untilMs };
  }
  const assessments = assessServices(view, deployment, nowMs);
  const deadlines = [
    untilMs,
    ...deployment.FailsFast ? [untilMs - RETURN_MS] : [],
    ...assessments.flatMap(({ readyMs, stableMs }) => [readyMs, stableMs]),
    ...assessments.flatMap(({ changesAtMs }) => changesAtMs ?? []),
    allStableMs(assessments) + RECOVERED_MS,
  ];
  return {
    next: nextRecord(deployment, assessments, nowMs),
    wakeAtMs: Math.min(...deadlines.filter((ms) => ms > nowMs)),
  };
}

/**
 * Keeps `RETURN_MS` or more until the timeout while a node is out. `TimeoutMs` grows too, because the
 * deployment's beginning follows from it.
 */
function withTimeForOutage(view: View, deployment: Deployment, nowMs: number): Deployment {
  const { Step, FailsFast, Until, TimeoutMs } = deployment;
  const leftMs = timeMs(Until) - nowMs;
  if (Step !== "judge" || !FailsFast || leftMs > RETURN_MS) return deployment;
  // A new leader may judge before it has marked the nodes that it has yet to hear.
  const hadNoLeader = leftMs < -LATE_MS;
  const isOut = hadNoLeader || (awaitsLostNode(view, deployment) && TimeoutMs < MAX_OUTAGE_MS);
  if (!isOut) return deployment;
  const addedMs = 2 * RETURN_MS - leftMs;
  return { ...deployment, Until: timeText(nowMs + 2 * RETURN_MS), TimeoutMs: TimeoutMs + addedMs };
}

/** Once somebody has changed a service, its tasks no longer tell about this version. */
const isOutdated = (view: View, { Services }: Deployment): boolean =>
  Services.some(({ ID, Spec: deployedIndex }) =>
    view.get("service", ID)?.SpecVersion?.Index !== deployedIndex
  );

function assessServices(view: View, deployment: Deployment, nowMs: number): Assessment[] {
  const loops = hopelessLoops(view, deployment);
  const needs = needsOf(view, deployment.Services);
  const context = { view, deployment, loops, needs, nowMs };
  return withFailedDependents(deployment.Services.map((before) => assessService(context, before)));
}

/** A service fails with a service that it waits for. Dependencies come first in the list. */
function withFailedDependents(assessments: readonly Assessment[]): Assessment[] {
  const failed = new Set<string>();
  return assessments.map((assessment) => {
    const { progress } = assessment;
    const cause = assessment.awaited.find((name) => failed.has(name));
    const Reason = progress.Reason ?? (cause && `it waits for ${cause}, which has failed`);
    // A service that was rolled back runs its old version, so its dependents can start.
    if (Reason && progress.State !== "rolled-back") failed.add(progress.Name);
    const failsOnlyByDependency = Reason && !progress.Reason;
    if (!failsOnlyByDependency) return assessment;
    // Its task's message only repeats the wait, with an older state of the dependency.
    const { Trouble: _, ...rest } = progress;
    return { ...assessment, progress: { ...rest, State: "failed", Reason } };
  });
}

const hasFailed = ({ progress }: Assessment): boolean => progress.Reason !== undefined;

/** From when on all services are stable. Infinity while one of them does not run. */
const allStableMs = (assessments: readonly Assessment[]): number =>
  Math.max(0, ...assessments.map(({ stableMs }) => stableMs));

/**
 * Applies the first of these rules that fits:
 * 1. A failed deployment stays failed, until all services have been stable for a while.
 * 2. A converged deployment stays as it is during its watch, unless a service fails.
 * 3. The deployment converges once all services are stable.
 * 4. It fails if a service has failed, and the others need not be awaited.
 * 5. It fails at its timeout. Until then, only the services' progress is updated.
 */
function nextRecord(
  before: Deployment,
  assessments: readonly Assessment[],
  nowMs: number,
): Deployment {
  const updated = withProgress(before, assessments, nowMs);
  const anyFailed = assessments.some(hasFailed);
  const stableMs = allStableMs(assessments);
  if (before.Result === "failed") {
    const hasRecovered = !anyFailed && stableMs + RECOVERED_MS <= nowMs;
    return hasRecovered ? converged(updated) : before;
  }
  if (!anyFailed && before.Step === "watch") return before;
  if (!anyFailed && stableMs <= nowMs) return converged(watched(updated, nowMs));
  if (anyFailed && isFailureFinal(updated, assessments, nowMs)) {
    return failed(watched(updated, nowMs), updated.Services);
  }
  if (!isLate(updated, assessments, nowMs)) return updated;
  const services = assessments.map((assessment) => afterTimeout(updated, assessment, nowMs));
  return failed(watched(updated, nowMs), services);
}

/** The record with each service's progress, and with the time at which all first met the goal. */
function withProgress(
  deployment: Deployment,
  assessments: readonly Assessment[],
  nowMs: number,
): Deployment {
  const updated = { ...deployment, Services: assessments.map(({ progress }) => progress) };
  const reachesGoal = !deployment.ReachedAt && assessments.every(({ readyMs }) => readyMs <= nowMs);
  if (!reachesGoal) return updated;
  const Warnings = assessments.flatMap(({ warning }) => warning ?? []);
  return { ...updated, ReachedAt: timeText(nowMs), ...(Warnings.length > 0 && { Warnings }) };
}

/**
 * Whether a service's failure gives the verdict now. Usually the verdict waits until the others are
 * ready or have failed. It does not wait after the goal was met, in a takeover from Compose or a
 * safe update (`FailsFast`), or for a service that cannot start at all.
 */
function isFailureFinal(
  deployment: Deployment,
  assessments: readonly Assessment[],
  nowMs: number,
): boolean {
  if (deployment.ReachedAt || deployment.FailsFast) return true;
  if (assessments.some(({ isHopeless }) => isHopeless)) return true;
  return assessments.every((assessment) => hasFailed(assessment) || assessment.readyMs <= nowMs);
}

/**
 * Whether the deployment has timed out. If it has met its goal and all tasks run well, it gets the
 * time to become stable even after its timeout.
 */
function isLate(
  deployment: Deployment,
  assessments: readonly Assessment[],
  nowMs: number,
): boolean {
  const onlyNeedsTime = deployment.ReachedAt && assessments.every(({ runsWell }) => runsWell);
  return nowMs >= timeMs(deployment.Until) && !onlyNeedsTime;
}

/** Fails the service if it is among those that the deployment has waited for in vain. */
function afterTimeout(deployment: Deployment, assessment: Assessment, nowMs: number): Progress {
  const { progress, stableMs, sickness } = assessment;
  if (progress.Reason || stableMs <= nowMs) return progress;
  // Until the goal is met, only the services that miss it are to blame.
  if (progress.State === "ready" && !deployment.ReachedAt) return progress;
  const timeout = `did not converge within ${Math.round(deployment.TimeoutMs / 1000)} s`;
  return { ...progress, State: "failed", Reason: timeout + causeSuffix(sickness) };
}

/** Begins the watch, unless it has begun. */
function watched(deployment: Deployment, nowMs: number): Deployment {
  if (deployment.Step === "watch") return deployment;
  return { ...deployment, Step: "watch", Until: timeText(nowMs + WATCH_MS) };
}

function converged(deployment: Deployment): Deployment {
  const { Reason: _, ...withoutReason } = deployment;
  return { ...withoutReason, Result: "converged" };
}

function failed(deployment: Deployment, Services: Deployment["Services"]): Deployment {
  return { ...deployment, Services, Result: "failed", Reason: reasonOf(Services) };
}

/** One line for each service that has failed. */
export function reasonOf(services: readonly Progress[]): string {
  return services
    .filter(({ Reason }) => Reason)
    .map((progress) => `${progress.Name}: ${causeOf(progress)}`)
    .join("\n")
    .slice(0, MAX_SENTENCE_CHARS);
}
