/** Lets a plan try the start of a job, to learn whether the cluster would refuse it. */
import type { ControlContext } from "@/src/core/control/context.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { View } from "@/src/model/view.ts";

/** A context whose changes nobody stores. */
export function rehearsal(view: View, nowMs: number): ControlContext {
  const tx = new Transaction(view, nowMs);
  let ids = 0;
  const newId = (): string => {
    ids++;
    return `planned${ids}`;
  };
  return { tx, nowMs: tx.nowMs, newId } as ControlContext;
}
