/**
 * Presents running safe updates and rollbacks in the cluster's list of jobs, and defines what
 * cancelling does in each step.
 */
import type { RunningJob } from "@/src/core/control/jobs.ts";
import { perform } from "@/src/core/control/perform.ts";
import { CANCELLED } from "@/src/model/job.ts";
import type { View } from "@/src/model/view.ts";
import { currentDeployment } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { stepText } from "../../job/model/update_texts.ts";
import type { Job } from "../../job/model/update.ts";
import { beginUndo } from "../../undo/core/undo_steps.ts";
import { endJob } from "../../job/core/end_job.ts";
import { hasData, servicesOf } from "../../job/core/records.ts";

export function* updateJobs(view: View): Iterable<RunningJob> {
  for (const { ID: Stack, Job: job } of view.all("update")) {
    if (!job) continue;
    const hasDeployed = job.Step === "judge" || job.Step === "undo";
    yield {
      ID: job.ID,
      Kind: job.IsRollback ? "rollback" : "update",
      Stack,
      Names: [...new Set(job.Before.Parts.map(({ Name }) => Name))],
      Step: stepText({ ...job, HasData: hasData(job) }),
      ...(job.Step === "undo" && !job.IsRollback && { Undoes: true }),
      ...(job.Problem !== undefined && { Problem: job.Problem }),
      // The new version's deployment is a step of this job, so the list does not show it apart.
      includes: hasDeployed ? currentDeployment(view, Stack)?.ID : undefined,
      ...cancellation(Stack, job),
    };
  }
}

/** `Cancel` tells the person the effect, or why it is refused. `end` carries it out. */
type Cancellation = Pick<RunningJob, "Cancel" | "end">;

function cancellation(stack: string, job: Job): Cancellation {
  if (job.Step === "judge") return cancelTrial(stack, job);
  if (job.Step === "undo") return giveUpUndo(stack, job);
  return cancelBeforeChange(stack, job);
}

function cancelBeforeChange(stack: string, job: Job): Cancellation {
  const Failure = { Reason: CANCELLED };
  return {
    Cancel: { Effect: "the version and the data stay as they are" },
    end: (context) =>
      endJob(context, stack, job, { Outcome: "unchanged", Failure, Cancelled: true }),
  };
}

function cancelTrial(stack: string, job: Job): Cancellation {
  const target = hasData(job) ? "the old version and its checkpoint" : "the old version";
  const Effect = `the stack goes back to ${target}, as fleet stack update --status ${stack} shows`;
  return {
    Cancel: { Effect },
    end: (context) => beginUndo(context, stack, { ...job, Cancelled: true }, { Reason: CANCELLED }),
  };
}

/** Only an undo that is stuck can be given up. Its job then has a `Problem`. */
function giveUpUndo(stack: string, job: Job): Cancellation {
  const Refusal = `${stack} is going back to its checkpoint: let that finish`;
  const Effect =
    "the way back is given up, and the services are removed, because the data may be restored in part";
  return {
    Cancel: job.Problem === undefined ? { Refusal } : { Effect },
    end(context) {
      const Reason = `its way back was given up (${job.Problem}), and its services were removed`;
      endJob(context, stack, job, { Outcome: "failed", Failure: { Reason } });
      const services = servicesOf(context.tx, stack).map(({ ID }) => ID);
      perform(context, "stack.down", { name: stack, services, networks: [] });
    },
  };
}
