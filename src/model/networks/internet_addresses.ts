/**
 * Finds the addresses at which the internet reaches a machine, judging only by the addresses that
 * the machine has and advertises. A node with such an address is "public".
 */
import { inRange } from "../../base/address_range.ts";
import { isIPv4 } from "../../base/addresses.ts";
import { perObject } from "../../base/per_object.ts";
import { addressesForPeers } from "../upgrade/old_reports.ts";
import {
  isMachineAddress,
  isPrivateAddress,
  type MachineAddress,
  PRIVATE_IPV4,
} from "../nodes/machine_address.ts";
import type { Node } from "../nodes/node.ts";

export const MAX_INTERNET_ADDRESSES = 16;
/** Link-local addresses, those of 464XLAT, and those for benchmarks, which tunnels use. */
const UNROUTED = ["169.254.0.0/16", "192.0.0.0/24", "198.18.0.0/15"];

/** The IPv4 addresses that the internet does not route. */
export const LOCAL_IPV4 = [...PRIVATE_IPV4, ...UNROUTED, "127.0.0.0/8"];

export const isPublicAddress = (address: string): boolean =>
  isMachineAddress(address) && !isPrivateAddress(address) &&
  !UNROUTED.some((range) => inRange(address, range));

/** A private IPv4 address, outside the range of carrier-grade NAT and Tailscale. */
export const isLanIPv4 = (address: string): boolean =>
  isIPv4(address) && isPrivateAddress(address) && !inRange(address, "100.64.0.0/10");

const ipv4First = (a: string, b: string): number => Number(isIPv4(b)) - Number(isIPv4(a));

/**
 * The interfaces that are on a home network: they have a private IPv4 address and no public one.
 * Some providers give a rented server both on one interface.
 */
export function homeInterfaces(own: readonly MachineAddress[]): Set<string> {
  const names = new Set(own.filter(({ address }) => isLanIPv4(address)).map(({ name }) => name));
  for (const { name, address } of own) {
    if (isIPv4(address) && isPublicAddress(address)) names.delete(name);
  }
  return names;
}

/**
 * A machine's public addresses. Behind 1:1 NAT, its private IPv4 addresses follow, because packets
 * from the internet arrive at those.
 */
export function internetAddresses(own: readonly MachineAddress[], advertised: string): string[] {
  const onLan = own.filter(({ address }) => isLanIPv4(address));
  // A home's router admits no connections, so an IPv6 address there counts only if the node
  // advertises it.
  const atHome = homeInterfaces(own);
  const isHomeIPv6 = ({ name, address }: MachineAddress): boolean =>
    !isIPv4(address) && atHome.has(name);
  const candidates = own.filter((entry) => !isHomeIPv6(entry)).map(({ address }) => address);
  const publicAddresses = [advertised, ...candidates].filter(isPublicAddress).sort(ipv4First);
  const isBehindNat = isPublicAddress(advertised) &&
    !own.some(({ address }) => address === advertised);
  const innerAddresses = isBehindNat ? onLan.map(({ address }) => address) : [];
  return [...new Set([...publicAddresses, ...innerAddresses])].slice(0, MAX_INTERNET_ADDRESSES);
}

/**
 * Whether a machine with these internet addresses has a public IPv4 address itself. Homes have IPv6
 * addresses too, and can advertise the address of their router.
 */
export const hasOwnPublicIPv4 = (addresses: readonly string[]): boolean =>
  addresses.some(isIPv4) && !addresses.some(isPrivateAddress);

/** What a machine must know of itself to close a port to the internet. */
export interface PublicSide {
  readonly isPublic: boolean;
  readonly hasIPv4: boolean;
  /** The interfaces whose global IPv6 addresses are behind a home's router. */
  readonly homeInterfaces: readonly string[];
}

export function publicSide(own: readonly MachineAddress[], advertised: string): PublicSide {
  const addresses = internetAddresses(own, advertised);
  const onLan = addresses.length > 0 ? [] : own.filter(({ address }) => isLanIPv4(address));
  return {
    isPublic: addresses.length > 0,
    hasIPv4: addresses.some(isIPv4),
    homeInterfaces: [...new Set(onLan.map(({ name }) => name))].sort(),
  };
}

/** The internet addresses that a node has reported. Empty unless the node is public. */
export const internetAddressesOf: (node: Node) => readonly string[] = perObject((node: Node) => {
  const reported = node.Description?.Overlay?.InternetAddrs;
  if (!reported) return addressesForPeers(node).filter(isPublicAddress);
  return reported.slice(0, MAX_INTERNET_ADDRESSES).filter(isMachineAddress);
});

/**
 * The private address at which the ports of a node behind a router answer. `Status.Addr` of such a
 * node is the router's address. Undefined for other nodes, and if the cluster does not use
 * WireGuard, whose record has the machine's own addresses.
 */
export function lanAddressOf({ Status, Tunnel }: Node): string | undefined {
  const own = Tunnel?.Addrs[0] ?? "";
  return isPrivateAddress(own) && !Tunnel?.Addrs.includes(Status.Addr ?? "") ? own : undefined;
}
