/** Records the progress of a restore, which stops its tasks, and stops or removes a stack's services. */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { Settled } from "@/src/core/control/feature.ts";
import { find } from "@/src/core/control/lookup.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { stackOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { checkNobodyElse } from "../../jobs/core/job_checks.ts";
import { storeJob, withChange } from "../../jobs/core/job_records.ts";
import { restorerOf } from "../../records/core/stack_records.ts";
import {
  type DataJob,
  isOfStack,
  type JobChange,
  jobOfStack,
  type StackJob,
  stopsAllTasks,
} from "../../records/model/data_job.ts";
import { keepFormerState } from "./former_states.ts";

/** @throws FleetError conflict if another replica has got data on the restore's node meanwhile */
export function advanceRestore(context: ControlContext, old: DataJob, change: JobChange): void {
  const { tx, nowMs } = context;
  const changed = withChange(old, change, nowMs);
  const beginsStop = changed.Phase === "stop" && !stopsAllTasks(old);
  if (beginsStop && !isOfStack(changed)) checkStillFree(tx, changed);
  const job = isOfStack(changed) ? withServicesInStep(context, old, changed) : changed;
  storeJob(tx, job, stopsAllTasks(job) ? job.Parts : []);
}

function checkStillFree(view: View, { Parts }: DataJob): void {
  for (const { Name, NodeID, Slots } of Parts) {
    checkNobodyElse(view, { name: Name, slots: Slots }, find(view, "node", NodeID));
  }
}

/** The phase `stop` stops the services, and the phase `start` removes them. */
function withServicesInStep(context: ControlContext, old: DataJob, job: StackJob): StackJob {
  const restorer = restorerOf(context.tx);
  if (job.Replacing && !old.Replacing) keepFormerState(context.tx, job);
  if (job.Phase === "stop" && !stopsAllTasks(old)) {
    return { ...job, Past: restorer.stop(context, job.Stack) };
  }
  if (job.Replacing && job.Phase === "start") restorer.takeDown(context, job.Stack);
  return job;
}

/**
 * Refuses a new or changed service while a restore replaces its stack's data, because the service
 * may not fit the restored data. Otherwise returns a result that adds nothing to the service.
 */
export function refuseDuringRestore(
  { tx }: Pick<ControlContext, "tx">,
  Spec: ServiceSpec,
): Settled {
  const stack = stackOf({ Spec });
  if (!stopsAllTasks(jobOfStack(tx, stack))) return { stored: {}, warnings: [] };
  throw new FleetError("conflict", `the stack ${stack} is being restored: deploy it afterwards`);
}
