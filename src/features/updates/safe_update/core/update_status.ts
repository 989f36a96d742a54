/**
 * Derives what clients see of a stack's safe updates from its stored record: the running job, the
 * checkpoint and the last result. The record itself can hold secrets, so it never leaves the
 * managers.
 */
import type { View } from "@/src/model/view.ts";
import { deploymentOf } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import {
  isRollback,
  type Job,
  type StackUpdates,
  updateJobOf,
  type UpdateResult,
  type UpdateStatus,
} from "../../job/model/update.ts";
import { hasData } from "../../job/core/records.ts";

/**
 * The stack's last result. After an undo or a rollback, the old version starts in an ordinary
 * deployment. The result gets an empty `NotBack` while that deployment runs, and `NotBack` with a
 * reason if it has failed. Returns undefined if no update has ended yet.
 */
export function lastResult(
  view: View,
  { ID: stack, Last }: StackUpdates,
): UpdateResult | undefined {
  if (Last?.Outcome !== "undone" && Last?.Outcome !== "rolled-back") return Last;
  const deployment = deploymentOf(view, stack, Last.StackVersion ?? 0);
  if (Last.WasDown || !deployment) return Last;
  const { Result, ReachedAt } = deployment;
  if (Result === "deploying") return { ...Last, NotBack: {} };
  const hasStarted = Result === "converged" || (Result !== "failed" && ReachedAt);
  if (hasStarted) return Last;
  const Reason = deployment.Reason?.replaceAll("\n", "; ") ?? `its start was ${Result}`;
  return { ...Last, NotBack: { Reason } };
}

/** The fields of a record that clients may see. */
export function statusOf(view: View, record: StackUpdates): UpdateStatus {
  const job = updateJobOf(view, record.ID);
  const Last = lastResult(view, record);
  const { StoppedAt, Until = "", StackVersion } = record.Checkpoint ?? {};
  return {
    Stack: record.ID,
    Settings: record.Settings,
    ...(Last && { Last }),
    ...(StoppedAt && { Checkpoint: { StoppedAt, Until, ...(StackVersion && { StackVersion }) } }),
    ...(job && { Job: jobStatus(job) }),
  };
}

export function jobStatus(job: Job): NonNullable<UpdateStatus["Job"]> {
  return {
    ID: job.ID,
    Step: job.Step,
    HasData: hasData(job),
    ...(isRollback(job) && { IsRollback: true }),
    ...(job.Failure && { Failure: job.Failure }),
    ...(job.Problem && { Problem: job.Problem }),
  };
}
