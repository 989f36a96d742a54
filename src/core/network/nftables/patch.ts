/** Renders tables as scripts for `nft -f`, which applies each script in one transaction. */
import { isSameChain, type NamedSet, setOf, TABLE, type Table } from "./table.ts";

const isLearned = ({ elements }: NamedSet): boolean => elements === undefined;

/**
 * A script that writes the whole table, whatever the kernel has. Objects and the entries that the
 * kernel has learned survive it.
 */
export function nftScript({ family, objects, sets, chains }: Table): string {
  const table = `${family} ${TABLE}`;
  const removal = [`table ${table}`, `delete table ${table}`];
  if (chains.size === 0) return lines(removal);
  const all = [...sets.values()];
  const block = (body: readonly string[]): string[] => [`table ${table} {`, ...body, "}"];
  const declared = ({ kind, name, head }: NamedSet, elements: readonly string[] = []): string =>
    `  ${kind} ${name} { ${head}${elements.length > 0 ? ` elements = ${setOf(elements)};` : ""} }`;
  const emptying = [
    ...block([...objects, ...all.map((set) => declared(set))]),
    `flush table ${table}`,
    ...all.filter((set) => !isLearned(set)).map(({ kind, name }) =>
      `flush ${kind} ${table} ${name}`
    ),
  ];
  return lines([
    ...objects.length > 0 || all.some(isLearned) ? emptying : removal,
    ...block([
      ...all.map((set) => declared(set, [...set.elements?.values() ?? []])),
      ...[...chains.values()].flatMap(({ name, head, rules }) => [
        `  chain ${name} {`,
        ...[head, ...rules].filter(Boolean).map((line) => `    ${line}`),
        "  }",
      ]),
    ]),
  ]);
}

/**
 * A script that changes the table from `before` to `after`, and names only the elements and chains
 * that differ. Empty if nothing differs.
 */
export function nftPatch(before: Table, after: Table): string {
  if (before.chains.size === 0 && after.chains.size === 0) return "";
  if (before.chains.size === 0 || after.chains.size === 0) return nftScript(after);
  const table = `${after.family} ${TABLE}`;
  const rewritten = (from: Table, other: Table) =>
    [...from.chains.values()].filter((one) => !isSameChain(one, other.chains.get(one.name)));
  const elements = (verb: "add" | "delete", from: Table, other: Table): string[] =>
    [...from.sets.values()].flatMap(({ name, elements = [] }) => {
      const others = other.sets.get(name)?.elements;
      const own = [...elements].filter(([key, text]) => others?.get(key) !== text)
        .map(([key, text]) => verb === "add" ? text : key);
      return own.length > 0 ? [`${verb} element ${table} ${name} ${setOf(own)}`] : [];
    });
  const [old, fresh] = [rewritten(before, after), rewritten(after, before)];
  return lines([
    // The kernel only deletes a set or a chain that no rule and no element refers to.
    ...old.map(({ name }) => `flush chain ${table} ${name}`),
    ...elements("delete", before, after),
    ...[...before.sets.values()].filter(({ name }) => !after.sets.has(name))
      .map(({ kind, name }) => `delete ${kind} ${table} ${name}`),
    ...old.filter(({ name }) => !after.chains.has(name))
      .map(({ name }) => `delete chain ${table} ${name}`),
    // Unlike `add`, `create` fails at a leftover set, whose elements would come into force again.
    ...[...after.sets.values()].filter(({ name }) => !before.sets.has(name))
      .map(({ kind, name, head }) => `create ${kind} ${table} ${name} { ${head} }`),
    ...fresh.filter(({ name }) => !before.chains.has(name))
      .map(({ name, head }) => `add chain ${table} ${name}${head && ` { ${head} }`}`),
    ...fresh.flatMap(({ name, rules }) => rules.map((one) => `add rule ${table} ${name} ${one}`)),
    ...elements("add", after, before),
  ]);
}

/** A script that writes the rules of the chains once more that patches since `before` have written. */
export function nftRepeat(before: Table, { family, chains }: Table): string {
  return lines(
    [...chains.values()].filter((one) => !isSameChain(one, before.chains.get(one.name)))
      .flatMap(({ name, rules }) => [
        `flush chain ${family} ${TABLE} ${name}`,
        ...rules.map((one) => `add rule ${family} ${TABLE} ${name} ${one}`),
      ]),
  );
}

/** The calls of `nft` that list the table without the entries that keep changing. */
export function nftListings({ family, sets }: Table): string[][] {
  const whole = ["list", "table", family, TABLE];
  if (!sets.values().some(isLearned)) return [whole];
  return [
    ["--terse", ...whole],
    ...sets.values().filter((set) => !isLearned(set))
      .map(({ kind, name }) => ["list", kind, family, TABLE, name]),
  ];
}

const lines = (all: readonly string[]): string => all.map((line) => `${line}\n`).join("");
