import { assert } from "../../src/base/assert.ts";

/**
 * Compares `text` with the CLI's golden file `testdata/NAME`. With REWRITE=1, overwrites the file
 * instead; review the diff before committing it.
 */
export function assertGolden(name: string, text: string): void {
  const path = new URL(`../testdata/${name}`, import.meta.url);
  if (Deno.env.get("REWRITE") === "1") return Deno.writeTextFileSync(path, text);
  const lines = Deno.readTextFileSync(path).split("\n");
  for (const [index, line] of text.split("\n").entries()) {
    const expected = lines[index];
    assert(line === expected, `testdata/${name}:${index + 1}: expected ${expected}, got ${line}`);
  }
  assert(text.split("\n").length === lines.length, `testdata/${name} is longer`);
}
