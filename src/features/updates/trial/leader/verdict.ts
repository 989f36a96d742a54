/**
 * The trial of a safe update: the deployment must converge, and then all services must run without
 * a restart and answer as the old version did. The timers are in memory, so a new leader begins the
 * trial anew.
 */
import { sleep } from "@/src/base/clock.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { currentDeployment } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { findingsOf } from "@/src/features/stacks/verdict/deployment_findings.model.ts";
import {
  awaitsLostNode,
  MAX_OUTAGE_MS,
  RETURN_MS,
} from "@/src/features/stacks/verdict/outages.model.ts";
import { type Finding, findingText } from "@/src/features/stacks/records/model/finding.ts";
import { mayOpenEarly } from "../../job/core/early_opening.ts";
import { servicesOf, shortLog } from "../../job/core/records.ts";
import { servingTask } from "../probes.core.ts";
import type { Failure } from "../../job/model/update.ts";
import { UPDATE_CALLS } from "../../job/model/update_calls.ts";
import { containerOf } from "./probe_containers.ts";
import { report, type Run } from "../../job/update_run.leader.ts";
import { type Observation, observeServices } from "./observe_services.ts";

const MIN_POLL_MS = 500;
/** The check of one container takes its node up to 15 ms, so a large app is polled less often. */
const POLL_MS_PER_SERVICE = 50;
const MAX_POLL_MS = 2_500;
/** A new version must be observed to run for this long. Time without a leader does not count. */
const TRIAL_MS = 15_000;

/**
 * A deployment converges when its tasks have run for this long, and that time counts towards the
 * trial. After a failed poll in which all services ran, the polls must succeed for this long, too.
 */
const STEADY_MS = 5_000;

/** A definite error, such as status 500, fails the update once it has lasted this long. */
const ERROR_MS = 15_000;

const RESTARTED = { Result: "failed", Why: "keeps restarting" } as const;

export interface Verdict {
  /** For each service that has changed or failed: whether it works, and why. */
  readonly findings: readonly Finding[];
  /** Absent if the new version stays. */
  readonly failure?: Failure;
}

/** What the trial remembers between two polls. Its times are those of the monotonic clock. */
interface Trial {
  /** The new version is accepted at this time. Each poll with a failure moves the time on. */
  readonly passesAtMs: number;
  /** Since when each poll has found a definite error. Undefined if the last poll found none. */
  readonly errorSinceMs?: number | undefined;
  /** What the last poll has seen. Undefined before the first poll. */
  readonly observations?: readonly Observation[];
}

/** One check of all services. */
interface Poll {
  /** When the poll began, on the monotonic clock. */
  readonly beganMs: number;
  readonly isPastDeadline: boolean;
  readonly observations: readonly Observation[];
  readonly findings: readonly Finding[];
  readonly failed: readonly Observation[];
  /** Whether all services run, and none has restarted. */
  readonly isSteady: boolean;
}

/** Polls until the new version has worked for long enough, or has failed. */
export async function verdict(run: Run): Promise<Verdict> {
  const { store, clock, stack, job, signal } = run;
  const leftMs = timeMs(job.JudgedUntil) - clock.now();
  // After the deadline, the first poll with any failure ends the trial.
  let deadlineMs = clock.monotonic() + (leftMs > 0 ? leftMs : RETURN_MS);
  const latestMs = deadlineMs + MAX_OUTAGE_MS;
  let trial: Trial = { passesAtMs: clock.monotonic() + TRIAL_MS };

  for (;; await sleep(clock, pollMs(run), signal)) {
    await maybeOpen(run);
    const deployment = currentDeployment(store, stack);
    if (deployment && awaitsLostNode(store, deployment)) {
      deadlineMs = Math.max(deadlineMs, Math.min(clock.monotonic() + RETURN_MS, latestMs));
    }
    if (deployment?.Result === "deploying") {
      // The tasks have run for `STEADY_MS` when the deployment converges, so only the rest remains.
      trial = postponed(trial, clock.monotonic() + (TRIAL_MS - STEADY_MS));
      continue;
    }
    if (deployment?.Result !== "converged") {
      return { findings: findingsOf(deployment), failure: await failureOf(run, deployment) };
    }

    const poll = await pollServices(run, deployment, trial, deadlineMs);
    trial = afterPoll(trial, poll, clock.monotonic());
    const { findings } = poll;
    if (hasPassed(run, trial, poll)) return { findings };
    const cause = fatalFailure(trial, poll);
    if (cause) {
      const Log = await logOf(run, servingTask(store, cause.finding.Service));
      return { findings, failure: { Reason: findingText(cause.finding), Log } };
    }
  }
}

function pollMs({ store, stack }: Run): number {
  const wantedMs = servicesOf(store, stack).length * POLL_MS_PER_SERVICE;
  return Math.min(Math.max(wantedMs, MIN_POLL_MS), MAX_POLL_MS);
}

