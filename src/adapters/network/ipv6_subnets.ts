import { ipv6Text } from "../../base/address_range.ts";
import { homeInterfaces } from "../../model/networks/internet_addresses.ts";
import type { MachineAddress } from "../../model/nodes/machine_address.ts";
import { textOrEmpty } from "../host/maybe_file.ts";

const MAX_SUBNETS = 64;
/** The prefix, its length and the interface in a row of `if_inet6`. */
const ADDRESS = /^([23]\w{31}) \w+ (\w\w) .* (\S+)$/gm;
/** The same in `ipv6_route`, for a subnet without a router. */
const ON_LINK = /^([23]\w{31}) ([0-7]\w) \w{32} \w\w 0{32} .* (\S+)$/gm;

/**
 * The global IPv6 subnets of this machine's home networks. A rented server can share its subnet
 * with other customers. Routes count too, because an address from DHCPv6 has the length 128.
 */
export function ipv6Subnets(
  read: (path: string) => string = textOrEmpty,
  own: readonly MachineAddress[] = Deno.networkInterfaces(),
): string[] {
  const atHome = homeInterfaces(own);
  const subnets = [
    ...read("/proc/net/if_inet6").matchAll(ADDRESS),
    ...read("/proc/net/ipv6_route").matchAll(ON_LINK),
  ].filter(([, , , device]) => atHome.has(device!)).map(([, hex, bits]) => {
    const length = parseInt(bits!, 16);
    const shift = BigInt(128 - length);
    return `${ipv6Text(BigInt(`0x${hex}`) >> shift << shift)}/${length}`;
  });
  return [...new Set(subnets)].sort().slice(0, MAX_SUBNETS);
}
