/** Writes the mark that makes a stack a clone. */
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Clone } from "@/src/model/stacks/clone.ts";
import { storeStack } from "./data_list.ts";

/** Creates the stack's record if it has none. */
export function markClone(tx: Transaction, { Name, ...mark }: Clone): void {
  storeStack(tx, Name);
  tx.update("stack", { ...tx.get("stack", Name)!, Clone: mark });
}
