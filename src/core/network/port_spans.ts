/** Published ports of a node. An entry with `count` stands for a range. */
import { inSpan, MIN_RANGE, runsOf, type Span, spanText } from "../../model/ports/port_ranges.ts";
import type { PublishedPort } from "../../model/calls/session.ts";

type Ports = Pick<PublishedPort, "protocol" | "published" | "count"> & {
  readonly except?: readonly number[];
  readonly addresses?: readonly string[];
};

/** `protocol/port`, and the first address of a port that others may have at theirs. */
export const serverKey = ({ protocol, published, addresses }: Ports): string =>
  `${protocol}/${published}${addresses ? ` ${addresses[0]}` : ""}`;

/** Joins neighbouring single ports. A spec can have them apart, as it does if their names differ. */
export function asRanges(ports: readonly PublishedPort[]): readonly PublishedPort[] {
  if (ports.length < MIN_RANGE) return ports;
  return runsOf(ports, ({ protocol, published, target, count = 1, addresses, source }) => ({
    kind: `${protocol} ${published - target} ${addresses} ${source}`,
    first: published,
    count,
  })).flatMap(({ items, count }) => count < MIN_RANGE ? items : [{ ...items[0]!, count }]);
}

/** Returns a look-up for the entry that has a port. The address chooses among several. */
export function portFinder<T extends Ports>(
  entries: readonly T[],
): (protocol: string, port: number, address?: string) => T | undefined {
  const ranges = entries.filter(({ count }) => count !== undefined);
  const singles = Map.groupBy(
    entries.filter(({ count }) => count === undefined),
    (one) => `${one.protocol}/${one.published}`,
  );
  return (protocol, port, address = "") =>
    singles.get(`${protocol}/${port}`)?.findLast((one, i) =>
      !i || one.addresses?.includes(address)
    ) ??
      ranges.find((one) =>
        one.protocol === protocol && inSpan(port, one.published, one.count) &&
        !one.except?.includes(port)
      );
}

export const overlap = (a: Ports, b: Ports): boolean =>
  a.protocol === b.protocol &&
  (inSpan(a.published, b.published, b.count) || inSpan(b.published, a.published, a.count));

/** The tasks' ports as sorted elements of an nftables set, which must not overlap. */
export function targetElements(
  ports: readonly Pick<PublishedPort, "target" | "count">[],
): (number | string)[] {
  const spans: Span[] = [];
  for (const { target, count = 1 } of ports.toSorted((a, b) => a.target - b.target)) {
    const last = spans.at(-1);
    if (!last || !inSpan(target, last.first, last.count)) spans.push({ first: target, count });
    else {spans[spans.length - 1] = {
        ...last,
        count: Math.max(last.count, target + count - last.first),
      };}
  }
  return spans.map(({ first, count }) => count === 1 ? first : spanText(first, count));
}
