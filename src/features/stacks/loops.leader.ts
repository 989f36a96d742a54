/** The leader's control loops for stacks. */
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Applied, View } from "@/src/model/view.ts";
import type { Reconciler } from "@/src/roles/manager/control_loop.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { advance } from "./deploy/core/deployment_step.ts";
import { isOneOff } from "@/src/model/services/one_off.ts";
import { expire } from "./one_offs/life_cycle.core.ts";
import { homeReconciler } from "./placement/homes.leader.ts";
import { advanceOperations } from "./operations/core/records.ts";
import { newId } from "@/src/base/ids.ts";
import type { Random } from "@/src/base/random.ts";
import { operationsOf } from "./operations/operation.model.ts";

/**
 * Makes a `reconcile` function that runs `step` in a transaction. `step` returns the time at which
 * it must run again, or undefined if only a change matters.
 */
function reconcileWith(
  step: (tx: Transaction, key: string) => number | undefined,
): Reconciler["reconcile"] {
  return (view, key, nowMs) => {
    const tx = new Transaction(view, nowMs);
    const wakeAtMs = step(tx, key);
    return { changes: tx.changes(), ...(wakeAtMs !== undefined && { wakeAtMs }) };
  };
}

/** Follows the tasks of each open deployment, and decides whether it succeeds or fails. */
const deploymentReconciler: Reconciler = {
  name: "deployments",
  tables: ["deployment", "service", "task", "node"],
  allKeys: openDeployments,
  keysOf: affectedDeployments,
  reconcile: reconcileWith(advance),
};

function openDeployments(view: View): string[] {
  return [...view.all("deployment")].filter(({ Step }) => Step !== "done").map(({ ID }) => ID)
    .sort();
}

function affectedDeployments(change: Applied, view: View): string[] {
  if (change.table === "deployment") return [change.object.ID];
  if (change.table === "node") {
    const hasSameState = change.object.Status.State === change.previous?.Status.State;
    return hasSameState ? [] : openDeployments(view);
  }
  const id = view.get("stack", changedStack(change) ?? "")?.Current;
  return id === undefined ? [] : [id];
}

function changedStack(change: Applied): string | undefined {
  if (change.table === "task") return change.object.ServiceAnnotations?.Labels?.[STACK_LABEL];
  if (change.table === "service") return change.object.Spec.Labels?.[STACK_LABEL];
  return undefined;
}

/** Removes the service of a `fleet compose run` when its time is over. */
const oneOffReconciler: Reconciler = {
  name: "one-off containers",
  tables: ["service", "task"],
  allKeys: (view) => [...view.all("service")].filter(({ OneOff }) => OneOff).map(({ ID }) => ID),
  keysOf({ table, object }) {
    if (table === "task" && isOneOff(object.ServiceAnnotations)) return [object.ServiceID!];
    if (table === "service" && object.OneOff) return [object.ID];
    return [];
  },
  reconcile: reconcileWith(expire),
};

export function stackReconcilers(): Reconciler[] {
  return [deploymentReconciler, oneOffReconciler, homeReconciler];
}

/**
 * Carries out the ordered stops, starts, restarts and removals. All operations have one key,
 * because two of them can change the same service.
 */
export const operationReconciler = (random: Random): Reconciler => ({
  name: "operations",
  decidesEarly: true,
  tables: ["job", "service", "task", "node"],
  allKeys: (view) => operationsOf(view).length > 0 ? ["all"] : [],
  keysOf: (_, view) => operationsOf(view).length > 0 ? ["all"] : [],
  reconcile(view, _, nowMs) {
    const tx = new Transaction(view, nowMs);
    const wakeAtMs = advanceOperations({ tx, newId: () => newId(random) });
    return { changes: tx.changes(), ...(wakeAtMs < Infinity && { wakeAtMs }) };
  },
});
