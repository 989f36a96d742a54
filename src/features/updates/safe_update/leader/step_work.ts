/**
 * The job of a safe update or a rollback. A step calls the nodes, and then reports its result to
 * the store, where `core/update_methods.ts` moves the job on.
 */
import { kindOf, messageOf } from "@/src/base/errors.ts";
import { beginWith, type JobKind, type Step } from "@/src/roles/manager/job_runner.ts";
import {
  FinalSteps,
  isUntouchedOnNodes,
} from "@/src/features/volumes/replace/calls/final_steps.ts";
import { whenStackStopped } from "@/src/features/volumes/jobs/job_link.calls.ts";
import {
  keptNote,
  undoneNote,
  unrestoredNames,
} from "@/src/features/volumes/replace/model/old_data_words.ts";
import { dropStaged, replaceOnNodes } from "@/src/features/volumes/replace/calls/replace_steps.ts";
import { nextToStop } from "../core/steps.ts";
import { sharesOfJob } from "../../job/core/checkpoint_shares.ts";
import { hasData, hasFailedOver, servicesOf } from "../../job/core/records.ts";
import { isRollback, type Job, updateJobOf } from "../../job/model/update.ts";
import { prepare } from "./prepare.ts";
import { onCheckpoints, report, type Run, sharesToRestore } from "../../job/update_run.leader.ts";
import { verdict } from "../../trial/leader/verdict.ts";

/** The `signal` of the context aborts only when the job or the leadership has ended. */
export interface UpdateContext extends Omit<Run, "final"> {
  /** Aborts only when this manager no longer leads. */
  readonly leading: AbortSignal;
}

/** What one leader remembers between the steps. */
interface Update extends UpdateContext, Pick<Run, "final"> {
  /** The job as it was when its last step began. */
  job: Job;
}

export const updateJob: JobKind<UpdateContext, Update> = {
  // A stack has at most one.
  maxAtOnce: Infinity,
  retryMs: 5_000,
  open: (context) => ({ ...context, final: new FinalSteps() }),
  steps: beginWith(whenAt("prepare", prepareStep))
    .followedBy(whenAt("stop", stopStep))
    .followedBy(whenAt("judge", judgeStep))
    .followedBy(whenAt("undo", undoStep)),
  mayFail,
  close: cleanUpAfterJob,
};

/** Does the work only if the store has the job at this step. */
function whenAt(step: Job["Step"], work: (run: Run) => Promise<void>): Step<Update, void, void> {
  return async (update, _, signal) => {
    const job = updateJobOf(update.store, update.stack);
    if (job?.ID !== update.job.ID || job.Step !== step) return;
    update.job = job;
    await work({ ...update, signal });
  };
}

/**
 * In the steps `prepare` and `stop`, the app is unchanged, so a failure ends the job. The steps
 * `judge` and `undo` are tried until they work, because the present version may have failed. Only a
 * rollback that has replaced no data can give up, and leave the present version running.
 */
async function mayFail(update: Update): Promise<boolean> {
  const { Kind, Step, StartedAt, Before } = update.job;
  if (Step === "prepare" || Step === "stop") return true;
  // The nodes know a rollback by its `StartedAt`. Without it, they cannot tell what it has done.
  if (Step === "judge" || Kind === "update" || !StartedAt || !hasData(update.job)) return false;
  return await isUntouchedOnNodes(update, Before.Parts, StartedAt);
}

/** Has the nodes delete the copies that an ended job no longer needs. */
function cleanUpAfterJob({ leading, ...update }: Update): void {
  const { store, clock, stack, job } = update;
  const record = store.get("update", stack);
  if (leading.aborted || store.get("job", job.ID)) return;
  const run = { ...update, signal: leading, watch: undefined };
  // A checkpoint is known by its time. A successful update stores its own for a later rollback.
  const isStoredCheckpoint = record?.Checkpoint?.At === job.Before.At;
  // After a failure that was not undone, the checkpoint may be the only good copy.
  const mustKeepCheckpoint = isStoredCheckpoint || record?.Last?.Outcome === "failed";
  // "Staged" data is the copy of the checkpoint that a node has put beside the live data.
  if (isRollback(job) || job.Step === "undo") dropStaged(run, sharesOfJob(job, clock.now()));
  // A node that misses this deletes the checkpoint at the next update, or when it expires.
  if (!mustKeepCheckpoint) onCheckpoints(run, "drop").catch(() => {});
}

async function prepareStep(run: Run): Promise<void> {
  await report(run, { kind: "prepared", old: await prepare(run) });
}

/**
 * Stops the app, and copies the last changes to the checkpoint. A rollback instead completes the
 * old data that the nodes have put beside the present data.
 */
async function stopStep(run: Run): Promise<void> {
  await stopServices(run);
  // `run.final` carries out a rollback's last steps on the nodes.
  if (isRollback(run.job)) await run.final.complete(run, sharesToRestore(run));
  else await onCheckpoints(run, "finish");
  await report(run, { kind: "saved" });
}

/** Watches the new version, and reports whether it stays. */
async function judgeStep(run: Run): Promise<void> {
  const { failure, findings } = await verdict(run);
  if (!failure) return await report(run, { kind: "passed", findings });
  // The new version has failed. Before it is undone (`rejected`), the nodes confirm that they still
  // have the checkpoint. Any other error of that check is left to the undo, which keeps trying.
  const checkError = await onCheckpoints(run, "check").catch((error: unknown) => error);
  if (kindOf(checkError) !== "not-found") {
    return await report(run, { kind: "rejected", failure, findings });
  }
  // A part of the checkpoint is gone. The old version would meet new data, so nothing is undone.
  const Reason = `${failure.Reason}; ${messageOf(checkError)}`;
  await report(run, { kind: "left", failure: { ...failure, Reason }, findings });
}

/** Replaces the app's data with the checkpoint. */
async function undoStep(run: Run): Promise<void> {
  if (hasData(run.job)) await stopServices(run);
  if (hasFailedOver(run.store, run.job)) return await reportFailover(run);
  // `final.replace` returns undefined if it was interrupted before it changed any data. The
  // rollback then returns to the step `stop`. After a failed update, there is no step to return to.
  const results = isRollback(run.job)
    ? await run.final.replace(run, sharesToRestore(run))
    : await replaceOnNodes(run, "replace", sharesToRestore(run));
  if (!results) return await report(run, { kind: "interrupted" });
  // The note tells the person what has become of the data that was replaced.
  const note = isRollback(run.job) ? keptNote(results) : undoneNote(results);
  const IsPartial = unrestoredNames(results).length > 0;
  await report(run, { kind: "restored", ...note, IsPartial });
}

/** The standby copy has the data from before the job, so a rollback has changed nothing. */
function reportFailover(run: Run): Promise<void> {
  const Note = "a standby copy has replaced the data";
  if (isRollback(run.job)) return report(run, { kind: "untouched", failure: { Reason: Note } });
  return report(run, { kind: "restored", Note });
}

/** Stops the services in the order of their dependencies, and waits until no task runs. */
function stopServices(run: Run): Promise<void> {
  // The callback runs before each poll. Its report makes the store stop the next services, and it
  // returns true while some services have yet to be told to stop.
  return whenStackStopped(run, async () => {
    if (nextToStop(run.store, run.stack).length > 0) await report(run, { kind: "some-stopped" });
    return servicesOf(run.store, run.stack).some(({ Hold }) => Hold !== "stopped");
  });
}
