import { nodeName } from "../../model/node.ts";
import type { View } from "../../model/view.ts";

/**
 * The end of a sentence that names the absent ones among these nodes, such as `; h2 is down`.
 * Notifications join a problem to the message of a lost node that it names.
 */
export function absentNodes(view: View, among: readonly { readonly NodeID: string }[]): string {
  return among.flatMap(({ NodeID }) => view.get("node", NodeID) ?? [])
    .filter(({ Status }) => Status.State !== "ready")
    .map((node) => `; ${nodeName(node)} is ${node.Status.State}`).sort().join("");
}
