/**
 * The addresses that `local` adds to the private ones: the nodes' own, and the IPv6 subnets of
 * their homes. A public IPv4 subnet has strangers in it, such as a provider's other customers.
 */
import { parseRange } from "@/src/base/address_range.ts";
import { isAddressOrSubnet } from "@/src/model/networks/address_lists.ts";
import { internetAddressesOf } from "@/src/model/networks/internet_addresses.ts";
import { isPrivateAddress } from "@/src/model/nodes/machine_address.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { isIPv4 } from "@/src/base/addresses.ts";

const MAX_OF_NODE = 16;
const MAX_PREFIXES = 2_000;
/** By the address's width. A wider prefix is a VPN's route or a false report, and no LAN. */
const MIN_LENGTH: Readonly<Record<number, number>> = { 32: 32, 128: 48 };

/**
 * The public ones of a node's subnets. Private ones come and go with the engine's networks, and
 * each change would reload the proxies. Nodes are not trusted with the proxy's configuration.
 */
export function publicPrefixes(subnets: readonly string[]): string[] {
  return subnets.filter((text) => {
    const range = isAddressOrSubnet(text) && parseRange(text);
    return range && range.length >= MIN_LENGTH[range.width]! &&
      !isPrivateAddress(text.split("/")[0]!);
  }).slice(0, MAX_OF_NODE);
}

/** One entry for each node object that is still in use. */
const known = new WeakMap<Node, readonly string[]>();

/** A node that is down has none, because its provider may have given them to somebody else. */
export function prefixesOf(node: Node | undefined): readonly string[] {
  if (!node || node.Status.State === "down") return [];
  if (!known.has(node)) {
    const { Subnets6 = [], Addr = "", PublicAddr = "" } = node.Description?.Overlay ?? {};
    const own = [...new Set([Addr, PublicAddr, ...internetAddressesOf(node)])]
      .map((address) => `${address}/${isIPv4(address) ? 32 : 128}`);
    known.set(node, [own, Subnets6].flatMap(publicPrefixes));
  }
  return known.get(node)!;
}

export const mergedPrefixes = (lists: readonly (readonly string[])[]): string[] =>
  [...new Set(lists.flat())].sort().slice(0, MAX_PREFIXES);
