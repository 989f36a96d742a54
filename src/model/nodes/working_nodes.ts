/**
 * Whether a node takes work now. Features ask this before their first effect, and so need not know
 * the reasons: the node is away, or the gate of an upgrade holds its work back.
 */
import { FleetError } from "../../base/errors.ts";
import { hasOtherVersion, upgradeRefusal } from "../upgrade/gate.ts";
import { type Node, nodeName } from "./node.ts";

export const takesWork = (node: Node | undefined): boolean =>
  node?.Status.State === "ready" && !hasOtherVersion(node);

/** Why the node does not take this work, if it does not. `work` is a noun, such as "backups". */
export function workRefusal(node: Node, work: string): FleetError | undefined {
  const { State } = node.Status;
  if (State !== "ready") return new FleetError("unavailable", `node ${nodeName(node)} is ${State}`);
  return hasOtherVersion(node) ? upgradeRefusal(node, work) : undefined;
}

/** @throws FleetError unavailable */
export function checkTakesWork(node: Node, work: string): void {
  const refusal = workRefusal(node, work);
  if (refusal) throw refusal;
}
