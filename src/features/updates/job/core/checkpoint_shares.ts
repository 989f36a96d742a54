/** Tells each node which data it must restore from the checkpoint in an undo or a rollback. */
import { timeText } from "@/src/model/meta.ts";
import { type NodeShare, nodeShares } from "@/src/features/volumes/replace/model/replacement.ts";
import { type Checkpoint, isRollback, type Job } from "../model/update.ts";

/**
 * The request to each node to restore its data from the checkpoint. The node does not delete the
 * present data, but "sets it aside" under another name.
 * @param at the time of the job that restores, which goes into that name
 * @param ifFull what a node may do if its disk has no room to keep the present data
 */
export function checkpointShares(
  checkpoint: Checkpoint,
  at: string,
  ifFull: Pick<NodeShare["request"], "mayOverwrite" | "isUndo"> = {},
): NodeShare[] {
  const parts = checkpoint.Parts.map((part) => ({ ...part, version: checkpoint.At }));
  return nodeShares(parts, { at, source: "checkpoint", ...ifFull });
}

/**
 * The shares of a running undo or rollback. A rollback may overwrite the present data if the person
 * agrees. An undo deletes nothing, because programs other than the failed version can have written
 * to the data.
 */
export function sharesOfJob(job: Job, nowMs: number): NodeShare[] {
  const at = job.StartedAt ?? job.ClosedAt ?? timeText(nowMs);
  const ifFull = isRollback(job) ? { mayOverwrite: job.Overwrite === true } : { isUndo: true };
  return checkpointShares(job.Before, at, ifFull);
}
