import assert from "node:assert/strict";
import { importTarget, moduleImports, sourceFiles, sourceText } from "./source_files.ts";

const FILES = await sourceFiles(["src", "cli", "ui", "scripts", "tests", "client"]);

/** The feature that a file belongs to, or else its top folder. */
const homeOf = (file: string) => /^(?:src\/features\/\w+|\w+)\//.exec(file)?.[0];

Deno.test("an import begins with @/ if it leaves its feature or top folder, and only then", async () => {
  const wrong: string[] = [];
  for (const file of FILES) {
    for (const specifier of await moduleImports(file)) {
      const target = importTarget(file, specifier);
      if (target === undefined) continue;
      const leaves = homeOf(target) !== homeOf(file);
      if (leaves !== specifier.startsWith("@/")) wrong.push(`${file}: ${specifier}`);
    }
  }
  assert.deepEqual(wrong, []);
});

/** The tests of layers and subjects would take any other such name for a package. */
Deno.test("the import map names the checkout only as @/", () => {
  const imports: Record<string, string> = JSON.parse(sourceText("deno.json")).imports;
  const local = Object.entries(imports).filter(([, target]) => !/^(npm|jsr):/.test(target));
  assert.deepEqual(local, [["@/", "./"]]);
});

Deno.test("a file imports its names from a module in one statement", () => {
  const wrong = FILES.flatMap((file) => {
    const statements = sourceText(file).matchAll(/^import [^";]* from "(.+)";$/gm);
    const modules = [...statements].map(([, specifier]) => specifier);
    return modules.filter((one, at) => modules.indexOf(one) < at).map((one) => `${file}: ${one}`);
  });
  assert.deepEqual(wrong, []);
});

/** `scripts/chunks.ts` gives an importer a copy of each export. */
Deno.test("no export of the program can be assigned again", async () => {
  const files = await sourceFiles(["src", "cli"]);
  assert.deepEqual(files.filter((file) => /^export (let|var) /m.test(sourceText(file))), []);
});
