import { managerBelow } from "../../../model/levels.ts";
import type { View } from "../../../model/view.ts";
import type { Transaction } from "../../../core/store/transaction.ts";

const HOME_LEVEL = 5;

/** An older manager would forget a stack's `Home`. */
export const keepsHomes = (view: View): boolean =>
  managerBelow(view, "stacks", HOME_LEVEL) === undefined;

export function maybeMoveHome(tx: Transaction, name: string, NodeID: string): boolean {
  const stack = tx.get("stack", name);
  if (stack?.Rules !== "compose" || !keepsHomes(tx)) return false;
  tx.update("stack", { ...stack, Home: { NodeID, Gathers: true } });
  return true;
}

declare module "../../../core/control/feature.ts" {
  interface ControlFeature {
    readonly maybeMoveHome?: typeof maybeMoveHome;
  }
}
