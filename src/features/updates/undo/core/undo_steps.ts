/**
 * Begins and ends the step `undo` of a job, each in one transaction. Between the two, the nodes
 * restore the data (`safe_update/leader/step_work.ts`).
 */
import type { ControlContext } from "@/src/core/control/context.ts";
import { timeText } from "@/src/model/meta.ts";
import type { UndoneNote } from "@/src/features/volumes/replace/model/old_data_words.ts";
import { endJob } from "../../job/core/end_job.ts";
import {
  checkpointHooks,
  hasData,
  reservationOf,
  servicesOf,
  setHold,
} from "../../job/core/records.ts";
import { type Failure, isRollback, type Job } from "../../job/model/update.ts";
import { restoreServices } from "./restore_services.ts";
import { putJob } from "@/src/core/control/jobs.ts";

const DATA_STAYS = "its data stays as it is, because the app was open again";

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
  putJob(tx, next);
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
  restoreServices(context, stack, job);
  endJob(context, stack, job, {
    ...job,
    ...(job.OpenedAt && { Note: DATA_STAYS }),
    ...(Note && { Note }),
    ...(NewFiles && { NewFiles }),
    ...(IsPartial && { IsPartial }),
    Outcome: isRollback(job) ? "rolled-back" : "undone",
  });
}
