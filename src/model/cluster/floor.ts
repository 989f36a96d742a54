/** The floor, which is 0.6.0, and the refusal of new work that needs an older node. */
import { FleetError } from "../../base/errors.ts";
import { managerBelow, mayManage, nodeLevel } from "../levels.ts";
import { type Node, nodeName } from "../nodes/node.ts";
import type { View } from "../view.ts";

/** The kernel's level in 0.6.0. A node that has it has all features at their levels of 0.6.0. */
export const FLOOR_LEVEL = 6;
/** The earliest version with that level, for the command line, which sees no levels. */
export const FLOOR_VERSION = "0.6.0-0";

/**
 * Whether the node runs a version older than 0.6.0. False for a removed node (undefined), and for a
 * node that has not described itself yet.
 */
export const isBelowFloor = (node: Node | undefined): boolean =>
  node?.Description !== undefined && nodeLevel(node, "kernel") < FLOOR_LEVEL;

/** A manager that runs a version older than 0.6.0; undefined if there is none. */
export const managerBelowFloor = (view: View): Node | undefined =>
  managerBelow(view, "kernel", FLOOR_LEVEL);

/** The words of the one refusal. `work` is a noun, such as "backups". */
export const tooOldSentence = (who: string, work: string): string =>
  `${who} has a version of fleet that is too old for ${work}: upgrade it first (fleet upgrade --all)`;

/** The refusal for a node that is too old for `work`. */
export function upgradeRefusal(node: Node, work: string): FleetError {
  const who = `${mayManage(node) ? "manager" : "node"} ${nodeName(node)}`;
  return new FleetError("unavailable", tooOldSentence(who, work));
}

/**
 * Refuses to begin `work` while a manager, or one of the nodes that would do it, is below the
 * floor.
 * @throws FleetError unavailable
 */
export function checkFloor(view: View, work: string, nodeIds: readonly string[] = []): void {
  const older = managerBelowFloor(view) ??
    nodeIds.map((id) => view.get("node", id)).find(isBelowFloor);
  if (older) throw upgradeRefusal(older, work);
}
