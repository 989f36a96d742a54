import { inRange, ipv6Text, parseRange } from "../../base/address_range.ts";
import { parseCidr } from "../../base/cidr.ts";
import { FleetError } from "../../base/errors.ts";
import { blocksLength, subnet6Of } from "../../model/ipv6_addresses.ts";
import { withoutLength } from "../../model/network.ts";
import type { IPAMConfig, NetworkSpec } from "../../model/network.ts";
import type { View } from "../../model/view.ts";
import { chooseSubnet } from "./subnets.ts";

/** A chosen subnet begins with these 32 bits, followed by the IPv4 subnet (RFC 4193). */
const OWN_PREFIX = 0xfd66_6c74n;
const SHORTEST_PREFIX = 16;
const UNICAST = ["2000::/3", "fc00::/7"];

const isIPv6 = ({ Subnet = "" }: IPAMConfig): boolean => Subnet.includes(":");

/** A new network's IPv4 subnet, followed by its IPv6 subnet if it has one. @throws FleetError invalid */
export function chooseSubnets(view: View, spec: NetworkSpec): [IPAMConfig, ...IPAMConfig[]] {
  if (!spec.IPv6Enabled) return [chooseSubnet(view, spec)];
  const given = spec.IPAMOptions?.Config ?? [];
  const four = chooseSubnet(view, {
    ...spec,
    IPAMOptions: { Config: given.filter((one) => !isIPv6(one)) },
  });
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
    const taken = subnet6Of(other) ?? "";
    if (!inRange(first, taken) && !inRange(withoutLength(taken), Subnet)) continue;
    bad(`it overlaps with ${taken} of network ${other.Spec.Name}; choose another one`);
  }
  return [four, { ...six, Subnet }];
}
