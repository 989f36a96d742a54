import ipaddr from "ipaddr.js";
import { addressBytes, unmapped } from "./addresses.ts";

/** A range of IPv4 or IPv6 addresses. */
export interface Range {
  /** Address length in bits: 32 for IPv4, 128 for IPv6. */
  readonly width: number;
  readonly prefix: bigint;
  readonly length: number;
}

/** Returns undefined when the text is not in CIDR form. */
export function parseRange(cidr: string): Range | undefined {
  const [, text = "", length = ""] = /^(.+)\/(\d{1,3})$/.exec(cidr) ?? [];
  const address = parseAddress(text);
  if (!address || Number(length) > address.width) return undefined;
  const bits = Number(length);
  return {
    width: address.width,
    length: bits,
    prefix: address.value >> BigInt(address.width - bits),
  };
}

export function within(range: Range, text: string): boolean {
  const address = parseAddress(text);
  return address?.width === range.width &&
    address.value >> BigInt(range.width - range.length) === range.prefix;
}

export function parseAddress(
  text: string,
): { readonly width: number; readonly value: bigint } | undefined {
  const bytes = addressBytes(text);
  if (bytes.length === 0) return undefined;
  const value = bytes.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
  return { width: 8 * bytes.length, value };
}

/** Whether an address lies in `network/length`. False for anything malformed. */
export function inRange(address: string, cidr: string): boolean {
  const range = parseRange(cidr);
  return range !== undefined && within(range, address);
}

/** An IPv6 address in its shortest form (RFC 5952), as the kernel prints it. */
export function ipv6Text(value: bigint): string {
  const groups = value.toString(16).padStart(32, "0").match(/.{4}/g)!;
  return ipaddr.IPv6.parse(groups.join(":")).toString();
}

/**
 * The key under which a caller's attempts are counted: an IPv4 address itself, or the /64 of an IPv6
 * address, because one machine can use all of that.
 */
export function sourceOf(address: string): string {
  const plain = unmapped(address.split("%", 1)[0]!);
  const subnet = parseRange(`${plain}/64`);
  return subnet ? `${ipv6Text(subnet.prefix << 64n)}/64` : plain;
}
