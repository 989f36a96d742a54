/** Stores a stack's `StuckMove` for the feature `volumes`, which runs the leader's own moves. */
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { StuckMove } from "@/src/model/stacks/stuck_move.ts";
import type { View } from "@/src/model/view.ts";

/** Without `stuck`, removes the record. Does nothing for a stack that does not exist. */
export function storeStuckMove(tx: Transaction, name: string, stuck?: StuckMove): void {
  const stack = tx.get("stack", name);
  if (!stack || stack.StuckMove === stuck) return;
  const { StuckMove: _, ...rest } = stack;
  tx.update("stack", stuck ? { ...rest, StuckMove: stuck } : rest);
}

export function stacksThatMayMove(view: View): string[] {
  return [...view.all("stack")]
    .filter(({ Standby, Home, StuckMove }) => Standby || Home?.Away || StuckMove)
    .map(({ ID }) => ID)
    .sort();
}

declare module "@/src/core/control/feature.ts" {
  interface ControlFeature {
    readonly storeStuckMove?: typeof storeStuckMove;
  }
}
