import { inRange, ipv6Text, parseRange } from "../../base/address_range.ts";
import { parseCidr } from "../../base/cidr.ts";
import { FleetError } from "../../base/errors.ts";
import { blocksLength, subnet6Of } from "../../model/networks/ipv6_addresses.ts";
import { type IPAMConfig, type NetworkSpec, withoutLength } from "../../model/networks/network.ts";
import type { View } from "../../model/view.ts";
import { chooseSubnet, type SubnetChange, usualLength } from "./subnets.ts";
import { CLUSTER_DEFAULTS } from "../../model/cluster/cluster.ts";

/** A chosen subnet begins with these 32 bits, followed by the IPv4 subnet (RFC 4193). */
export const OWN_SUBNETS_6 = "fd66:6c74::/32";
const OWN_PREFIX = parseRange(OWN_SUBNETS_6)!.prefix;
const SHORTEST_PREFIX = 16;
const UNICAST = ["2000::/3", "fc00::/7"];

const isIPv6 = ({ Subnet = "" }: IPAMConfig): boolean => Subnet.includes(":");

/** A new network's IPv4 subnet, followed by its IPv6 subnet if it has one. @throws FleetError invalid */
export function chooseSubnets(
  view: View,
  spec: NetworkSpec,
  change?: SubnetChange,
): [IPAMConfig, ...IPAMConfig[]] {
  if (!spec.IPv6Enabled) return [chooseSubnet(view, spec, change)];
  const given = spec.IPAMOptions?.Config ?? [];
  // A small IPv6 subnet has blocks for fewer IPv4 addresses than the usual size.
  const small = parseRange(given.find(isIPv6)?.Subnet ?? "")?.length ?? 0;
  const fitting = Math.min(small + 1 - blocksLength("0.0.0.0/0"), CLUSTER_DEFAULTS.subnetSize);
  const length4 = Math.max(change?.length ?? usualLength(view, spec), fitting);
  const four = chooseSubnet(view, {
    ...spec,
    IPAMOptions: { Config: given.filter((one) => !isIPv6(one)) },
  }, { ...change, length: length4 });
  const own = ipv6Text(OWN_PREFIX << 96n | BigInt(parseCidr(four.Subnet!)!.first) << 64n);
  const [six = { Subnet: `${own}/64` }, second] = given.filter(isIPv6);
  const bad = (advice: string): never => {
    throw new FleetError("invalid", `network ${spec.Name}: subnet ${six.Subnet}: ${advice}`);
  };
  if (second) bad(`a network has one IPv6 subnet: remove ${second.Subnet}`);
  const { prefix, length } = parseRange(six.Subnet!) ?? bad("write it like fd00:9::/64");
  const first = ipv6Text(prefix << BigInt(128 - length));
  const Subnet = `${first}/${length}`;
  const longest = blocksLength(four.Subnet!) - 1;
  if (length < SHORTEST_PREFIX || length > longest) {
    bad(`the length must be from ${SHORTEST_PREFIX} to ${longest}`);
  }
  if (!UNICAST.some((range) => inRange(first, range))) bad("choose one inside fd00::/8");
  if (six.IPRange) bad("IPv6 addresses follow from the IPv4 ones: remove the IP range");
  for (const other of view.all("network")) {
    if (other.ID === change?.networkId) continue;
    const taken = other.Next?.Config[1]?.Subnet ?? subnet6Of(other) ?? "";
    if (!inRange(first, taken) && !inRange(withoutLength(taken), Subnet)) continue;
    bad(`it overlaps with ${taken} of network ${other.Spec.Name}; choose another one`);
  }
  return [four, { ...six, Subnet }];
}
