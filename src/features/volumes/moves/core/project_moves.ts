/**
 * Under Compose's rules, a project's services run together on one node. A move of the whole stack
 * changes that node, so that the services without data follow.
 */
import type { Transaction } from "@/src/core/store/transaction.ts";
import { controlFeatures } from "@/src/core/control/feature.ts";
import type { MoveCause } from "@/src/model/data/volume.ts";

/**
 * Makes the project run on the node, to which the leader then brings its tasks. The node becomes
 * the project's home, unless a drain is the `cause`. Returns false, and changes nothing, if the
 * stack cannot have a home, as under Swarm's rules.
 */
export function maybeMoveHome(
  tx: Transaction,
  stack: string,
  nodeId: string,
  cause?: MoveCause,
): boolean {
  return controlFeatures(tx).some((feature) =>
    feature.maybeMoveHome?.(tx, stack, nodeId, cause === "drain" ? "drain" : "person")
  );
}
