/** How backups, restores, checks and clones are listed, and what cancelling them does. */
import { shellWord } from "@/src/base/shell_words.ts";
import type { JobDescription, JobRules } from "@/src/core/control/jobs.ts";
import { CANCELLED, type Job, jobTitle } from "@/src/model/job.ts";
import type { View } from "@/src/model/view.ts";
import { jobProgress } from "../job_progress.model.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { endJob } from "./job_ends.ts";
import { type DataJob, DataJobRow, makesClone } from "../../records/model/data_job.ts";
import type { Sight } from "@/src/model/access/sight.ts";

export const dataJobRules: JobRules<DataJobRow> = {
  schema: DataJobRow,
  describe,
  cancel: (context, { ID: id }) => void endJob(context, { id, result: { Problem: CANCELLED } }),
  show,
};

function describe(view: View, job: DataJob): JobDescription {
  // People know a proof by its app, and not by its clone.
  const { Kind, Parts, Proves: Stack = job.Stack } = job;
  return {
    Kind,
    ...(Stack !== undefined && { Stack }),
    Names: namesOf(Parts),
    ...jobProgress(job),
    Cancel: cancellationOf(view, job),
  };
}

/**
 * A restore that is `Replacing` the data can be cancelled only if one of its nodes is gone, or in
 * the phase `start`, when all data is restored and only the services are missing.
 */
function cancellationOf(view: View, job: DataJob): Job["Cancel"] {
  const { Stack, Parts } = job;
  if (makesClone(job)) return { Effect: "the clone is removed, and its original stays as it is" };
  if (!job.Replacing) return { Effect: "the data stays as it is" };
  if (job.Phase === "start") {
    return { Effect: "the data is restored, and the services stay removed until you deploy them" };
  }
  const again = Stack === undefined
    ? `run fleet volume restore --node NODE ${shellWord(Parts[0]!.Name)}`
    : `run fleet stack restore ${Stack} again`;
  if (Parts.some(({ NodeID }) => !view.get("node", NodeID))) {
    const removal = Stack === undefined ? "" : "the services are removed, and ";
    return { Effect: `${removal}the data may be restored in part, so ${again}` };
  }
  const title = jobTitle({ ...job, Names: namesOf(Parts) });
  const alternative = job.Problem === undefined ? "" : `, or ${again}`;
  return {
    Refusal:
      `the ${title} has begun to replace the data, and services must not start with a part of it: let it finish${alternative}`,
  };
}

/** The job of single volumes shows only the parts that the person sees. */
function show(job: DataJobRow, { owns, visible }: Sight): DataJobRow | undefined {
  if (job.Stack !== undefined) return owns(job.Proves ?? job.Stack) ? job : undefined;
  const { Missing: _missing, ...shown } = job;
  const Parts = job.Parts.filter(({ Name }) => visible.get("volume", Name));
  return Parts.length > 0 ? { ...shown, Parts } : undefined;
}
