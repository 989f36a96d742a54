import assert from "node:assert/strict";
import { fromRoot, importedFiles, sourceFiles } from "./source_files.ts";

const EXPORT =
  /^export (type |interface |(?:declare |abstract |async )*(?:function\*?|const|let|class|enum) )(\w+)/gm;

const wordsOf = (text: string) => text.match(/[\w$]+/g) ?? [];

/**
 * Finds exports that no other file uses. A type is exempt if its own file uses it, because it may
 * be part of an exported function's signature.
 */
async function unusedExports(files: readonly string[]): Promise<string[]> {
  const texts = new Map<string, string>();
  const users = new Map<string, Set<string>>();
  for (const file of files) {
    const text = (await Deno.readTextFile(fromRoot(file))).replace(/\/\*[\s\S]*?\*\//g, "");
    texts.set(file, text);
    const words = wordsOf(text);
    for (const target of await importedFiles(file)) {
      const used = users.get(target) ?? new Set();
      for (const word of words) used.add(word);
      users.set(target, used);
    }
  }
  const unused: string[] = [];
  for (const [file, text] of texts) {
    if (file.endsWith("_test.ts")) continue;
    const words = wordsOf(text);
    for (const [, kind = "", name = ""] of text.matchAll(EXPORT)) {
      if (users.get(file)?.has(name)) continue;
      const isType = kind === "type " || kind === "interface ";
      // Skip a type whose name occurs more than once in its own file. Either the file uses the
      // type, or the file defines a schema with the same name.
      if (isType && words.filter((word) => word === name).length > 1) continue;
      unused.push(`${file}: ${name}`);
    }
  }
  return unused;
}

Deno.test("every export is used by another file", async () => {
  const files = await sourceFiles(["src", "cli", "ui", "scripts", "tests", "client", "main.ts"]);
  assert.ok(files.length > 500);
  const unused = await unusedExports(files);
  // The client is a published package, so other projects use its exports.
  assert.deepEqual(unused.filter((name) => !name.startsWith("client/")), []);
});
