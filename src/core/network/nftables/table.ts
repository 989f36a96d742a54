/**
 * Describes one of fleet's nftables tables; `patch.ts` renders it. An app's addresses, devices and
 * ports are elements of named sets or rules of its own chains, so that no app shares an entry.
 */

/** Name of fleet's tables in the host's nftables. */
export const TABLE = "fleet";

export interface Table {
  readonly family: "ip" | "ip6" | "inet" | "bridge";
  /** Declarations of objects that connections refer to. They never change. */
  readonly objects: readonly string[];
  readonly sets: ReadonlyMap<string, NamedSet>;
  /** A table without chains does not exist in the kernel. */
  readonly chains: ReadonlyMap<string, Chain>;
}

/** A name always stands for the same `kind` and `head`. */
export interface NamedSet {
  readonly kind: "set" | "map";
  readonly name: string;
  /** The type and the flags. */
  readonly head: string;
  /** The text of each element, by its key. Absent if the kernel fills the set itself. */
  readonly elements?: ReadonlyMap<string, string>;
  /** The chains that the elements lead to. */
  readonly uses: readonly Part[];
}

export interface Chain {
  readonly kind: "chain";
  readonly name: string;
  /** The hook or the comment, if any. A patch leaves it as it is. */
  readonly head: string;
  readonly rules: readonly string[];
  readonly uses: readonly Part[];
}

type Part = NamedSet | Chain;

/** A rule or a piece of one, with the sets and chains that it names. */
export interface Rule {
  readonly kind: "rule";
  readonly text: string;
  readonly uses: readonly Part[];
}

type Key = string | number;

export const quoted = (device: string): string => `"${device}"`;

/** An anonymous set, which only changes together with its chain. */
export const setOf = (items: readonly Key[]): string => `{ ${items.join(", ")} }`;

export function namedSet(name: string, type: string, keys: readonly Key[]): NamedSet {
  const elements = new Map(keys.map((key) => [`${key}`, `${key}`]));
  return { kind: "set", name, head: `type ${type};`, elements, uses: [] };
}

export function namedMap(
  name: string,
  type: string,
  entries: readonly (readonly [Key, string])[],
): NamedSet {
  const elements = new Map(entries.map(([key, value]) => [`${key}`, `${key} : ${value}`]));
  return { kind: "map", name, head: `type ${type};`, elements, uses: [] };
}

export function verdictMap(
  name: string,
  keyType: string,
  verb: "jump" | "goto",
  entries: readonly (readonly [Key, Chain])[],
): NamedSet {
  const verdicts = entries.map(([key, { name }]) => [key, `${verb} ${name}`] as const);
  return {
    ...namedMap(name, `${keyType} : verdict`, verdicts),
    uses: entries.map(([, chain]) => chain),
  };
}

/** A template tag for a rule that names sets or chains. */
export function rule(texts: TemplateStringsArray, ...values: (Key | Part | Rule)[]): Rule {
  const pieces = values.map((value): Pick<Rule, "text" | "uses"> => {
    if (typeof value !== "object") return { text: `${value}`, uses: [] };
    if (value.kind === "rule") return value;
    return { text: value.kind === "chain" ? value.name : `@${value.name}`, uses: [value] };
  });
  return {
    kind: "rule",
    text: texts.map((text, i) => text + (pieces[i]?.text ?? "")).join(""),
    uses: pieces.flatMap(({ uses }) => uses),
  };
}

/** The rule `match @set action`, or no rule while the set is empty. */
export function lookUp(match: string | Rule, set: NamedSet, action = ""): Rule[] {
  return set.elements?.size ? [rule`${match} ${set}${action && ` ${action}`}`] : [];
}

export function chain(name: string, rules: readonly (string | Rule)[], head = ""): Chain {
  return {
    kind: "chain",
    name,
    head,
    rules: rules.map((one) => typeof one === "string" ? one : one.text),
    uses: rules.flatMap((one) => typeof one === "string" ? [] : one.uses),
  };
}

/** @param hook such as `filter hook input priority 0` */
export const baseChain = (name: string, hook: string, rules: readonly (string | Rule)[]): Chain =>
  chain(name, rules, `type ${hook}; policy accept;`);

export const isSameChain = (a: Chain | undefined, b: Chain | undefined): boolean =>
  a?.rules.join("\n") === b?.rules.join("\n");

/** The table with these base chains, and with all sets and chains that they lead to. */
export function tableOf(
  family: Table["family"],
  bases: readonly Chain[],
  objects: readonly string[] = [],
): Table {
  const sets = new Map<string, NamedSet>();
  const chains = new Map<string, Chain>();
  const add = (part: Part): void => {
    if ((part.kind === "chain" ? chains : sets).has(part.name)) return;
    part.uses.forEach(add);
    if (part.kind === "chain") chains.set(part.name, part);
    else sets.set(part.name, part);
  };
  bases.forEach(add);
  return { family, objects, sets, chains };
}
