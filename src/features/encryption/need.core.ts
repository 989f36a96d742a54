/** Decides whether the cluster needs WireGuard, and when its traffic can move there. */
import {
  isPublicPath,
  mayUseClear,
  ownProxyOn,
  shareTunnel,
} from "@/src/model/networks/clear_paths.ts";
import { dataPathOf } from "@/src/model/networks/data_path.ts";
import type { Network } from "@/src/model/networks/network.ts";
import type { TunnelState } from "@/src/model/networks/tunnel.ts";
import { isPrivateAddress } from "@/src/model/nodes/machine_address.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { View } from "@/src/model/view.ts";

/** The answers of the nodes about their ends of the tunnel, by their ids. */
export type TunnelEnds = ReadonlyMap<string, Partial<TunnelState>>;

/** The nodes that have described themselves, and are not down. */
export const liveNodes = (view: View): Node[] =>
  [...view.all("node")].filter((node) => node.Status.State !== "down" && dataPathOf(node));

function hasPrivatePath(node: Node): boolean {
  const { local = "", outer = local } = dataPathOf(node) ?? {};
  return isPrivateAddress(local) && isPrivateAddress(outer);
}

/** The nodes whose frames to or from some other node would cross a public network in clear. */
export function publicEnds(view: View, nodes: readonly Node[]): Node[] {
  return nodes.filter((node) =>
    !hasPrivatePath(node) &&
    nodes.some((other) => other !== node && isPublicPath(view, node, other))
  );
}

export function proxiedNetworks(view: View): { network: Network; proxy: string }[] {
  return [...view.all("network")].flatMap((network) => {
    const proxy = ownProxyOn(view, network);
    return proxy === undefined ? [] : [{ network, proxy }];
  });
}

/** An own proxy needs the tunnel before its apps leave its node, as they do in a failover. */
export function needsTunnel(view: View): boolean {
  const nodes = liveNodes(view);
  if (nodes.length < 2) return false;
  return publicEnds(view, nodes).length > 0 || proxiedNetworks(view).length > 0;
}

/**
 * Whether the traffic can move into the tunnel: some nodes gain a path, and none lose theirs. So a
 * rented server that cannot encrypt stays cut off, and does not take the machines at home with it.
 */
export function mayCarry(view: View, ends: TunnelEnds): boolean {
  const reached = new Map([...ends].map(([id, { Routes = [] }]) => {
    const working = Routes.filter(({ Path }) => Path !== "none");
    return [id, new Set(working.map(({ NodeID }) => NodeID))];
  }));
  const meet = ([a, b]: readonly [Node, Node]): boolean =>
    reached.get(a.ID)?.has(b.ID) === true && reached.get(b.ID)?.has(a.ID) === true;
  const passesNow = ([a, b]: readonly [Node, Node]): boolean =>
    shareTunnel(a, b) || mayUseClear(view, a) || mayUseClear(view, b) || !isPublicPath(view, a, b);
  const nodes = liveNodes(view);
  const pairs = nodes.flatMap((a, i) => nodes.slice(i + 1).map((b) => [a, b] as const));
  const cut = pairs.filter((pair) => !passesNow(pair));
  const gains = cut.length === 0 || cut.some(meet) || proxiedNetworks(view).length > 0;
  return gains && pairs.some(meet) && pairs.filter(passesNow).every(meet);
}