/** Opens an app with only new settings once its health checks pass. The trial goes on. */
async function maybeOpen(run: Run): Promise<void> {
  const deployment = currentDeployment(run.store, run.stack);
  const isOnTrial = deployment?.Result === "deploying" || deployment?.Result === "converged";
  if (!isOnTrial || !mayOpenEarly(run.store, run.stack)) return;
  const observations = await observeServices(run, deployment);
  const changed = observations.filter(({ isChanged }) => isChanged);
  const isHealthy = changed.length > 0 && changed.every(({ isHealthy }) => isHealthy) &&
    observations.every(({ finding }) => finding.Result !== "failed");
  if (isHealthy) await report(run, { kind: "healthy" });
}

async function pollServices(
  run: Run,
  deployment: Deployment,
  trial: Trial,
  deadlineMs: number,
): Promise<Poll> {
  const beganMs = run.clock.monotonic();
  const isPastDeadline = beganMs >= deadlineMs;
  const observations = await observeServices(run, deployment);
  return { beganMs, isPastDeadline, observations, ...summarize(observations, trial.observations) };
}

/** The trial, which now cannot pass before `earliestMs`. */
function postponed(trial: Trial, earliestMs: number): Trial {
  return { ...trial, passesAtMs: Math.max(trial.passesAtMs, earliestMs) };
}

/** The trial after a poll that has ended at `endedMs`. */
function afterPoll(trial: Trial, poll: Poll, endedMs: number): Trial {
  const hasError = poll.failed.some(({ isError }) => isError);
  const next: Trial = {
    passesAtMs: trial.passesAtMs,
    errorSinceMs: hasError ? trial.errorSinceMs ?? poll.beganMs : undefined,
    observations: poll.observations,
  };
  if (poll.failed.length === 0) return next;
  return postponed(next, endedMs + (poll.isSteady ? STEADY_MS : TRIAL_MS));
}

function hasPassed({ store, stack }: Run, trial: Trial, poll: Poll): boolean {
  if (poll.beganMs < trial.passesAtMs) return false;
  // The deployment is read again, because it can have failed during the poll.
  return currentDeployment(store, stack)?.Result === "converged";
}

/**
 * The failure that ends the trial, or undefined if the trial goes on. A definite error ends it
 * early. Other failures may pass, and have until the deadline.
 */
function fatalFailure({ errorSinceMs }: Trial, poll: Poll): Observation | undefined {
  const hasErrorLasted = errorSinceMs !== undefined && poll.beganMs >= errorSinceMs + ERROR_MS;
  if (!hasErrorLasted && !poll.isPastDeadline) return undefined;
  return poll.failed.find(({ isError }) => isError) ?? poll.failed[0];
}

/**
 * Judges one poll. A service that has started again since the previous poll counts as failed, and
 * its changed `runId` shows that.
 */
function summarize(
  observations: readonly Observation[],
  previous: readonly Observation[] | undefined,
): Pick<Poll, "findings" | "failed" | "isSteady"> {
  const lastRuns = new Map(previous?.map(({ finding, runId }) => [finding.Service, runId]));
  const judged = observations.map((observation): Observation => {
    const { finding, runId } = observation;
    const hasRestarted = previous && runId !== lastRuns.get(finding.Service);
    if (!hasRestarted || finding.Result === "failed") return observation;
    return { ...observation, finding: { ...finding, ...RESTARTED }, runId: undefined };
  });
  const failed = judged.filter(({ finding }) => finding.Result === "failed");
  const reported = judged.filter(({ isChanged, finding }) =>
    isChanged || finding.Result === "failed"
  );
  return {
    findings: reported.map(({ finding }) => finding),
    failed,
    isSteady: judged.every(({ runId }) => runId !== undefined),
  };
}

/** Why the deployment did not converge, with the log of the task that has failed. */
async function failureOf(run: Run, deployment: Deployment | undefined): Promise<Failure> {
  const { Reason, Services = [] } = deployment ?? {};
  // A service with a `Reason` has failed, and its `Trouble` names a task with an error. Without
  // such a task, the log comes from a running task of the first service that has failed.
  const failedWithTask = Services.find(({ Reason, Trouble }) => Reason && Trouble);
  const task = run.store.get("task", failedWithTask?.Trouble?.Task ?? "") ??
    servingTask(run.store, Services.find(({ Reason }) => Reason)?.Name ?? "");
  return {
    Reason: Reason?.replaceAll("\n", "; ") || "it did not start",
    Log: await logOf(run, task),
  };
}

/** The end of the task's log, or an empty text if it cannot be read. */
async function logOf(run: Run, task: Task | undefined): Promise<string> {
  if (!task?.NodeID || containerOf(task) === "") return "";
  const args = { container: containerOf(task) };
  return await callNode(run, task.NodeID, UPDATE_CALLS["update-log"], args, run).then(
    shortLog,
    () => "",
  );
}
