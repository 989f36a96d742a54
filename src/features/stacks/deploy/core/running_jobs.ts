/**
 * Shows each open deployment in the cluster's list of running jobs, and says what cancelling it
 * does.
 */
import type { RunningJob } from "@/src/core/control/jobs.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { View } from "@/src/model/view.ts";
import { currentDeployment } from "../../versions/model/stack_lookups.ts";
import type { Deployment } from "../../records/model/stack.ts";
import { silenceOf } from "../../verdict/core/silent_nodes.ts";

export function* deploymentJobs(view: View): Iterable<RunningJob> {
  for (const { ID: Stack } of view.all("stack")) {
    const open = currentDeployment(view, Stack);
    if (open?.Step !== "judge" && open?.Step !== "stop") continue;
    yield {
      ID: open.ID,
      Stack,
      // The nodes that the deployment waits for, and since when they have shown no progress.
      silence: () => silenceOf(view, open),
      end: ({ tx }) => cancelDeployment(tx, open),
      ...describe(open),
    };
  }
}

function describe(
  { Stack, Step, Services }: Deployment,
): Pick<RunningJob, "Kind" | "Step" | "Cancel"> {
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
  tx.update("deployment", { ...open, Step: "done", Result: "cancelled" });
}
