/** The steps that remove every record of a stack. Only a clone goes that way, with its data. */
import type { ControlContext } from "@/src/core/control/context.ts";
import { perform } from "@/src/core/control/perform.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { rowsOfStack } from "@/src/model/domains/protection_rows.ts";
import { carryoversOf } from "../protection/model/carryover.ts";
import { recordId } from "../records/model/stack.ts";
import { withOneOffs } from "../records/core/stack_services.ts";
import { idsInStack } from "./plan_down.core.ts";
import { removeDeployment } from "../records/core/deployment_job.ts";

/** Opens a deployment that waits for the end of the tasks, and then removes the networks. */
export function removeAllServices(context: ControlContext, name: string): void {
  const services = withOneOffs(context.tx, name).map(({ ID }) => ID);
  if (services.length === 0) return;
  perform(context, "stack.down", {
    name,
    services,
    networks: idsInStack(context.tx, "network", name),
  });
}

/** The history goes with its config. */
export function removeFilesAndNetworks(context: ControlContext, name: string): void {
  const { tx } = context;
  for (const kind of ["config", "secret", "network"] as const) {
    for (const id of idsInStack(tx, kind, name)) {
      if (tx.get(kind, id)) perform(context, `${kind}.remove`, { id });
    }
  }
}

/** Removes what outlives `fleet stack rm`: the list of data, the guards and the logins. */
export function forgetStack(tx: Transaction, name: string): void {
  for (const { ID } of carryoversOf(tx, name)) tx.remove("carryover", ID);
  for (const { ID } of rowsOfStack(tx, name)) tx.remove("protection", ID);
  removeDeployment(tx, recordId(name, "down"));
  if (tx.get("stack", name)) tx.remove("stack", name);
}
