/** The question that a node's API asks its own node before `docker volume prune`. */
import { list, str } from "../json.ts";
import { callTable, noArgs } from "./node_call.ts";

export const PRUNE_CALLS = callTable({
  /** The names of the node's data that may have writes which exist nowhere else. */
  "data-unique": { timeoutMs: 30_000, args: noArgs, answer: list(str) },
});
