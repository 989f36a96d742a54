/** How safe updates and rollbacks are listed, and what cancelling does in each step. */
import type { JobDescription, JobRules } from "@/src/core/control/jobs.ts";
import { perform } from "@/src/core/control/perform.ts";
import { CANCELLED } from "@/src/model/job.ts";
import type { View } from "@/src/model/view.ts";
import { currentDeployment } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { stepText } from "../../job/model/update_texts.ts";
import { type Job, UpdateRow } from "../../job/model/update.ts";
import { beginUndo } from "../../undo/core/undo_steps.ts";
import { endJob } from "../../job/core/end_job.ts";
import { hasData, servicesOf } from "../../job/core/records.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { jobStatus } from "./update_status.ts";

export const updateRules: JobRules<UpdateRow> = { schema: UpdateRow, describe, cancel };

function describe(view: View, job: Job): JobDescription {
  const { Kind, Stack, Step, Problem } = job;
  const hasDeployed = Step === "judge" || Step === "undo";
  return {
    Kind,
    Stack,
    Names: [...new Set(job.Before.Parts.map(({ Name }) => Name))],
    Step: stepText(jobStatus(job)),
    ...(Step === "undo" && Kind === "update" && { Undoes: true }),
    ...(Problem !== undefined && { Problem }),
    // The new version's deployment is a step of this job, so the list does not show it apart.
    includes: hasDeployed ? currentDeployment(view, Stack)?.ID : undefined,
    Cancel: cancellationOf(job),
  };
}

/** Only an undo that is stuck can be given up. Its job then has a `Problem`. */
function cancellationOf(job: Job): JobDescription["Cancel"] {
  const { Stack, Step, Problem } = job;
  if (Step === "judge") {
    const target = hasData(job) ? "the old version and its checkpoint" : "the old version";
    return {
      Effect: `the stack goes back to ${target}, as fleet stack update --status ${Stack} shows`,
    };
  }
  if (Step !== "undo") return { Effect: "the version and the data stay as they are" };
  if (Problem === undefined) {
    return { Refusal: `${Stack} is going back to its checkpoint: let that finish` };
  }
  return {
    Effect:
      "the way back is given up, and the services are removed, because the data may be restored in part",
  };
}

function cancel(context: ControlContext, job: Job): void {
  const Failure = { Reason: CANCELLED };
  if (job.Step === "undo") return giveUpUndo(context, job);
  if (job.Step === "judge") {
    return beginUndo(context, job.Stack, { ...job, Cancelled: true }, Failure);
  }
  endJob(context, job.Stack, job, { Outcome: "unchanged", Failure, Cancelled: true });
}

function giveUpUndo(context: ControlContext, job: Job): void {
  const Reason = `its way back was given up (${job.Problem}), and its services were removed`;
  endJob(context, job.Stack, job, { Outcome: "failed", Failure: { Reason } });
  const services = servicesOf(context.tx, job.Stack).map(({ ID }) => ID);
  perform(context, "stack.down", { name: job.Stack, services, networks: [] });
}
