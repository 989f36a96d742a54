import { parseRange } from "./address_range.ts";
import { addressBytes, isIPv4 } from "./addresses.ts";

/** The private IPv4 ranges of RFC 1918. */
export const PRIVATE_RANGES: readonly string[] = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"];

/** An IPv4 address as an unsigned 32-bit integer; undefined for any other text. */
export function ipv4ToInt(text: string): number | undefined {
  const bytes = addressBytes(text);
  return bytes.length === 4 ? bytes.reduce((value, byte) => value * 256 + byte, 0) : undefined;
}

export function intToIPv4(value: number): string {
  return [24, 16, 8, 0].map((shift) => Math.floor(value / 2 ** shift) % 256).join(".");
}

/**
 * Whether `text` is an IPv4 address that a machine can have: not loopback, not multicast, and not
 * in 0.0.0.0/8 or 240.0.0.0/4.
 */
export function isMachineIPv4(text: string): boolean {
  const [first = 0] = addressBytes(text);
  return isIPv4(text) && first > 0 && first !== 127 && first < 224;
}

/**
 * A range of IPv4 addresses: `first` … `last`, both included, with `length` leading bits in common.
 */
export interface Cidr {
  readonly first: number;
  readonly last: number;
  readonly length: number;
}

/** Parses `a.b.c.d/n` into a range, ignoring the host bits; undefined for anything malformed. */
export function parseCidr(text: string): Cidr | undefined {
  const range = parseRange(text);
  if (range?.width !== 32) return undefined;
  const { prefix, length } = range;
  const size = 2 ** (32 - length);
  const first = Number(prefix) * size;
  return { first, last: first + size - 1, length };
}

export function cidrText({ first, length }: Cidr): string {
  return `${intToIPv4(first)}/${length}`;
}

export function overlap(a: Cidr, b: Cidr): boolean {
  return a.first <= b.last && b.first <= a.last;
}

export function contains(outer: Cidr, inner: Cidr): boolean {
  return outer.first <= inner.first && inner.last <= outer.last;
}

/** All addresses of a small range; none for anything malformed. */
export function addressesIn(cidr: string): string[] {
  const { first = 1, last = 0 } = parseCidr(cidr) ?? {};
  return Array.from({ length: last - first + 1 }, (_, i) => intToIPv4(first + i));
}
