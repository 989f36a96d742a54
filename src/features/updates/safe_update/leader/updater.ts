/**
 * The leader's loop for safe updates and rollbacks. It keeps one worker for the current step of
 * each job in the store, so a new leader continues where the last one stopped.
 */
import { untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { FinalSteps } from "@/src/features/volumes/replace/calls/final_steps.ts";
import { dropStaged } from "@/src/features/volumes/replace/calls/replace_steps.ts";
import { dueStacks } from "../core/unattended.ts";
import { sharesOfJob } from "../../job/core/checkpoint_shares.ts";
import type { Job } from "../../job/model/update.ts";
import { type LeaderParts, limits, onCheckpoints, type Run } from "../../job/update_run.leader.ts";
import { workUntilNextStep } from "./step_work.ts";
import { hasFailedOver } from "../../job/core/records.ts";

const SCHEDULE_POLL_MS = 60_000;

/** The work on one step of a job. */
interface Worker {
  readonly job: Job;
  readonly stop: AbortController;
  /** Whether the job's data had failed over when the work began. */
  readonly isFailedOver: boolean;
  /** Replaces the data of a rollback on the nodes, and remembers how far that has got. */
  readonly final: FinalSteps;
}

/** Starts the work and returns. It goes on until `leading` aborts, when the leadership ends. */
export function runUpdates(parts: LeaderParts, leading: AbortSignal): void {
  const { store } = parts;
  const workers = new Map<string, Worker>();
  const reconcile = () => {
    // The next step of a job inherits `final` from the worker of the previous step.
    const finalByJob = new Map<string, FinalSteps>();
    // First, stop each worker whose job has ended, is at another step, or has lost its node.
    for (const [stack, { job, stop, final, isFailedOver }] of workers) {
      const stored = store.get("update", stack)?.Job;
      const isSameStep = stored?.ID === job.ID && stored.Step === job.Step;
      if (isSameStep && isFailedOver === hasFailedOver(store, job)) continue;
      stop.abort();
      workers.delete(stack);
      finalByJob.set(job.ID, final);
      if (stored?.ID !== job.ID) cleanUpAfterJob({ ...parts, limits, stack, job, signal: leading });
    }
    // Then start a worker for each job that has none.
    for (const { ID: stack, Job: job } of store.all("update")) {
      if (!job || workers.has(stack)) continue;
      const stop = new AbortController();
      const final = finalByJob.get(job.ID) ?? new FinalSteps();
      workers.set(stack, { job, stop, final, isFailedOver: hasFailedOver(store, job) });
      const watch = parts.jobWatch.of({ ID: job.ID, Kind: "update" });
      const signal = AbortSignal.any([leading, stop.signal]);
      void workUntilNextStep({ ...parts, limits, watch, stack, job, final, signal });
    }
  };
  const unsubscribe = store.onApply(reconcile, ["update", "volume"]);
  leading.addEventListener("abort", () => unsubscribe());
  reconcile();
  pollSchedules(parts, leading);
}

/** Has the nodes delete the copies that an ended job no longer needs. */
function cleanUpAfterJob(run: Omit<Run, "final">): void {
  const { store, clock, stack, job } = run;
  const record = store.get("update", stack);
  // A checkpoint is known by its time. A successful update stores its own for a later rollback.
  const isStoredCheckpoint = record?.Checkpoint?.At === job.Before.At;
  // After a failure that was not undone, the checkpoint may be the only good copy.
  const mustKeepCheckpoint = isStoredCheckpoint || record?.Last?.Outcome === "failed";
  // "Staged" data is the copy of the checkpoint that a node has put beside the live data.
  if (job.IsRollback || job.Step === "undo") dropStaged(run, sharesOfJob(job, clock.now()));
  // A node that misses this deletes the checkpoint at the next update, or when it expires.
  if (!mustKeepCheckpoint) onCheckpoints(run, "drop").catch(() => {});
}

/** Begins the scheduled updates that are due, once a minute. */
function pollSchedules({ store, clock, logger, perform }: LeaderParts, leading: AbortSignal): void {
  const beginDue = async () => {
    for (const name of dueStacks(store, clock.now())) await perform("update.schedule", { name });
  };
  let cancelTimer = () => {};
  const setTimer = () => {
    cancelTimer = clock.after(untilBeat(clock, SCHEDULE_POLL_MS), () => {
      beginDue().catch((error) => logger.log("warn", `no update has begun: ${messageOf(error)}`));
      setTimer();
    });
  };
  leading.addEventListener("abort", () => cancelTimer());
  setTimer();
}
