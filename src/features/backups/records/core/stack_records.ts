/**
 * Writes a stack's record in the table `backup`, which has the stack's schedule, its running backup
 * or restore, and its last results.
 */
import { controlFeatures } from "@/src/core/control/feature.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { View } from "@/src/model/view.ts";
import type { StackBackups } from "../model/stack_backup.ts";
import { reserve } from "@/src/features/volumes/jobs/core/reservations.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import type { DataJob, StackJob } from "../model/data_job.ts";

type Fields = {
  readonly [K in Exclude<keyof StackBackups, "ID">]?: StackBackups[K] | undefined;
};

/** Creates or changes a stack's record. `undefined` removes a field. */
export function putStackBackups(tx: Transaction, stack: string, fields: Fields): void {
  const old = tx.get("backup", stack);
  const entries = Object.entries({ ...old, ID: stack, ...fields })
    .filter(([, value]) => value !== undefined);
  const record = Object.fromEntries(entries) as StackBackups;
  if (old) tx.update("backup", record);
  else tx.create("backup", record);
}

/**
 * Stores the job, and reserves its volumes, which keeps other jobs away from them.
 * @param stopped the parts whose data no task may use now
 */
export function storeStackJob(
  tx: Transaction,
  stack: string,
  job: StackJob,
  stopped: readonly Pick<StackPart, "Name" | "NodeID">[] = [],
): void {
  putStackBackups(tx, stack, { Job: job });
  const { ID, Kind, StartedAt, Phase } = job;
  const reservation = {
    ID,
    Kind,
    Stack: stack,
    StartedAt,
    ...(Phase === "wait" && { Waits: true }),
  };
  reserve(tx, reservation, { parts: job.Parts, stopped, restores: Kind === "restore" });
}

/** Whether the job is a restore that has stopped or removed the stack's services. */
export const stopsServices = (job: DataJob | undefined): boolean =>
  job?.Replacing || (job?.Kind === "restore" && job.Phase === "stop");

/** The functions of the feature `stacks` that stop, remove and create a restore's services. */
export const restorerOf = (view: View) =>
  controlFeatures(view).find(({ stackRestorer }) => stackRestorer)!.stackRestorer!;
