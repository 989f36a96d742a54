/** The calls to a node about checkpoints. */
import { list, obj, oneOf } from "@/src/model/json.ts";
import { callTable, noAnswer, UNLIMITED } from "@/src/model/calls/node_call.ts";
import { CHECKPOINT_STEPS, CheckpointRequest } from "./checkpoint.model.ts";
import { DataName, Time } from "../jobs/data_calls.model.ts";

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
