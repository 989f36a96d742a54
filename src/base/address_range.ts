import { isIPv4 } from "./addresses.ts";

/** A range of IPv4 or IPv6 addresses. */
export interface Range {
  /** Address length in bits: 32 for IPv4, 128 for IPv6. */
  readonly width: number;
  readonly prefix: bigint;
  readonly length: number;
}

/** Returns undefined when the text is not in CIDR form. */
export function parseRange(cidr: string): Range | undefined {
  const [text = "", length = ""] = cidr.split("/");
  const address = parseAddress(text);
  if (!address || !/^\d{1,3}$/.test(length) || Number(length) > address.width) return undefined;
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
  if (/^\d{1,3}(\.\d{1,3}){3}$/.test(text)) {
    const parts = text.split(".").map(Number);
    if (parts.some((part) => part > 255)) return undefined;
    return { width: 32, value: parts.reduce((sum, part) => (sum << 8n) | BigInt(part), 0n) };
  }
  const groups = expandIPv6(text);
  if (!groups) return undefined;
  return { width: 128, value: groups.reduce((sum, part) => (sum << 16n) | BigInt(part), 0n) };
}

function expandIPv6(text: string): number[] | undefined {
  const halves = text.toLowerCase().split("::");
  if (halves.length > 2) return undefined;
  const [head = [], tail = []] = halves.map((half) => half === "" ? [] : half.split(":"));
  const missing = 8 - head.length - tail.length;
  if (halves.length === 1 ? missing !== 0 : missing < 1) return undefined;
  const groups = [...head, ...Array<string>(missing).fill("0"), ...tail];
  return groups.every((group) => /^[0-9a-f]{1,4}$/.test(group))
    ? groups.map((group) => parseInt(group, 16))
    : undefined;
}

/** Whether an address lies in `network/length`. False for anything malformed. */
export function inRange(address: string, cidr: string): boolean {
  const range = parseRange(cidr);
  return range !== undefined && within(range, address);
}

/** An IPv6 address in its shortest form (RFC 5952), as the kernel prints it. */
export function ipv6Text(value: bigint): string {
  const groups = value.toString(16).padStart(32, "0").match(/.{4}/g)!;
  return new URL(`http://[${groups.join(":")}]`).hostname.slice(1, -1);
}

/** The one spelling of an IP address; undefined for any other text. */
export function canonicalAddress(text: string): string | undefined {
  if (isIPv4(text)) return text;
  const address = parseAddress(text);
  return address?.width === 128 ? ipv6Text(address.value) : undefined;
}
