/** Ends the work on volumes in a cluster that was restored from a backup. */
import type { Transaction } from "@/src/core/store/transaction.ts";
import { jobsOfKind } from "@/src/model/job.ts";
import { withoutReservation } from "./reservations.ts";

/**
 * Drops unfinished jobs and moves, because they may have completed since the store was saved.
 * Repeating such a move would overwrite the moved data with whatever is left on the source node.
 */
export function dropJobs(tx: Transaction): void {
  for (const { ID } of jobsOfKind(tx, ["move"])) tx.remove("job", ID);
  for (const volume of [...tx.all("volume")]) tx.update("volume", withoutReservation(volume));
}
