/** Keeps a node that could not read the cluster's data from becoming a manager. */
import { FleetError } from "../../base/errors.ts";
import { type Node, nodeName } from "../nodes/node.ts";
import { clusterOf, type View } from "../view.ts";
import { formatOf, neededFormat } from "./format.ts";
import { UPGRADE_COMMAND } from "./gate.ts";

/** @throws FleetError invalid */
export function checkPromotion(view: View, node: Node): void {
  if (formatOf(node) >= neededFormat(clusterOf(view))) return;
  const why = node.Description
    ? `its fleet is too old for the cluster's data: upgrade it first (${UPGRADE_COMMAND})`
    : "its version is still unknown: promote it once it is ready (fleet node ls)";
  throw new FleetError("invalid", `node ${nodeName(node)} cannot be a manager, because ${why}`);
}

/** @throws FleetError invalid */
export function checkJoiningManager(view: View, format: number): void {
  if (format >= neededFormat(clusterOf(view))) return;
  throw new FleetError(
    "invalid",
    `this node cannot join as a manager, because its fleet is too old for the cluster's data: join it as a worker, run ${UPGRADE_COMMAND}, and promote it`,
  );
}
