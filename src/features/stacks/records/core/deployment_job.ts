/**
 * Writes a deployment's record. While a person may wait for the deployment, it also has a row in the
 * table `job`. The row has no facts of its own, because the record outlasts it as the history.
 */
import { putJob } from "@/src/core/control/jobs.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { type Infer, obj, oneOf, str } from "@/src/model/json.ts";
import { commonJobFields, type NewRow } from "@/src/model/stored_job.ts";
import type { Deployment } from "../model/stack.ts";

/** It has the id of the record. A `removal` is `fleet down`. */
export const DeploymentRow = obj({
  ...commonJobFields,
  Kind: oneOf(["deployment", "removal"]),
  Stack: str,
});
export type DeploymentRow = Infer<typeof DeploymentRow>;

declare module "@/src/model/stored_job.ts" {
  interface JobsByKind extends Record<"deployment" | "removal", DeploymentRow> {}
}

/** Creates or replaces the record. */
export function putDeployment(tx: Transaction, deployment: NewRow<Deployment>): void {
  const stored = tx.get("deployment", deployment.ID);
  if (stored) {
    const { Version, CreatedAt, UpdatedAt } = stored;
    tx.update("deployment", { ...deployment, Version, CreatedAt, UpdatedAt });
  } else tx.create("deployment", deployment);
  ensureJobOf(tx, deployment);
}

export function removeDeployment(tx: Transaction, id: string): void {
  if (tx.get("deployment", id)) tx.remove("deployment", id);
  if (tx.get("job", id)) tx.remove("job", id);
}

/** The job ends with the verdict, so nothing waits for the step `watch`. */
export function ensureJobOf(tx: Transaction, { ID, Stack, Step }: NewRow<Deployment>): void {
  const isRunning = Step === "judge" || Step === "stop";
  const hasJob = tx.get("job", ID) !== undefined;
  if (hasJob && !isRunning) tx.remove("job", ID);
  if (isRunning && !hasJob) {
    putJob(tx, { ID, Kind: Step === "stop" ? "removal" : "deployment", Stack });
  }
}
