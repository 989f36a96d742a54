/** Ends the work on volumes in a cluster that was restored from a backup. */
import type { Transaction } from "@/src/core/store/transaction.ts";

/**
 * Drops unfinished jobs and moves, because they may have completed since the store was saved.
 * Repeating such a move would overwrite the moved data with whatever is left on the source node.
 */
export function dropJobs(tx: Transaction): void {
  for (const stored of [...tx.all("volume")]) {
    const { Job: _job, Move: _move, Reserved: _reserved, ...volume } = stored;
    tx.update("volume", volume);
  }
}
