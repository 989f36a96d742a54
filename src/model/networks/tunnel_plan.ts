/**
 * Computes the plan of the WireGuard tunnel from the store: its settings, its MTU, and each node's
 * key and addresses.
 */
import { inRange } from "../../base/address_range.ts";
import { compareText } from "../../base/compare_text.ts";
import type { Node } from "../nodes/node.ts";
import type { TunnelMember, TunnelPlan } from "./tunnel.ts";
import { clusterOf, type View } from "../view.ts";

/** WireGuard's headers over IPv6. Over IPv4, 20 bytes are left for a router with PPPoE. */
const OVERHEAD = 80;
/** Paths over the internet carry no more, whatever the machines' own networks do. */
const MAX_LINK_MTU = 1500;
/** One node cannot force smaller packets on all others. Its own are then fragmented. */
const MIN_LINK_MTU = 1280;

/** Undefined while the cluster does not use WireGuard. */
export function tunnelPlan(view: View): TunnelPlan | undefined {
  const settings = clusterOf(view)?.Tunnel;
  if (!settings) return undefined;
  // Managers sort before workers, which makes them the first choice as relays.
  const nodes = [...view.all("node")].sort((a, b) =>
    compareText(a.Role, b.Role) || compareText(a.ID, b.ID)
  );
  const linkMtu = Math.min(MAX_LINK_MTU, ...nodes.flatMap(({ Tunnel }) => Tunnel?.Mtu ?? []));
  return {
    subnet: settings.Subnet,
    port: settings.Port,
    carries: settings.Carries,
    mtu: Math.min(Math.max(MIN_LINK_MTU, linkMtu) - OVERHEAD, settings.Mtu ?? Infinity),
    members: nodes.flatMap(memberOf),
  };
}

function memberOf({ ID, Tunnel, Status, ManagerAddr }: Node): TunnelMember[] {
  if (!Tunnel) return [];
  const seen = Status.Addr ?? Tunnel.SeenAddr;
  const hosts = seen ? [seen, ...Tunnel.Addrs] : Tunnel.Addrs;
  return [{
    nodeId: ID,
    key: Tunnel.Key,
    addr: Tunnel.Addr,
    hosts: [...new Set(hosts)],
    ...(ManagerAddr ? { managerAddr: ManagerAddr } : {}),
  }];
}

/** The node's address in the tunnel, if its traffic goes there. */
export function tunnelAddressOf(node: Node | undefined): string | undefined {
  const { Tunnel, Description } = node ?? {};
  return Tunnel?.Addr === Description?.Overlay?.Addr ? Tunnel?.Addr : undefined;
}

/** The address to show for a node whose session comes from `seen`, perhaps through the tunnel. */
export function outerAddress(view: View, { Tunnel }: Node, seen: string): string {
  if (!Tunnel || !inRange(seen, clusterOf(view)?.Tunnel?.Subnet ?? "")) return seen;
  return Tunnel.SeenAddr ?? Tunnel.Addrs[0] ?? "";
}
