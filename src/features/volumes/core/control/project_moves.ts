/** The part of a stack's move that needs no data: under Compose's rules, the project changes its home. */
import type { Transaction } from "../../../../core/store/transaction.ts";
import { keepsHomes } from "../../../stacks/model/home.ts";
import { storedStack } from "../../../stacks/model/revival.ts";

/** The leader then brings the project's tasks there. Returns whether the stack can have a home. */
export function maybeMoveHome(tx: Transaction, name: string, NodeID: string): boolean {
  const stack = storedStack(tx, name);
  if (stack?.Rules !== "compose" || !keepsHomes(tx)) return false;
  tx.update("stack", { ...stack, Home: { NodeID, Gathers: true } });
  return true;
}
