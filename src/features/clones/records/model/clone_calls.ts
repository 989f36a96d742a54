/** The calls to a node about the data of a clone. */
import { DataName } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { callTable, noAnswer, textThat, UNLIMITED } from "@/src/model/calls/node_call.ts";
import { list, obj, opt, str } from "@/src/model/json.ts";

/** The clone's name. It is checked, because it becomes a part of a path that is deleted. */
const clone = textThat((text) => /^[a-zA-Z0-9][\w-]{0,62}$/.test(text), "is no name of a stack");
const names = list(DataName);
/** The original's data `from`, and its `name` in the clone. */
const parts = list(obj({ from: DataName, name: DataName }));
const timeoutMs = 15 * 60_000;

export const CLONE_CALLS = callTable({
  /** Fails if the node has one of these volumes, or files in the clone's folder. */
  "clone-free": { timeoutMs: 30_000, args: obj({ clone, names }), answer: noAnswer },
  /** Fails unless the node has room for a copy of its own data. */
  "clone-room": { timeoutMs, args: obj({ parts }), answer: noAnswer },
  /**
   * Copies the node's own data at one moment, to where data from another node would arrive. Nodes
   * with the same `moment` freeze their containers together.
   */
  "clone-copy": { timeoutMs: UNLIMITED, args: obj({ parts, moment: opt(str) }), answer: noAnswer },
  /**
   * Removes the links by which these folders would lead out of the clone's folder. Answers with the
   * folders that do not exist then.
   */
  "clone-confine": { timeoutMs, args: obj({ clone, names }), answer: list(str) },
  /** Deletes the clone's folder, these volumes, and all old and unfinished copies of them. */
  "clone-delete": { timeoutMs: UNLIMITED, args: obj({ clone, names }), answer: noAnswer },
});
