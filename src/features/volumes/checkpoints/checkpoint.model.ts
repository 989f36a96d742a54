/** What the leader asks of a node about checkpoints. */
import { type Infer, list, obj, oneOf, str } from "@/src/model/json.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { callTable, noAnswer, UNLIMITED } from "@/src/model/calls/node_call.ts";
import { DataName, Time } from "../jobs/data_calls.model.ts";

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
const CHECKPOINT_STEPS = ["copy", "finish", "check", "drop"] as const;

/** A node, with the names of its volumes and folders that a checkpoint covers. */
export interface CheckpointShare {
  readonly node: Node;
  readonly names: readonly string[];
}

export const CHECKPOINT_CALLS = callTable({
  /**
   * Fails without room for a checkpoint, the copy of a stack's data from before a safe update. The
   * time limit is short because a person waits, although the node must measure all the data.
   */
  "checkpoint-room": {
    timeoutMs: 20_000,
    args: obj({ stack: CheckpointRequest.entries.stack, names: list(DataName) }),
    answer: noAnswer,
  },
  /** Runs one step of the work on a checkpoint. Each step has its own time limit. */
  "checkpoint": {
    timeoutMs: UNLIMITED,
    args: obj({
      step: oneOf(CHECKPOINT_STEPS),
      request: obj({ ...CheckpointRequest.entries, names: list(DataName), at: Time }),
    }),
    answer: noAnswer,
  },
});
