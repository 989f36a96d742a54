import assert from "node:assert/strict";
import { importedFiles, sourceFiles, sourceText } from "./source_files.ts";
import { isLeftOut } from "../support/left_out.ts";

const EXPORT =
  /^export (type |interface |(?:declare |abstract |async )*(?:function\*?|const|let|class|enum) )(\w+)/gm;

const wordsOf = (text: string) => text.match(/[\w$]+/g) ?? [];

/** Tests, and the files that exist only for tests. */
const isTestCode = (file: string): boolean =>
  /_test\.tsx?$|^tests\/|^cli\/testing\/|\/test_\w+\.ts$/.test(file);

/** Stand-ins for tests and simulators that live beside the code that they stand in for. */
const STAND_INS = [
  "src/base/random.ts: SeededRandom",
  "src/core/raft/conf_change.ts: bootstrap",
  "src/core/raft/memory_storage.ts: MemoryStorage",
  "src/roles/agent/lease_ports.ts: MemoryLeaseStorage",
  "src/roles/agent/task_store.ts: MemoryTaskStore",
];

/** Exports whose only user is the feature repos. They are excused only while it is deleted. */
const FOR_REPOS = [
  "src/adapters/reader/protocol.ts: MAX_ANSWER_CHARS",
  "src/adapters/reader/protocol.ts: tooLarge",
  "src/core/stack/yaml/without_values.ts: withoutValues",
  "src/model/stacks/repo_names.ts: REPO_SECRETS",
];

/**
 * Finds exports that no other file uses. A type is exempt if its own file uses it, because it may
 * be part of an exported function's signature. A test counts as a user of the product's code only
 * if the exporting file uses the name too, as with a limit that is exported for its test.
 */
async function unusedExports(files: readonly string[]): Promise<string[]> {
  const texts = new Map<string, string>();
  const usedByProduct = new Map<string, Set<string>>();
  const usedByTests = new Map<string, Set<string>>();
  for (const file of files) {
    const text = sourceText(file).replace(/\/\*[\s\S]*?\*\//g, "");
    texts.set(file, text);
    const words = wordsOf(text);
    const users = isTestCode(file) ? usedByTests : usedByProduct;
    for (const target of await importedFiles(file)) {
      const used = users.get(target) ?? new Set();
      for (const word of words) used.add(word);
      users.set(target, used);
    }
  }
  const unused: string[] = [];
  for (const [file, text] of texts) {
    // A `.d.ts` file describes a package, whose users import the package.
    if (file.endsWith("_test.ts") || file.endsWith(".d.ts")) continue;
    const words = wordsOf(text);
    for (const [, kind = "", name = ""] of text.matchAll(EXPORT)) {
      if (usedByProduct.get(file)?.has(name)) continue;
      const isType = kind === "type " || kind === "interface ";
      // For a type, the second occurrence can also be a schema with the same name.
      const usedInOwnFile = words.filter((word) => word === name).length > 1;
      if (isType && usedInOwnFile) continue;
      const isForTests = isTestCode(file) || STAND_INS.includes(`${file}: ${name}`);
      if (usedByTests.get(file)?.has(name) && (usedInOwnFile || isForTests)) continue;
      if (isLeftOut("repos") && FOR_REPOS.includes(`${file}: ${name}`)) continue;
      unused.push(`${file}: ${name}`);
    }
  }
  return unused;
}

Deno.test("every export is used by another file, and not by tests alone", async () => {
  const files = await sourceFiles(["src", "cli", "ui", "scripts", "tests", "client", "main.ts"]);
  assert.ok(files.length > 500);
  const unused = await unusedExports(files);
  // The client is a published package, so other projects use its exports.
  assert.deepEqual(unused.filter((name) => !name.startsWith("client/")), []);
});
