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
import { recordBackup, recordPart } from "./stack_job_results.ts";
import type { Blank } from "@/src/model/data/blank_data.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { resetVolume } from "@/src/features/volumes/inventory/core/start_without_data.ts";
import { startsBlank } from "../../records/core/blanks.ts";
import { saveVolume } from "@/src/core/control/volume_places.ts";
import { withoutAwaited } from "@/src/core/data/waits/awaited_after_loss.ts";
import type { StackJob } from "../../records/model/data_job.ts";
import { volumeToFill } from "./job_records.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";

type JobEnd = ControlArgs<"job.ended"> & {
  readonly parts: readonly StackPart[];
  readonly result: StackResult;
};

/** After a restore, the same entry of the log creates the services. */
export function endStackJob(context: ControlContext, job: StackJob, end: JobEnd): void {
  const { tx } = context;
  for (const blank of end.blanks ?? []) maybeStartBlank(context, job.Stack, blank);
  const newVersion = finishServices(context, job, end.revival);
  const result: StackResult = {
    ...end.result,
    Names: namesOf(end.parts),
    ...(job.Backup && { Backup: job.Backup }),
    ...(job.LeftOut?.length && { LeftOut: job.LeftOut }),
    ...(newVersion && { StackVersion: newVersion }),
  };
  const hasSucceeded = result.Problem === undefined;
  // In the phase `start`, all data is restored, even if the services cannot be created.
  const finished = hasSucceeded || job.Phase === "start" ? end.parts : [];
  for (const part of finished) recordPart(context, job, part, result.At);
  if (hasSucceeded) endWaitAtOldPaths(tx, job);
  release(tx, job.ID);
  if (job.Kind === "restore") putStackBackups(tx, job.Stack, { LastRestore: result });
  else recordBackup(tx, job.Stack, result, end.parts);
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

/**
 * Removes the old services if a restore may have changed their data, and otherwise resumes those
 * that it has stopped. Then creates the restored services, if `revival` describes any. Returns the
 * number of the version that this adds.
 */
function finishServices(
  context: ControlContext,
  job: StackJob,
  revival: JobEnd["revival"],
): number | undefined {
  const restorer = restorerOf(context.tx);
  if (job.Replacing) restorer.takeDown(context, job.Stack);
  else if (job.Past) restorer.resume(context, job.Stack, job.Past);
  return revival && restorer.revive(context, job.Stack, job.Author, revival);
}

/** Undoes what a job has done to its stack's services, in a cluster that has come from a backup. */
export function abandonStackJob(tx: Transaction, job: StackJob): void {
  const stack = job.Stack;
  // A restore that has only stopped the services lets go of them. If it may have changed their
  // data (`Replacing`), they are removed.
  if (job.Past) restorerOf(tx).release(tx, stack);
  if (!job.Replacing) return;
  restorerOf(tx).drop(tx, stack);
  const Problem =
    `the cluster was saved while this restore replaced the data, so the services are removed: run fleet stack restore ${stack}`;
  putStackBackups(tx, stack, { LastRestore: { ID: job.ID, At: timeText(tx.nowMs), Problem } });
}
