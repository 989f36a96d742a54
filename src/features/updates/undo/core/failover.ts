/**
 * What becomes of a safe update or a rollback whose data fails over. The checkpoint is lost with
 * its node. But no standby copy is made while a job has the data, so the copy fits the version from
 * before the job, and takes the checkpoint's place.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { endJob } from "../../job/core/end_job.ts";
import { isRollback, type Job, updateJobs } from "../../job/model/update.ts";
import { beginUndo } from "./undo_steps.ts";

interface Copy {
  readonly names: readonly string[];
  readonly at: string;
}

/**
 * Ends a job that has not changed the app, and undoes a trial. An undo keeps the tasks stopped
 * until the copy is in place, so it can still use the checkpoint if the failover fails.
 * @throws FleetError conflict if the copy may have writes of the new version
 */
export function yieldToFailover(context: ControlContext, copy: Copy): void {
  for (const job of updateJobs(context.tx)) {
    const stack = job.Stack;
    const part = job.Before.Parts.find(({ Name }) => copy.names.includes(Name));
    if (!part) continue;
    const node = nameOfNode(context.tx, part.NodeID);
    const Failure = { Reason: `its data on ${node} was lost, and has failed over to a copy` };
    if (job.Step === "prepare" || job.Step === "stop") {
      endJob(context, stack, job, { Outcome: "unchanged", Failure });
    } else if (mayBeOfOtherVersion(copy, job)) {
      throw new FleetError("conflict", `${stack} was copied during its update: start ${node}`);
    } else if (job.Step === "judge") beginUndo(context, stack, job, Failure);
  }
}

/** A slow copy that has begun before the job can read its last files during the job. */
function mayBeOfOtherVersion({ at }: Copy, job: Job): boolean {
  const unchangedUntil = isRollback(job) ? job.ClosedAt : job.Before.StoppedAt;
  return unchangedUntil !== undefined && at > unchangedUntil;
}
