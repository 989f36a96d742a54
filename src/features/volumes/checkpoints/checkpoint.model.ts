/** What the leader asks of a node about checkpoints. */
import { type Infer, list, obj, str } from "@/src/model/json.ts";
import type { Node } from "@/src/model/nodes/node.ts";

/**
 * `names` are the stack's volumes and folders on the node. The time `at` identifies their
 * checkpoints in all steps of one update. The node deletes the checkpoints at the time `until`.
 */
export const CheckpointRequest = obj({ stack: str, names: list(str), at: str, until: str });
export type CheckpointRequest = Infer<typeof CheckpointRequest>;

/**
 * - `copy`: copies the data while tasks still use it.
 * - `finish`: completes the copy after the tasks have stopped.
 * - `check`: checks that the checkpoint could be put back.
 * - `drop`: deletes the checkpoint.
 */
export const CHECKPOINT_STEPS = ["copy", "finish", "check", "drop"] as const;

/** A node, with the names of its volumes and folders that a checkpoint covers. */
export interface CheckpointShare {
  readonly node: Node;
  readonly names: readonly string[];
}
