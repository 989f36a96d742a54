/** Ends a job: removes its record and its reservations, and stores its result. */
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import {
  type CloneKind,
  dataAmong,
  type DataJob,
  dataJobs,
  findDataJob,
  isOfStack,
  makesClone,
  type StackJob,
} from "../../records/model/data_job.ts";
import { sentence } from "./job_records.ts";
import { recordInVolumes } from "./volume_job_results.ts";
import { abandonStackJob, endStackJob } from "./stack_job_ends.ts";
import { controlFeatures } from "@/src/core/control/feature.ts";

declare module "@/src/core/control/feature.ts" {
  interface ControlFeature {
    /** Runs when a job of this kind ends. `problem` says why it has failed, or that it was cancelled. */
    readonly dataJobEnds?: Partial<
      Record<CloneKind, (context: ControlContext, job: StackJob, problem?: string) => void>
    >;
  }
}

/** The result of a stack's job belongs to the stack. Any other result belongs to each volume. */
export function endJob(context: ControlContext, end: ControlArgs<"job.ended">): null {
  const { tx, nowMs } = context;
  const job = findDataJob(tx, end.id);
  if (!job) return null;
  tx.remove("job", job.ID);
  const { result: reported, parts = job.Parts } = end;
  const problem = reported.Problem ?? vanishedDataProblem(tx, job, parts);
  const result = {
    ID: job.ID,
    At: timeText(nowMs),
    ...reported,
    ...(problem !== undefined && { Problem: sentence(problem) }),
    ...(reported.Note !== undefined && { Note: sentence(reported.Note) }),
  };
  if (isOfStack(job) && makesClone(job)) {
    for (const { dataJobEnds } of controlFeatures(tx)) {
      dataJobEnds?.[job.Kind]?.(context, job, result.Problem);
    }
  } else if (isOfStack(job)) endStackJob(context, job, { ...end, parts, result });
  else recordInVolumes(tx, job, result, end.isUnread);
  return null;
}

/** A backup has failed if some of its data went missing, or was replaced, while it ran. */
function vanishedDataProblem(
  view: View,
  job: DataJob,
  saved: readonly StackPart[],
): string | undefined {
  if (job.Kind !== "backup") return undefined;
  const lost = dataAmong(job, saved).find((part) => hasVanishedSince(view, part, job.StartedAt));
  return lost && `${dataTitle(lost.Name)} disappeared while it was saved`;
}

function hasVanishedSince(view: View, { Name, NodeID }: StackPart, time: string): boolean {
  const dataOnNode = placeOn(view.get("volume", Name), NodeID);
  if (!dataOnNode) return true;
  const { GoneAt: missingSince, AnewAt: replacedAt } = dataOnNode;
  return !!missingSince || (replacedAt !== undefined && replacedAt > time);
}

/** Drops the jobs of a cluster that has come from a backup, because they may have ended since. */
export function dropJobRecords(tx: Transaction): void {
  for (const job of dataJobs(tx)) {
    tx.remove("job", job.ID);
    if (isOfStack(job)) abandonStackJob(tx, job);
  }
}
