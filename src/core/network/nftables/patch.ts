import { TABLE } from "./ruleset.ts";

/**
 * Returns a script for `nft -f` that changes the ruleset from `before` to `after` in one
 * transaction, rewriting only the chains that differ. Both arguments must be scripts from
 * `nftRuleset`. Returns all of `after` if either script has no rules, and an empty string if
 * nothing differs.
 */
export function nftPatch(before: string, after: string): string {
  if (before === after) return "";
  const had = chainsOf(before);
  const wanted = chainsOf(after);
  if (had.size === 0 || wanted.size === 0) return after;
  const changed = [...wanted].filter(([name, text]) => had.get(name) !== text);
  const gone = [...had.keys()].filter((name) => !wanted.has(name));
  return [
    ...changed.filter(([name]) => had.has(name)).map(([name]) => `flush chain ip ${TABLE} ${name}`),
    `table ip ${TABLE} {`,
    ...changed.map(([, text]) => text),
    "}",
    // These chains can be deleted now: the rules that jumped to them were flushed above.
    ...gone.map((name) => `delete chain ip ${TABLE} ${name}`),
  ].join("\n") + "\n";
}

/** Maps the name of each chain in a script to the chain's full text. */
function chainsOf(script: string): Map<string, string> {
  const chains = new Map<string, string>();
  for (const match of script.matchAll(/^ {2}chain (\S+) \{\n[^]*?^ {2}\}$/gm)) {
    chains.set(match[1]!, match[0]);
  }
  return chains;
}
