/**
 * Takes a stored deployment one step further: it judges the services' tasks, or after `fleet down`
 * waits for their end. All state is in the store, so any leader can continue.
 */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { removeNetwork } from "@/src/core/control/network_removal.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { canonical } from "@/src/model/json.ts";
import { timeMs } from "@/src/model/meta.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import { Deployment } from "../../records/model/stack.ts";
import { withoutDataAdvice } from "../../verdict/core/emptied_data.ts";
import { maybeFallBackToCopies } from "../../project_files/core/fall_back_to_copies.ts";
import { deploymentVerdict } from "../../verdict/core/deployment_verdict.ts";
import { giveUp, openOperations } from "../../operations/core/records.ts";
import { withConstraints } from "../../placement/core/constraints.ts";
import { putDeployment } from "../../records/core/deployment_job.ts";

type Step = (tx: Transaction, deployment: Deployment) => ReturnType<typeof deploymentVerdict>;

const judgeTasks: Step = (tx, deployment) => deploymentVerdict(tx, deployment, tx.nowMs);

/**
 * The request has applied the specs. A deployment then takes the steps `judge` and `watch`, and a
 * removal takes `stop`. Each waits for the store, and returns the record with its next step.
 */
const STEPS: Readonly<Record<Exclude<Deployment["Step"], "done">, Step>> = {
  judge: judgeTasks,
  watch: judgeTasks,
  stop: (tx, removal) => ({ next: advanceRemoval(tx, removal), wakeAtMs: timeMs(removal.Until) }),
};

/**
 * Updates the deployment with this id.
 * @returns the time at which to call again even if nothing changes, or undefined if there is none
 */
export function advance(tx: Transaction, id: string): number | undefined {
  const before = tx.get("deployment", id);
  if (!before || before.Step === "done") return undefined;
  const { next: judged, wakeAtMs } = STEPS[before.Step](tx, before);
  const next = judged.Result === before.Result ? judged : revisedResult(tx, judged);
  if (storedText(next) !== storedText(before)) putDeployment(tx, next);
  // `ReachedAt` is set once all services have met the deployment's goal.
  if (next.ReachedAt) removeTakeoverConstraints(tx, next);
  return next.Step === "done" || wakeAtMs === Infinity ? undefined : wakeAtMs;
}

/**
 * Revises a result that the deployment has just got. Both revisions concern a "safe update", which
 * saves the stack's data first, and goes back to the old version if the new one fails.
 */
function revisedResult(tx: Transaction, judged: Deployment): Deployment {
  // The update brings the data back by itself, so advice to restore or reset it would do harm.
  const reworded = withoutDataAdvice(tx, judged);
  // If the old version fails too, an edited file of the project can be the cause. The deployment
  // then tries again with the cluster's copies of such files.
  return maybeFallBackToCopies(tx, reworded);
}

const storedText = (deployment: Deployment): string =>
  JSON.stringify(canonical(Deployment, deployment));

/**
 * Ends all open deployments and operations (ordered stops and starts) after the cluster was
 * restored from a backup. Their time limits are long over. The tasks now wait for their data or
 * their nodes, so they do not show whether a version works.
 */
export function endJudging(tx: Transaction): void {
  const Reason = "the cluster was restored from a backup that has no result of this deployment";
  // The migration runs later, and would let these go on.
  for (const { ID } of [...tx.all("operation")]) tx.remove("operation", ID);
  for (const operation of openOperations(tx)) {
    giveUp(tx, operation, "the cluster was restored from a backup");
  }
  for (const deployment of [...tx.all("deployment")]) {
    // `judge` waits for the result, and `watch` follows the tasks for some minutes after it.
    if (deployment.Step !== "judge" && deployment.Step !== "watch") continue;
    const verdict = deployment.Result === "deploying" && { Result: "cancelled", Reason } as const;
    putDeployment(tx, { ...deployment, ...verdict, Step: "done" });
    removeTakeoverConstraints(tx, deployment);
  }
}

/**
 * A takeover from Docker Compose keeps its services on the node with their data, by the constraint
 * in `Held`. Their tasks have that data now, so the constraint can go. This replaces no task.
 */
function removeTakeoverConstraints(tx: Transaction, { Services }: Deployment): void {
  for (const { ID, Held } of Services) {
    if (Held === undefined) continue;
    const service = tx.get("service", ID);
    const constraints = service?.Spec.TaskTemplate?.Placement?.Constraints ?? [];
    if (!service || !constraints.includes(Held)) continue;
    const others = constraints.filter((constraint) => constraint !== Held);
    const Spec = withConstraints(service.Spec, others);
    tx.update("service", { ...service, Spec });
  }
}

/**
 * Waits until the services are removed and their tasks have ended, and then removes the networks.
 */
function advanceRemoval(tx: Transaction, deployment: Deployment): Deployment {
  const { Stack, Services, Networks = [] } = deployment;
  const busyNodes = Services.flatMap(({ ID }) => [...tx.tasksOfService(ID)])
    .filter(({ Status }) => !isTerminal(Status.State))
    .flatMap(({ NodeID = "" }) => tx.get("node", NodeID) ?? []);
  // The store soon forgets the tasks of a node that is down, so the record keeps the warning.
  const downWarnings = busyNodes.filter(({ Status }) => Status.State === "down")
    .map((node) => `node ${nodeName(node)} is down: it stops its tasks when it is back`);
  const Warnings = [...new Set([...deployment.Warnings ?? [], ...downWarnings])];
  const hasLiveTasks = busyNodes.some(({ Status }) => Status.State !== "down");
  if (hasLiveTasks || Services.some(({ ID }) => tx.get("service", ID))) {
    const waiting = Warnings.length > 0 ? { ...deployment, Warnings } : deployment;
    if (tx.nowMs < timeMs(deployment.Until)) return waiting;
    const Reason = `tasks of ${Stack} have not stopped: see "fleet stack ps ${Stack}"`;
    return { ...waiting, Step: "done", Result: "failed", Reason };
  }
  Warnings.push(...removeNetworks(tx, Networks));
  const stopped = Services.map((service) => ({ ...service, State: "ready" as const }));
  return { ...deployment, Services: stopped, Warnings, Step: "done", Result: "converged" };
}

/** @returns a warning for each network that cannot be removed */
function removeNetworks(tx: Transaction, ids: readonly string[]): string[] {
  const warnings: string[] = [];
  for (const id of ids) {
    const name = tx.get("network", id)?.Spec.Name;
    if (name === undefined) continue;
    try {
      removeNetwork({ tx }, { id });
    } catch (error) {
      if (!(error instanceof FleetError)) throw error;
      warnings.push(withCause(`network ${name} stays`, error));
    }
  }
  return warnings;
}
