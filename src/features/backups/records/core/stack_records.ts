/** Writes a stack's record in the table `backup`, which has its schedule and its last results. */
import { controlFeatures } from "@/src/core/control/feature.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { View } from "@/src/model/view.ts";
import type { StackBackups } from "../model/stack_backup.ts";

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

/** The functions of the feature `stacks` that stop, remove and create a restore's services. */
export const restorerOf = (view: View) =>
  controlFeatures(view).find(({ stackRestorer }) => stackRestorer)!.stackRestorer!;

/** Forgets the stack's schedule and results. */
export function dropStackBackups(tx: Transaction, stack: string): void {
  if (tx.get("backup", stack)) tx.remove("backup", stack);
}
