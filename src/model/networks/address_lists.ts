/**
 * The lists that say who may open a domain or which proxies are trusted. An entry is an address, a
 * subnet, or one of the words `private`, `local` and `everybody`.
 */
import { parseRange } from "../../base/address_range.ts";
import { isIP } from "../../base/addresses.ts";

/** Stands for {@link PRIVATE_SUBNETS}. */
export const PRIVATE = "private";
const PRIVATE_SUBNETS = [
  "10.0.0.0/8",
  "172.16.0.0/12",
  "192.168.0.0/16",
  "169.254.0.0/16",
  "127.0.0.0/8",
  "fc00::/7",
  "fe80::/10",
  "::1",
];

/** Stands for {@link ALWAYS_LOCAL}, the nodes' addresses, and the IPv6 subnets of their homes. */
export const LOCAL = "local";
/** The private subnets and Tailscale's IPv4 range. Its IPv6 addresses are private ones. */
export const ALWAYS_LOCAL: readonly string[] = [PRIVATE, "100.64.0.0/10"];
export const EVERYBODY = "everybody";

/** Replaces the word `private` by its subnets. */
export const subnetsOf = (list: readonly string[]): string[] =>
  list.flatMap((entry) => entry === PRIVATE ? PRIVATE_SUBNETS : entry);

export const isAddressOrSubnet = (text: string): boolean =>
  isIP(text) || (parseRange(text) !== undefined && !/\/0\d/.test(text));
