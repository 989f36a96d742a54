import { ENGINE_GONE } from "../../base/fault_kinds.ts";
import type { Problem } from "../../model/problem.ts";
import { nodeName } from "../../model/nodes/node.ts";
import type { View } from "../../model/view.ts";
import type { Task } from "../../model/tasks/task.ts";

/** The kinds of problems that say that a node does not answer. */
export const NODE_LOSSES: readonly string[] = [
  "node-down",
  "node-silent",
  "node-unknown",
  ...ENGINE_GONE,
  "manager-unreachable",
];

export const isNodeLoss = ({ Kind }: Problem): boolean => NODE_LOSSES.includes(Kind);

/** The end of a sentence that names the absent ones among these nodes, such as `; h2 is down`. */
export function absentNodes(view: View, among: readonly { readonly NodeID: string }[]): string {
  return among.flatMap(({ NodeID }) => view.get("node", NodeID) ?? [])
    .filter(({ Status }) => Status.State !== "ready")
    .map((node) => `; ${nodeName(node)} is ${node.Status.State}`).sort().join("");
}

/** The names of the nodes that these are on. */
export const nodesOf = (view: View, among: Iterable<{ readonly NodeID?: string }>): string[] =>
  [...new Set([...among].map(({ NodeID = "" }) => NodeID))]
    .flatMap((id) => view.get("node", id) ?? []).map(nodeName);

/** The names of the nodes whose data these tasks wait for. */
export const awaitedNodes = (
  tasks: Iterable<Task>,
): string[] => [...new Set([...tasks].flatMap(({ Wait }) => Wait?.Node ?? []))];

/** The names of all machines if a person has drained or paused each of them, and otherwise none. */
export function idleMachines(view: View): string[] {
  const nodes = [...view.all("node")];
  const isAnyActive = nodes.some(({ Spec }) => (Spec.Availability ?? "active") === "active");
  return isAnyActive ? [] : nodes.map(nodeName).sort();
}
