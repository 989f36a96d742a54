/** The calls with which the leader has a node replace data, whatever its source. */
import { callTable, textThat, UNLIMITED } from "@/src/model/calls/node_call.ts";
import { bool, list, obj, oneOf, opt } from "@/src/model/json.ts";
import { DataName, Time } from "../../jobs/data_calls.model.ts";
import { PartResult, REPLACE_STEPS, ReplaceRequest, RequestedPart } from "./replacement.ts";
import { access } from "./repository_access.ts";

/** A snapshot's id or a time. It is checked, because it goes into a path or to restic. */
const version = textThat((text) => /^\w[\w:.-]*$/.test(text), "is neither a snapshot nor a time");

export const REPLACE_CALLS = callTable({
  /** Takes one step in the replacement of data, as for a restore, a move or a failover. */
  "data-replace": {
    timeoutMs: UNLIMITED,
    args: obj({
      step: oneOf(REPLACE_STEPS),
      request: obj({
        ...ReplaceRequest.entries,
        at: Time,
        parts: list(
          obj({
            ...RequestedPart.entries,
            name: DataName,
            version: opt(version),
            savedAs: opt(DataName),
          }),
        ),
        access: opt(access),
      }),
    }),
    answer: list(PartResult),
  },
  /**
   * Whether the replacement that began at `at` has fetched all new data (the step `complete`), and
   * has changed none of the present data yet.
   */
  "data-untouched": {
    timeoutMs: 15 * 60_000,
    args: obj({ at: Time, names: list(DataName) }),
    answer: bool,
  },
});
