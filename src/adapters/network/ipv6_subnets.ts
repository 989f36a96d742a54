import { ipv6Text } from "../../base/address_range.ts";
import { textOrEmpty } from "../host/maybe_file.ts";

const MAX_SUBNETS = 64;
/** The prefix and its length in a row of `if_inet6`. */
const ADDRESS = /^([23]\w{31}) \w+ (\w\w) /gm;
/** The same in `ipv6_route`, for a subnet without a router. Unreachable routes have the device `lo`. */
const ON_LINK = /^([23]\w{31}) ([0-7]\w) \w{32} \w\w 0{32} (?!.* lo$)/gm;

/**
 * The global IPv6 subnets that this machine is on. Routes count too, because an address from DHCPv6
 * has the length 128.
 */
export function ipv6Subnets(read: (path: string) => string = textOrEmpty): string[] {
  const subnets = [
    ...read("/proc/net/if_inet6").matchAll(ADDRESS),
    ...read("/proc/net/ipv6_route").matchAll(ON_LINK),
  ].map(([, hex, bits]) => {
    const length = parseInt(bits!, 16);
    const shift = BigInt(128 - length);
    return `${ipv6Text(BigInt(`0x${hex}`) >> shift << shift)}/${length}`;
  });
  return [...new Set(subnets)].sort().slice(0, MAX_SUBNETS);
}
