import { assert } from "@/src/base/assert.ts";
import { COMMANDS } from "../commands.ts";

/**
 * Compares `text` with the golden file `cli/FOLDER/testdata/NAME`. With REWRITE=1, overwrites the
 * file instead; review the diff before committing it.
 */
export function assertGolden(name: string, text: string, folder = "."): void {
  const path = new URL(`../${folder}/testdata/${name}`, import.meta.url);
  if (Deno.env.get("REWRITE") === "1") return Deno.writeTextFileSync(path, text);
  const lines = Deno.readTextFileSync(path).split("\n");
  for (const [index, line] of text.split("\n").entries()) {
    const expected = lines[index];
    assert(
      line === expected,
      `${folder}/testdata/${name}:${index + 1}: expected ${expected}, got ${line}`,
    );
  }
  assert(text.split("\n").length === lines.length, `${folder}/testdata/${name} is longer`);
}

/** The nouns that keep their `help.txt` and `output.txt` in their own folder. */
export const OWN_GOLDEN: readonly string[] = Object.keys(COMMANDS).filter((noun) => {
  try {
    return Deno.statSync(new URL(`../${noun}/testdata/help.txt`, import.meta.url)).isFile;
  } catch {
    return false;
  }
});
