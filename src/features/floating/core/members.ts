/** Which nodes watch an address, and what they are told. */
import { ipv4ToInt, parseCidr } from "@/src/base/cidr.ts";
import { compareText } from "@/src/base/compare_text.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Assignment } from "@/src/model/calls/session.ts";
import { type Applied, clusterOf, type View } from "@/src/model/view.ts";
import { type Floating, MAX_MEMBERS } from "../model/floating.ts";
import { followedBy, localPorts, MAX_FOLLOWED } from "../model/followed.ts";
import { isDrained } from "../model/held.ts";
import { plainPorts, preferredService } from "../model/preferred.ts";
import { hasLocalMesh } from "@/src/model/ports/node_mesh.ts";
import { servedPorts } from "@/src/model/ports/served_ports.ts";

/** Whether a machine in the subnet can have the address. */
export function isHostIn(address: string, subnet: string): boolean {
  const [value = 0, range] = [ipv4ToInt(address), parseCidr(subnet)];
  return range !== undefined && value > range.first && value < range.last;
}

export const isOnLan = ({ Description }: Node, address: string): boolean =>
  Description?.Overlay?.Subnets?.some((subnet) => isHostIn(address, subnet)) ?? false;

/** The nodes that should watch an address. Members stay while they are down, unless others wait. */
export function chooseMembers(
  view: View,
  { ID, Nodes, Members }: Pick<Floating, "ID" | "Nodes" | "Members">,
): Node[] {
  const memberOf = (node: Node) => Members.find(({ NodeID }) => NodeID === node.ID);
  const rank = (node: Node) => {
    const member = memberOf(node);
    if (member?.Holds) return 0;
    const isOut = node.Status.State === "down" || isDrained(node);
    return (isOut ? 3 : 1) + Number(!member);
  };
  return [...view.all("node")].filter((node) =>
    (Nodes?.includes(node.ID) ?? true) && node.Description &&
    // A node whose overlay networks fail reports no subnets.
    (node.Description.Overlay?.Subnets ? isOnLan(node, ID) : memberOf(node))
  ).sort((a, b) => rank(a) - rank(b) || compareText(a.ID, b.ID)).slice(0, MAX_MEMBERS)
    .sort((a, b) => compareText(a.ID, b.ID));
}

const idsOf = (floating: Floating | undefined) =>
  floating?.Members.map(({ NodeID }) => NodeID) ?? [];

const closedMember = (view: View, floating: Floating): Node | undefined =>
  idsOf(floating).map((id) => view.get("node", id)).find(hasLocalMesh);

/** What counts towards a member's fitness: each entry of `follows` that it runs, and `forwards`. */
function scoring(
  view: View,
  floating: Floating,
  nodeId: string,
): { follows: string[]; forwards: number } {
  const needed = followedBy(view, floating.ID, view.get("node", nodeId)).map(({ ID }) => ID);
  const closed = closedMember(view, floating);
  const forwards = closed ? followedBy(view, floating.ID, closed).length - needed.length : 0;
  const preferred = preferredService(view);
  const hasRoom = 2 * (needed.length + forwards) < MAX_FOLLOWED;
  if (!preferred || !hasRoom) return { follows: needed, forwards };
  // A port that would not answer at all counts twice, so the preferred service only decides a tie.
  return { follows: [...needed, ...needed, preferred.ID], forwards: 2 * forwards };
}

export function addFloating(set: Map<string, Assignment>, view: View, nodeId: string): void {
  for (const floating of view.all("floating")) {
    if (!idsOf(floating).includes(nodeId)) continue;
    const proxy = clusterOf(view)?.Web?.ServiceID;
    const { follows, forwards } = scoring(view, floating, nodeId);
    set.set(`floating/${floating.ID}`, {
      kind: "floating",
      id: floating.ID,
      isDrained: isDrained(view.get("node", nodeId)),
      ...(proxy !== undefined && view.get("service", proxy) ? { proxy } : {}),
      ...(follows.length > 0 ? { follows } : {}),
      ...(forwards > 0 ? { forwards } : {}),
    });
  }
}

/** The nodes whose floating addresses a change can affect. */
export function floatingReach(view: View, { table, object, previous }: Applied): string[] {
  if (table === "floating") return [...idsOf(object), ...idsOf(previous)];
  if (view.count("floating") === 0) return [];
  const all = [...view.all("floating")];
  if (table === "node" && hasLocalMesh(object) !== hasLocalMesh(previous)) {
    return all.flatMap(idsOf);
  }
  if (table === "node") return isDrained(object) === isDrained(previous) ? [] : [object.ID];
  const portsOf = table === "service" && all.some((one) => closedMember(view, one))
    ? servedPorts
    : localPorts;
  const isFollowed = table === "service" && (object.ID === clusterOf(view)?.Web?.ServiceID ||
    [object, previous].some((service) =>
      service && portsOf(service).length + plainPorts(service).length > 0
    ));
  return table === "cluster" || isFollowed ? all.flatMap(idsOf) : [];
}
