/** A stand-in for `nft` that runs fleet's scripts, and lists the result in the kernel's layout. */
import assert from "node:assert/strict";

export class FakeNft {
  /** By table, then by `chain NAME` or `set NAME`: the rules or the elements. */
  readonly tables = new Map<string, Map<string, string[]>>();
  readonly scripts: string[] = [];

  readonly patchRuleset = async (script: string): Promise<void> => {
    const changed = script.startsWith("table")
      ? [[tableOf(script), whole(script)] as const]
      : [...Map.groupBy(script.trim().split("\n"), tableOf)]
        .map(([name, lines]) => [name, this.#patched(name, lines)] as const);
    for (const [name, parts] of changed) {
      if (parts.size > 0) this.tables.set(name, parts);
      else this.tables.delete(name);
    }
    this.scripts.push(script);
  };

  readonly listRules = async (listings: readonly (readonly string[])[]): Promise<string> =>
    listings.map((args) => args.slice(args.indexOf("list") + 1)).map(([kind, family, , name]) =>
      this.listing(family!, kind === "table" ? undefined : `${kind} ${name}`)
    ).join("");

  listing(family: string, only?: string): string {
    const parts = [...this.tables.get(`${family} fleet`) ?? []].filter(([key]) =>
      key === (only ?? key)
    ).map(([key, items]) => {
      const body = key.startsWith("chain") || items.length === 0
        ? items.join("\n\t\t")
        : `elements = { ${items.join(",\n\t\t\t")} }`;
      return `\t${key} {\n\t\t${body}\n\t}\n`;
    });
    return parts.length > 0 ? `table ${family} fleet {\n${parts.join("\n")}}\n` : "";
  }

  #patched(table: string, lines: readonly string[]): Map<string, string[]> {
    assert(this.tables.has(table), `no table ${table}`);
    const parts = structuredClone(this.tables.get(table)!);
    for (const line of lines) {
      const [verb, kind, , , name, ...words] = line.split(" ");
      const kinds = kind === "element" ? ["set", "map"] : [kind === "rule" ? "chain" : kind];
      const keys = kinds.map((one) => `${one} ${name}`);
      const key = keys.find((one) => parts.has(one)) ?? keys[0]!;
      if (kind !== "rule" && kind !== "element" && (verb === "add" || verb === "create")) {
        parts.set(key, []);
        continue;
      }
      const items = parts.get(key);
      assert(items, `no ${key}`);
      const elements = words.slice(1, -1).join(" ").split(", ");
      if (verb === "add") items.push(...kind === "rule" ? [words.join(" ")] : elements);
      else if (verb === "flush") parts.set(key, []);
      else if (kind !== "element") parts.delete(key);
      else parts.set(key, items.filter((one) => !elements.includes(one.split(" : ")[0]!)));
    }
    return parts;
  }
}

const tableOf = (text: string): string => /\b(ip6?|inet|bridge) fleet/.exec(text)![0];

function whole(script: string): Map<string, string[]> {
  const sets = [...script.matchAll(/^ {2}((?:set|map) \S+) (?:.*elements = \{ (.*) \};)?/gm)];
  const chains = [...script.matchAll(/^ {2}(chain \S+) \{\n((?: {4}.*\n)*)/gm)];
  return new Map([
    ...sets.map(([, key, elements]) => [key!, elements?.split(", ") ?? []] as const),
    ...chains.map(([, key, rules]) => [key!, rules!.match(/\S.*/g) ?? []] as const),
  ]);
}
