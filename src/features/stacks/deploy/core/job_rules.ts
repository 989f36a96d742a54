/** How a deployment and a removal are listed, and what cancelling them does. */
import type { JobDescription, JobRules } from "@/src/core/control/jobs.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Deployment } from "../../records/model/stack.ts";
import { silenceOf } from "../../verdict/core/silent_nodes.ts";
import { DeploymentRow, ensureJobOf, putDeployment } from "../../records/core/deployment_job.ts";
import type { Migration } from "@/src/core/control/migrations.ts";

export const deploymentRules: JobRules<DeploymentRow> = {
  schema: DeploymentRow,
  describe(view, { ID, Stack }) {
    const open = view.get("deployment", ID);
    return open && { Stack, ...describe(open), silence: () => silenceOf(view, open) };
  },
  cancel: ({ tx }, { ID }) => cancelDeployment(tx, tx.get("deployment", ID)!),
};

export const deploymentMigration: Migration = { to: 8, table: "deployment", convert: ensureJobOf };

function describe(
  { Stack, Step, Services }: Deployment,
): Pick<JobDescription, "Kind" | "Step" | "Cancel"> {
  if (Step === "stop") {
    const Refusal = `the services of ${Stack} are removed already: deploy them again`;
    return { Kind: "removal", Step: "stopping the tasks", Cancel: { Refusal } };
  }
  const awaited = Services.filter(({ State }) => State === "waiting").map(({ Name }) => Name);
  const Effect =
    `tasks that are not replaced yet stay; deploy again to continue, or undo it with fleet stack rollback ${Stack}`;
  return {
    Kind: "deployment",
    Step: awaited.length > 0 ? `waits for ${awaited.join(", ")}` : "watching the new tasks",
    Cancel: { Effect },
  };
}

/** Pauses the rolling updates that the deployment has begun, and marks it as cancelled. */
function cancelDeployment(tx: Transaction, open: Deployment): void {
  for (const { ID, Changed } of open.Services) {
    const service = tx.get("service", ID);
    if (!Changed || service?.UpdateStatus?.State !== "updating") continue;
    // `Order` overrides the spec's update order only while this update runs.
    const { Order: _, ...status } = service.UpdateStatus;
    const paused = { State: "paused", Message: "the deployment was cancelled" } as const;
    tx.update("service", { ...service, UpdateStatus: { ...status, ...paused } });
  }
  putDeployment(tx, { ...open, Step: "done", Result: "cancelled" });
}
