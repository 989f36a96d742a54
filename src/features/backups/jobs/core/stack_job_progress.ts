/**
 * Records the progress of a whole stack's backup or restore, and stops or removes the services when
 * a restore gets that far.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { Settled } from "@/src/core/control/feature.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { timeText } from "@/src/model/meta.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { stackOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { restorerOf, stopsServices, storeStackJob } from "../../records/core/stack_records.ts";
import { jobOfStack, type StackJob } from "../../records/model/data_job.ts";
import { sentence } from "./job_records.ts";

/**
 * The phase `stop` of a restore stops the services, and the phase `start` removes them. Returns
 * false if the job has ended.
 */
export function progressStackJob(
  context: ControlContext,
  { name, id, job: progress }: ControlArgs<"stack.job-progress">,
): boolean {
  const { tx, nowMs } = context;
  const old = runningJob(tx, name, id);
  if (!old) return false;
  const { Note, ...change } = progress;
  const { Problem: _oldProblem, ...kept } = old;
  const isStopPhase = change.Phase === "stop";
  const mustStopServices = isStopPhase && old.Kind === "restore" && !stopsServices(old);
  const job: StackJob = {
    // An earlier `StoppedAt` in `kept` wins.
    ...(isStopPhase && { StoppedAt: timeText(nowMs) }),
    ...kept,
    ...change,
    ...(change.Problem !== undefined && { Problem: sentence(change.Problem) }),
    ...(Note && { Note: sentence(Note) }),
    ...(mustStopServices && { Past: restorerOf(tx).stop(context, name) }),
  };
  if (job.Replacing && job.Phase === "start") restorerOf(tx).takeDown(context, name);
  const partsWithoutTasks = stopsServices(job) ? job.Parts : [];
  storeStackJob(tx, name, job, partsWithoutTasks);
  return true;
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
  if (!stopsServices(jobOfStack(tx, stack))) return { stored: {}, warnings: [] };
  throw new FleetError("conflict", `the stack ${stack} is being restored: deploy it afterwards`);
}

/** Returns undefined if the job with this id has ended. */
export function runningJob(view: View, stack: string, id: string): StackJob | undefined {
  const job = jobOfStack(view, stack);
  return job?.ID === id ? job : undefined;
}
