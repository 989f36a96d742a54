/** Applies the gate (`model/upgrade/gate.ts`) to control methods and to entries of the log. */
import type { StoredFeature } from "../../model/objects.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import { FORMAT, formatOf } from "../../model/upgrade/format.ts";
import {
  differingManager,
  gateRefusal,
  hasOtherVersion,
  upgradeRefusal,
} from "../../model/upgrade/gate.ts";
import { isSameWork } from "../../model/upgrade/known_work.ts";
import { RELEASED_TABLES } from "../../model/upgrade/levels.ts";
import type { View } from "../../model/view.ts";
import type { Transaction } from "../store/transaction.ts";
import type { ControlMethod } from "./methods.ts";

export interface GatedFeature extends StoredFeature {
  /** Methods that pass a closed gate. They must store only what the last release knows. */
  readonly methodsDuringUpgrade?: readonly ControlMethod[];
}

/** With these methods, people mend a stalled upgrade, and running containers keep their networks. */
const DURING_UPGRADE: readonly ControlMethod[] = [
  "node.update",
  "node.remove",
  "terminal.open",
  "access.refuse",
  "network.attach",
  "network.detach",
  "network.container-started",
  "network.container-stopped",
];

/** The gate's refusal of this method, if there is one now. */
export function methodRefusal(view: View, method: ControlMethod): Error | undefined {
  const refusal = gateRefusal(view);
  if (!refusal || DURING_UPGRADE.includes(method)) return undefined;
  const features: readonly GatedFeature[] = view.features;
  const passes = features.some((feature) => feature.methodsDuringUpgrade?.includes(method));
  return passes ? undefined : refusal;
}

/**
 * Runs a control method if the gate lets it through. `before` is the state without `tx`.
 * @throws FleetError unavailable; the transaction must then be dropped
 */
export function throughGate<T>(
  { tx, before }: { readonly tx: Transaction; readonly before: View },
  method: ControlMethod,
  run: () => T,
): T {
  const refusal = methodRefusal(tx, method);
  if (refusal) throw refusal;
  const result = run();
  checkTasksSpared(tx, before);
  return result;
}

/**
 * An update would stop a task on a node of another version, and the node gets no successor. So would
 * a job that begins to hold the service.
 */
function checkTasksSpared(tx: Transaction, before: View): void {
  for (const update of tx.changes()) {
    if (update.op !== "update" || update.table !== "service") continue;
    const { ID, Spec, Hold } = update.object;
    const old = before.get("service", ID);
    const beginsHold = Hold === "fixed" && old?.Hold === undefined;
    if (!beginsHold && isSameWork(old?.Spec.TaskTemplate, Spec.TaskTemplate)) continue;
    for (const task of tx.tasksOfService(ID)) {
      const node = tx.get("node", task.NodeID ?? "");
      if (!node || !hasOtherVersion(node) || node.Status.State === "down") continue;
      // The node goes by the spec that it has got, even if the transaction changes the task's.
      const known = (before.get("task", task.ID) ?? task).Spec;
      if (isTerminal(task.DesiredState)) continue;
      if (!beginsHold && isSameWork(known, Spec.TaskTemplate)) continue;
      throw upgradeRefusal(node, `a change of ${Spec.Name}`);
    }
  }
}

/**
 * An older manager goes out of service at a table that it does not know.
 * @param before the state without the transaction
 * @throws FleetError unavailable
 */
export function checkTablesKnown(tx: Transaction, before: View): void {
  const unknown = tx.changes().find(({ table }) => !RELEASED_TABLES.has(table));
  const manager = unknown && differingManager(before);
  if (manager && formatOf(manager) < FORMAT) {
    throw upgradeRefusal(manager, `the table ${unknown.table}`);
  }
}
