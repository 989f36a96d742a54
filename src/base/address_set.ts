/** Sets of IPv4 and IPv6 addresses, as sorted spans that neither overlap nor touch. */
import { ipv6Text, parseAddress } from "./address_range.ts";
import { intToIPv4 } from "./cidr.ts";

/** Both ends belong to the span. IPv4 addresses are numbered after all IPv6 addresses. */
interface Span {
  readonly first: bigint;
  readonly last: bigint;
}

export type AddressSet = readonly Span[];

const FIRST_IPV4 = 1n << 128n;
const LAST_IPV4 = FIRST_IPV4 + (1n << 32n) - 1n;

export const allAddresses = (family: 4 | 6): AddressSet =>
  family === 4 ? [{ first: FIRST_IPV4, last: LAST_IPV4 }] : [{ first: 0n, last: FIRST_IPV4 - 1n }];

/** Reads addresses, `ADDRESS/LENGTH` and `FIRST-LAST`. Undefined if a text is none of these. */
export function parseAddressSet(texts: readonly string[]): AddressSet | undefined {
  const spans = texts.flatMap((text) => parseSpan(text) ?? []);
  return spans.length === texts.length ? union(spans) : undefined;
}

function parseSpan(text: string): Span | undefined {
  const [, from = "", to = from, length] = /^([^-/]+)(?:-([^-/]+)|\/(\d{1,3}))?$/.exec(text) ?? [];
  const start = parseAddress(from);
  const end = parseAddress(to);
  if (!start || end?.width !== start.width || end.value < start.value) return undefined;
  const hostBits = start.width - Number(length ?? start.width);
  if (hostBits < 0) return undefined;
  const hostMask = (1n << BigInt(hostBits)) - 1n;
  const offset = start.width === 32 ? FIRST_IPV4 : 0n;
  return { first: offset + (start.value & ~hostMask), last: offset + (end.value | hostMask) };
}

const isIPv4 = (value: bigint): boolean => value >= FIRST_IPV4;
const textOf = (value: bigint): string =>
  isIPv4(value) ? intToIPv4(Number(value - FIRST_IPV4)) : ipv6Text(value);

/** An address or `FIRST-LAST` for each span, as nftables reads them. */
export const spanTexts = (set: AddressSet): string[] =>
  set.map(({ first, last }) => first === last ? textOf(first) : `${textOf(first)}-${textOf(last)}`);

export function union(...sets: readonly AddressSet[]): AddressSet {
  const merged: Span[] = [];
  for (const span of sets.flat().sort((a, b) => a.first < b.first ? -1 : 1)) {
    const before = merged.at(-1);
    const joins = before && span.first <= before.last + 1n &&
      isIPv4(span.first) === isIPv4(before.first);
    if (!joins) merged.push(span);
    else if (span.last > before.last) merged[merged.length - 1] = { ...before, last: span.last };
  }
  return merged;
}

export function without(set: AddressSet, removed: AddressSet): AddressSet {
  const left: Span[] = [];
  let index = 0;
  for (const { first, last } of set) {
    while (index < removed.length && removed[index]!.last < first) index++;
    let next = first;
    for (let i = index; i < removed.length && removed[i]!.first <= last; i++) {
      if (removed[i]!.first > next) left.push({ first: next, last: removed[i]!.first - 1n });
      next = removed[i]!.last + 1n;
    }
    if (next <= last) left.push({ first: next, last });
  }
  return left;
}

export const intersection = (a: AddressSet, b: AddressSet): AddressSet => without(a, without(a, b));

/** The set with only its `count` largest spans. */
export function largestSpans(set: AddressSet, count: number): AddressSet {
  if (set.length <= count) return set;
  const size = ({ first, last }: Span): number => Number(last - first);
  return union(set.toSorted((a, b) => size(b) - size(a)).slice(0, count));
}

/** The set without its single addresses. */
export const withoutSingles = (set: AddressSet): AddressSet =>
  set.filter(({ first, last }) => first !== last);

/** The fewest subnets that make up the set, each as `ADDRESS/LENGTH`. */
export function subnetTexts(set: AddressSet): string[] {
  const subnets: string[] = [];
  for (const { first, last } of set) {
    for (let start = first; start <= last;) {
      let size = 1n;
      let length = isIPv4(start) ? 32 : 128;
      while (start % (2n * size) === 0n && start + 2n * size - 1n <= last) {
        size *= 2n;
        length--;
      }
      subnets.push(`${textOf(start)}/${length}`);
      start += size;
    }
  }
  return subnets;
}
