/**
 * Fills the gaps in what an earlier release's nodes and containers report. No converter can rewrite
 * these reports, because their sources keep running.
 */
import { isIPv4 } from "../../base/addresses.ts";
import { attachmentIds } from "../networks/network.ts";
import type { Node } from "../nodes/node.ts";

/**
 * Before 0.5.0, a node reports no `InternetAddrs`, so the addresses that it gives to its peers
 * count. `Status.Addr` never counts, because it can be a home router's.
 */
export function addressesForPeers({ Description, Tunnel }: Node): string[] {
  const { Addr = "", PublicAddr = "" } = Description?.Overlay ?? {};
  const [advertised = "", ...others] = Tunnel?.Addrs ?? [];
  return [PublicAddr, advertised, Addr, ...others.filter(isIPv4)]
    .filter((address) => address !== Tunnel?.Addr);
}

/**
 * Before 0.6.0, a container on a cluster network has no label with its client's request. fleet's
 * name servers are then the first one and the other gateways.
 */
export function askedWithoutLabel(
  servers: readonly string[] | null | undefined,
  labels: Readonly<Record<string, string>>,
  gateways: readonly string[],
): { readonly Dns?: readonly string[] } {
  if (!Array.isArray(servers) || attachmentIds(labels).length === 0) return {};
  return { Dns: servers.slice(1).filter((server) => !gateways.includes(server)) };
}
