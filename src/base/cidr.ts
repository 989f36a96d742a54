import { isIPv4 } from "./addresses.ts";

/** The private IPv4 ranges of RFC 1918. */
export const PRIVATE_RANGES: readonly string[] = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"];

/** An IPv4 address as an unsigned 32-bit integer; undefined for any other text. */
export function ipv4ToInt(text: string): number | undefined {
  if (!isIPv4(text)) return undefined;
  return text.split(".").reduce((value, part) => value * 256 + Number(part), 0);
}

export function intToIPv4(value: number): string {
  return [24, 16, 8, 0].map((shift) => Math.floor(value / 2 ** shift) % 256).join(".");
}

/**
 * Whether `text` is an IPv4 address that a machine can have: not loopback, not multicast, and not
 * in 0.0.0.0/8 or 240.0.0.0/4.
 */
export function isMachineIPv4(text: string): boolean {
  const value = ipv4ToInt(text);
  if (value === undefined || intToIPv4(value) !== text) return false;
  const first = Math.floor(value / 2 ** 24);
  return first > 0 && first !== 127 && first < 224;
}

/** Whether an IPv4 address lies in `network/length`. False for anything malformed. */
export function inCidr(address: string, cidr: string): boolean {
  const [network = "", length = ""] = cidr.split("/");
  const bits = Number(length);
  const [a, n] = [ipv4ToInt(address), ipv4ToInt(network)];
  if (a === undefined || n === undefined || !/^\d+$/.test(length) || bits > 32) return false;
  const size = 2 ** (32 - bits);
  return Math.floor(a / size) === Math.floor(n / size);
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
  const [address = "", bits = "", ...more] = text.split("/");
  const value = ipv4ToInt(address);
  const length = Number(bits);
  if (more.length > 0 || value === undefined || !/^\d{1,2}$/.test(bits) || length > 32) {
    return undefined;
  }
  const size = 2 ** (32 - length);
  const first = Math.floor(value / size) * size;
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
