/** Which nodes hold a floating address, and which address leads to a port. */
import { compareText } from "@/src/base/compare_text.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { View } from "@/src/model/view.ts";
import type { Floating, ListedFloating, ListedNode, Member } from "./floating.ts";

export const isDrained = (node: Node | undefined): boolean => node?.Spec.Availability === "drain";

/** The members that are not down, by name. */
export function liveMembers(view: View, { Members }: Floating): (Member & ListedNode)[] {
  return Members.flatMap((member) => {
    const node = view.get("node", member.NodeID);
    if (!node || node.Status.State === "down") return [];
    return [{ ...member, ID: node.ID, Name: nodeName(node) }];
  }).sort((a, b) => compareText(a.Name, b.Name));
}

export function holdersOf(view: View, floating: Floating): ListedFloating {
  const live = liveMembers(view, floating);
  const listed = ({ ID, Name }: ListedNode): ListedNode => ({ ID, Name });
  const standsBy = ({ Holds, Problem, NodeID }: Member): boolean =>
    Holds === false && !Problem && !isDrained(view.get("node", NodeID));
  return {
    Address: floating.ID,
    Holders: live.filter(({ Holds }) => Holds).map(listed),
    Standby: live.filter(standsBy).map(listed),
  };
}

/** All floating addresses, in order. */
export const heldAddresses = (view: View): ListedFloating[] =>
  [...view.all("floating")].sort((a, b) => compareText(a.ID, b.ID))
    .map((floating) => holdersOf(view, floating));

/** Where a published port is, as ids of nodes. */
export interface PortNodes {
  /** The nodes with a task of its service. */
  readonly running: readonly string[];
  /** The nodes at which it answers. */
  readonly answering: readonly string[];
}

/**
 * The floating address to name for a port. The port must answer at its holder, and a task must run
 * on its LAN. An address whose holder runs a task comes first.
 */
export function floatingAddressFor(
  all: readonly ListedFloating[],
  { running, answering }: PortNodes,
): string | undefined {
  const runsTask = ({ ID }: ListedNode): boolean => running.includes(ID);
  const usable = all.filter(({ Holders, Standby }) =>
    Holders.some(({ ID }) => answering.includes(ID)) && [...Holders, ...Standby].some(runsTask)
  );
  return (usable.find(({ Holders }) => Holders.some(runsTask)) ?? usable[0])?.Address;
}
