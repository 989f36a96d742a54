import { parseCidr } from "../../../base/cidr.ts";
import type { DesiredNetwork } from "../desired_network.ts";
import { chain, type NamedSet, namedSet, quoted, verdictMap } from "./table.ts";

type Networks = readonly DesiredNetwork[];

export const bridgeSet = (networks: Networks): NamedSet =>
  namedSet("bridges", "ifname", networks.map(({ bridge }) => quoted(bridge)));

/** Leaves out a subnet that lies in another, because the kernel refuses overlapping elements. */
export function subnetSet(networks: Networks): NamedSet {
  const sorted = networks.map(({ subnet }) => ({ subnet, ...parseCidr(subnet)! }))
    .sort((a, b) => a.first - b.first || a.length - b.length);
  const outer: string[] = [];
  let end = 0;
  for (const { subnet, first, length } of sorted) {
    if (first < end) continue;
    outer.push(subnet);
    end = first + 2 ** (32 - length);
  }
  return namedSet("subnets", "ipv4_addr; flags interval", outer);
}

/** A verdict map from each network's bridge to a chain with the rules of that network. */
export function chainsByBridge(
  name: string,
  networks: Networks,
  rulesOf: (network: DesiredNetwork) => readonly string[],
): NamedSet {
  const entries = networks.map((network) =>
    [quoted(network.bridge), chain(`${name}-${network.bridge}`, rulesOf(network))] as const
  );
  return verdictMap(name, "ifname", "jump", entries);
}
