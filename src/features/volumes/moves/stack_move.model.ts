/** The answer to a request to move a whole stack. */
import type { StackDataPlan } from "../jobs/stack_data.model.ts";

export interface StackMoveAnswer extends StackDataPlan {
  /** One move for each node that has data. Their ids mean nothing after a dry run. */
  readonly Moves: readonly { readonly ID: string; readonly Names: readonly string[] }[];
  /**
   * Set if the stack's services run together on one node, and the move changes that node to
   * `NodeID`. `Followers` are the running services that have no data, and go there too.
   */
  readonly Project?: { readonly NodeID: string; readonly Followers: readonly string[] };
}
