/**
 * The leader's work in each step of a safe update or a rollback: prepare, stop, judge and undo. A
 * step calls the nodes, and then reports its result to the store, where `core/update_methods.ts`
 * moves the job on.
 */
import { sleep } from "@/src/base/clock.ts";
import { kindOf, messageOf } from "@/src/base/errors.ts";
import { isUntouchedOnNodes } from "@/src/features/volumes/replace/calls/final_steps.ts";
import { whenStackStopped } from "@/src/features/volumes/jobs/job_link.calls.ts";
import {
  keptNote,
  undoneNote,
  unrestoredNames,
} from "@/src/features/volumes/replace/model/old_data_words.ts";
import { replaceOnNodes } from "@/src/features/volumes/replace/calls/replace_steps.ts";
import { nextToStop } from "../core/steps.ts";
import { hasData, hasFailedOver, servicesOf } from "../../job/core/records.ts";
import type { Job } from "../../job/model/update.ts";
import { prepare } from "./prepare.ts";
import { onCheckpoints, report, type Run, sharesToRestore } from "../../job/update_run.leader.ts";
import { verdict } from "../../trial/leader/verdict.ts";

/** The pause before a step begins again. */
const RETRY_MS = 5_000;

const STEPS: Readonly<Record<Job["Step"], (run: Run) => Promise<void>>> = {
  prepare: prepareStep,
  stop: stopStep,
  judge: judgeStep,
  undo: undoStep,
};

/** Repeats the job's step until a report moves the job on, which aborts `run.signal`. */
export async function workUntilNextStep(run: Run): Promise<void> {
  const { job, clock, logger, signal, stack } = run;
  while (!signal.aborted) {
    // The second `catch` gets the errors that `reportFailure` passes on, or meets itself.
    await STEPS[job.Step](run)
      .catch((error: unknown) => reportFailure(run, error))
      .catch((error: unknown) => {
        if (!signal.aborted) {
          logger.log("warn", `the update of ${stack} waits: ${messageOf(error)}`);
        }
      });
    await sleep(clock, RETRY_MS, signal).catch(() => {});
  }
}

/**
 * In the steps `prepare` and `stop`, the app is unchanged, so a failure ends the job. The steps
 * `judge` and `undo` are tried until they work, unless a rollback has replaced no data yet.
 */
async function reportFailure(run: Run, error: unknown): Promise<void> {
  const { job, signal, store, stack } = run;
  signal.throwIfAborted();
  if (job.Step === "judge") throw error;
  const problem = messageOf(error);
  // `given-up` and `untouched` end the job. `stuck` only shows the problem, and the tries go on.
  if (job.Step !== "undo") {
    await report(run, { kind: "given-up", failure: { Reason: problem } });
  } else if (await hasRolledNothingBack(run)) {
    await report(run, { kind: "untouched", failure: { Reason: problem } });
  } else if (problem !== store.get("update", stack)?.Job?.Problem) {
    await report(run, { kind: "stuck", problem });
  }
}

/**
 * A rollback that has replaced no data can give up, and leave the present version running. The undo
 * of an update cannot, because its present version has failed.
 */
async function hasRolledNothingBack(run: Run): Promise<boolean> {
  const { IsRollback, StartedAt, Before } = run.job;
  // The nodes know a rollback by its `StartedAt`. Without it, they cannot tell what it has done.
  if (!IsRollback || !StartedAt || !hasData(run.job)) return false;
  return await isUntouchedOnNodes(run, Before.Parts, StartedAt);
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
  if (run.job.IsRollback) await run.final.complete(run, sharesToRestore(run));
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
  const { IsRollback } = run.job;
  if (hasData(run.job)) await stopServices(run);
  if (hasFailedOver(run.store, run.job)) return await reportFailover(run);
  // `final.replace` returns undefined if it was interrupted before it changed any data. The
  // rollback then returns to the step `stop`. After a failed update, there is no step to return to.
  const results = IsRollback
    ? await run.final.replace(run, sharesToRestore(run))
    : await replaceOnNodes(run, "replace", sharesToRestore(run));
  if (!results) return await report(run, { kind: "interrupted" });
  // The note tells the person what has become of the data that was replaced.
  const note = IsRollback ? keptNote(results) : undoneNote(results);
  const IsPartial = unrestoredNames(results).length > 0;
  await report(run, { kind: "restored", ...note, IsPartial });
}

/** The standby copy has the data from before the job, so a rollback has changed nothing. */
function reportFailover(run: Run): Promise<void> {
  const Note = "a standby copy has replaced the data";
  if (run.job.IsRollback) return report(run, { kind: "untouched", failure: { Reason: Note } });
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
