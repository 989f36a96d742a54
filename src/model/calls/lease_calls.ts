/** The leader's requests to nodes about leases. */
import { int, obj, str } from "../json.ts";
import { LeaseState, LeaseTerms } from "../data/lease.ts";
import { callTable, noAnswer, noArgs } from "./node_call.ts";

const leaseCall = { timeoutMs: 10_000 };

export const LEASE_CALLS = callTable({
  /** Asks which lease the node holds. */
  "lease": { ...leaseCall, args: noArgs, answer: LeaseState },
  /**
   * Gives the node a new lease. `turn` must repeat the token from the node's answer to `lease`, so
   * that a delayed request of an earlier leader changes nothing.
   */
  "lease-hold": { ...leaseCall, args: obj({ turn: str, terms: LeaseTerms }), answer: noAnswer },
  /** Makes the node a witness of `holder`. Answers with the port on which the witness listens. */
  "witness": { ...leaseCall, args: obj({ holder: str, secret: str }), answer: int },
  /** Ends the node's work as a witness of these holders, which commas separate. */
  "witness-release": { ...leaseCall, args: obj({ holders: str }), answer: noAnswer },
  /** Answers for how many milliseconds the witness has not supported a renewal by `holder`. */
  "witness-quiet": { ...leaseCall, args: obj({ holder: str }), answer: int },
});
