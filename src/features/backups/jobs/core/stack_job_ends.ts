/**
 * Ends the backup or restore of a whole stack, and records its result. If a restore fails before it
 * has set `Replacing`, the old services resume. If it fails later they are removed, because they
 * must not run on half-restored data.
 */
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { timeText } from "@/src/model/meta.ts";
import type { StackResult } from "../../records/model/stack_backup.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { release } from "@/src/features/volumes/jobs/core/reservations.ts";
import { putStackBackups, restorerOf } from "../../records/core/stack_records.ts";
import { runningJob } from "./stack_job_progress.ts";
import { recordPart } from "./stack_job_results.ts";
import type { Blank } from "@/src/model/data/blank_data.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { resetVolume } from "@/src/features/volumes/inventory/core/start_without_data.ts";
import { startsBlank } from "../../records/core/blanks.ts";
import { saveVolume } from "@/src/core/control/volume_places.ts";
import { withoutAwaited } from "@/src/core/data/waits/awaited_after_loss.ts";
import type { StackJob } from "../../records/model/data_job.ts";
import { sentence, volumeToFill } from "./job_records.ts";

type JobEnd = ControlArgs<"stack.job-ended">;

/** Records a job's result. After a restore, the same entry of the log creates the services. */
export function endStackJob(context: ControlContext, end: JobEnd): null {
  const { tx, nowMs } = context;
  const { name, id } = end;
  const job = runningJob(tx, name, id);
  if (!job) return null;
  const problem = end.result.Problem;
  putStackBackups(tx, name, { Job: undefined });
  for (const blank of end.blanks ?? []) maybeStartBlank(context, name, blank);
  const stackVersion = finishServices(context, job, end);
  const result = resultOf(job, end, { problem, stackVersion, nowMs });
  // In the phase `start`, all data is restored, even if the services cannot be created.
  const restored = job.Phase === "start" ? job.Parts : [];
  for (const part of restored) recordPart(context, job, part, result.At);
  if (result.Problem === undefined) endWaitAtOldPaths(tx, job);
  release(tx, id);
  putStackBackups(tx, name, { LastRestore: result });
  return null;
}

/** A recovery awaits a moved folder under its old path too, because the backup has that name. */
function endWaitAtOldPaths(tx: Transaction, { Moved = [], Parts }: StackJob): void {
  for (const { From, To } of Moved) {
    const old = tx.get("volume", From);
    if (From === To || !old?.Awaited) continue;
    // Another app may have its data at the old path now.
    const slots = Parts.filter(({ Name }) => Name === To).flatMap(({ Slots }) => Slots);
    saveVolume(tx, withoutAwaited(old, ({ Slots }) => Slots.every((slot) => slots.includes(slot))));
  }
}

/** Gives up excluded data that is lost, so that its tasks start on an empty folder. */
function maybeStartBlank(context: ControlContext, stack: string, Blank: Blank): void {
  const { tx } = context;
  const name = Blank.Name;
  const stored = tx.get("volume", name);
  if (!startsBlank(tx, stack, name) || (stored && reservationOf(stored))) return;
  if (stored) resetVolume(context, { name });
  tx.update("volume", { ...volumeToFill(context, name), Blank });
}

/** What the leader itself has found at the end of a job. */
interface Outcome {
  readonly problem: string | undefined;
  readonly stackVersion: number | undefined;
  readonly nowMs: number;
}

function resultOf(job: StackJob, end: JobEnd, outcome: Outcome): StackResult {
  const { id, result: reported } = end;
  const { problem, stackVersion, nowMs } = outcome;
  return {
    ID: id,
    At: timeText(nowMs),
    ...reported,
    Names: namesOf(job.Parts),
    ...(job.Backup && { Backup: job.Backup }),
    ...(job.LeftOut?.length && { LeftOut: job.LeftOut }),
    ...(stackVersion && { StackVersion: stackVersion }),
    ...(problem !== undefined && { Problem: sentence(problem) }),
    ...(reported.Note !== undefined && { Note: sentence(reported.Note) }),
  };
}

/**
 * Removes the old services if a restore may have changed their data, and otherwise resumes those
 * that it has stopped. Then creates the restored services, if `revival` describes any. Returns the
 * number of the stack's version for the job's result.
 */
function finishServices(
  context: ControlContext,
  job: StackJob,
  { name, result, revival }: JobEnd,
): number | undefined {
  const { tx } = context;
  if (job.Replacing) restorerOf(tx).takeDown(context, name);
  else if (job.Past) restorerOf(tx).resume(context, name, job.Past);
  if (!revival) return result.StackVersion;
  return restorerOf(tx).revive(context, name, job.Author, revival);
}

/** Drops the jobs of a cluster that has come from a backup, because they may have ended since. */
export function dropStackJobs(tx: Transaction): void {
  for (const { ID: stack, Job: job } of [...tx.all("backup")]) {
    if (!job) continue;
    // A restore that has only stopped the services lets go of them. If it may have changed their
    // data (`Replacing`), they are removed.
    if (job.Past) restorerOf(tx).release(tx, stack);
    putStackBackups(tx, stack, { Job: undefined });
    if (!job.Replacing) continue;
    restorerOf(tx).drop(tx, stack);
    const Problem =
      `the cluster was saved while this restore replaced the data, so the services are removed: run fleet stack restore ${stack}`;
    putStackBackups(tx, stack, { LastRestore: { ID: job.ID, At: timeText(tx.nowMs), Problem } });
  }
}
