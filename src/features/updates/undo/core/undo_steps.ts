/**
 * Begins and ends the step `undo` of a job, each in one transaction. Between the two, the nodes
 * restore the data (`safe_update/leader/step_work.ts`).
 */
import type { ControlContext } from "@/src/core/control/context.ts";
import { managerBelowFloor } from "@/src/model/cluster/floor.ts";
import { timeText } from "@/src/model/meta.ts";
import type { UndoneNote } from "@/src/features/volumes/replace/model/old_data_words.ts";
import { endJob } from "../../job/core/end_job.ts";
import {
  changeRecord,
  checkpointHooks,
  hasData,
  reservationOf,
  servicesOf,
  setHold,
} from "../../job/core/records.ts";
import type { Failure, Job } from "../../job/model/update.ts";
import { restoreServices } from "./restore_services.ts";

/** Enters the step `undo`. A stack with data is stopped, so that the nodes can restore the data. */
export function beginUndo(
  context: ControlContext,
  stack: string,
  job: Job,
  failure?: Failure,
): void {
  const { tx, nowMs } = context;
  const next: Job = {
    ...job,
    ...(hasData(job) && { ClosedAt: job.ClosedAt ?? timeText(nowMs) }),
    Step: "undo",
    ...(failure && { Failure: failure }),
  };
  changeRecord(tx, stack, { Job: next });
  if (!hasData(job)) return;
  setHold(tx, servicesOf(tx, stack), "stopped");
  checkpointHooks(tx).beginRestore(context, reservationOf(stack, job));
}

/** The data is back, so the old services follow, and the job ends. */
export function finishUndo(
  context: ControlContext,
  stack: string,
  job: Job,
  { Note, NewFiles, IsPartial }: UndoneNote,
): void {
  const { tx } = context;
  restoreServices(context, stack, job);
  endJob(context, stack, job, {
    ...job,
    ...noteFields(tx, job, Note),
    ...(NewFiles && !managerBelowFloor(tx) && { NewFiles }),
    ...(IsPartial && { IsPartial }),
    Outcome: job.IsRollback ? "rolled-back" : "undone",
  });
}

/**
 * The result's fields for the note on what became of the replaced data. Managers older than 0.4.0
 * may have no field for the note, so it then goes into the failure's reason.
 */
function noteFields(
  tx: ControlContext["tx"],
  job: Job,
  Note: string | undefined,
): { Note?: string; Failure?: Failure } {
  if (!Note) return {};
  if (!managerBelowFloor(tx)) return { Note };
  if (!job.Failure) return {};
  return { Failure: { ...job.Failure, Reason: `${Note}; ${job.Failure.Reason}` } };
}
