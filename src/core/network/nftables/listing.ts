/** Compares what `nft list` prints now with what it printed before fleet's own patches. */
import { isSameChain, type NamedSet, type Table } from "./table.ts";

/** A table, and the output of `nft list` while the kernel had it. */
export interface Listed {
  readonly table: Table;
  readonly listing: string;
}

interface ListedPart {
  /** A chain's hook and rules, or a set's type. */
  readonly text: string;
  readonly elements: ReadonlySet<string>;
}

const ELEMENTS = /elements = \{([^}]*)\}/;

/**
 * The chains and sets by kind and name, such as `chain input`. The table's own flags are at "". A
 * set's own listing replaces what a terse listing before it has shown.
 */
function partsOf(listing: string): Map<string, ListedPart> {
  const [flags = "", ...rest] = listing.replace(/^table .*$/gm, "")
    .split(/^\s*((?:chain|set|map) \S+) \{/m);
  const partOf = (body: string): ListedPart => ({
    text: body.replace(ELEMENTS, "").replace(/^\s*\}$/gm, "").trim(),
    elements: new Set(ELEMENTS.exec(body)?.[1]?.split(",").map((element) => element.trim())),
  });
  const parts = new Map([["", partOf(flags)]]);
  for (let i = 0; i < rest.length; i += 2) parts.set(rest[i]!, partOf(rest[i + 1]!));
  return parts;
}

const elementsOf = (set: NamedSet | undefined): Set<string> => new Set(set?.elements?.values());

/**
 * Whether only fleet's patches lie between the two listings. nftables prints rules in other words
 * than it was given, so this cannot judge the rules of a chain that a patch has written.
 */
export function isOnlyPatched(before: Listed, after: Listed): boolean {
  const [old, now] = [partsOf(before.listing), partsOf(after.listing)];
  const names = ({ chains, sets }: Table): string[] =>
    [...chains.values(), ...sets.values()].map(({ kind, name }) => `${kind} ${name}`);
  const [had, has] = [new Set(names(before.table)), new Set(names(after.table))];
  return new Set([...old.keys(), ...now.keys(), ...has]).values().every((key) => {
    const [was, is] = [old.get(key), now.get(key)];
    if (!has.has(key)) return had.has(key) ? !is : was?.text === is?.text;
    if (!is) return false;
    const [kind, name = ""] = key.split(" ");
    if (kind === "chain") {
      return !isSameChain(before.table.chains.get(name), after.table.chains.get(name)) ||
        was?.text === is.text;
    }
    const wanted = elementsOf(after.table.sets.get(name));
    const kept = wanted.intersection(elementsOf(before.table.sets.get(name)));
    return is.elements.size === wanted.size &&
      is.elements.intersection(was?.elements ?? new Set()).size === kept.size;
  });
}
