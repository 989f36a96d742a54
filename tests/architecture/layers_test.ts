import assert from "node:assert/strict";
import {
  byLayer,
  fromRoot,
  importedFiles,
  importTarget,
  LAYERS,
  moduleImports,
  sourceFiles,
  sourceText,
} from "./source_files.ts";
import { FEATURES } from "@/src/wiring/features.ts";

interface Rule {
  readonly folder: string;
  readonly imports: readonly string[];
  readonly packages: readonly string[] | "any";
}

/** Reads the table of src/README.md, so that the page and the code cannot drift apart. */
async function rules(): Promise<Rule[]> {
  const page = await Deno.readTextFile(fromRoot("src/README.md"));
  const table = page.split("## Who may import whom")[1]!.split("\n## ")[0]!;
  const out: Rule[] = [];
  for (const line of table.split("\n")) {
    const cells = line.split("|").map((cell) => cell.trim());
    const folder = /^`(.+)`$/.exec(cells[1] ?? "")?.[1];
    if (!folder) continue;
    const packages = cells[3] ?? "";
    out.push({
      folder,
      imports: [...(cells[2] ?? "").matchAll(/`([^`]+)`/g)].map((match) => match[1]!),
      packages: packages === "any" ? "any" : packages === "none" ? [] : packages.split(/,\s*/),
    });
  }
  return out.sort((a, b) => b.folder.length - a.folder.length);
}

/** For each feature that builds on others, the names of those features. */
const BUILDS_ON = new Map(
  [...sourceText("src/README.md").matchAll(/^`(\w+)` builds on ((?:`\w+`(?:, | and )?)+)/gm)]
    .map(([, upper, lower]) => [upper!, lower!.split("`").filter((_, i) => i % 2 === 1)]),
);

const inside = (path: string, folder: string) => path === folder || path.startsWith(`${folder}/`);
const featureOf = (path: string) => path.split("/")[2] ?? "";

/** A feature imports the feature below it as if that were its own, and is never imported by it. */
function mayImport({ folder, imports }: Rule, file: string, target: string): boolean {
  const [from, to] = [featureOf(file), featureOf(target)];
  const joinsFeatures = inside(file, "src/features") && inside(target, "src/features");
  if (joinsFeatures && BUILDS_ON.get(to)?.includes(from)) return false;
  const name = joinsFeatures && BUILDS_ON.get(from)?.includes(to) ? to : from;
  return [folder, ...imports].some((allowed) =>
    inside(byLayer(target), byLayer(allowed).replace("NAME", name).replace("*", to))
  );
}

Deno.test("backups imports volumes layer by layer, and volumes never imports backups", async () => {
  const rule = (await rules()).find(({ folder }) => folder === "src/features/NAME/core")!;
  const may = (from: string, to: string) =>
    mayImport(rule, `src/features/${from}/file.ts`, `src/features/${to}/file.ts`);
  assert.ok(may("backups/save/core", "volumes/inventory/core"));
  assert.ok(!may("backups/save/core", "volumes/disks/adapters"));
  assert.ok(!may("backups/save/core", "stacks/plan/core"));
  assert.ok(!may("volumes/inventory/core", "backups/save/model"));
});

Deno.test("a file's layer is its folder, or else the end of its name", () => {
  const plan = "src/features/volumes/core/plan.ts";
  assert.equal(byLayer("src/features/volumes/moves/core/plan.ts"), plan);
  assert.equal(byLayer("src/features/volumes/moves/plan.core.ts"), plan);
  assert.equal(
    byLayer("src/features/volumes/core/plan.adapters.ts"),
    "src/features/volumes/core/plan.adapters.ts",
  );
});

/** Without a layer, as after a slip in `plan.core.ts`, a file would have the rights of wiring. */
Deno.test("every file of a feature has a layer, except its declaration", async () => {
  const files = (await sourceFiles(["src/features"])).filter((file) => !file.endsWith("_test.ts"));
  const wrong = files.filter((file) => {
    const layer = byLayer(file).split("/")[3];
    return layer !== undefined && layer !== "feature.ts" && !LAYERS.includes(layer);
  });
  assert.deepEqual(wrong, []);
});

Deno.test("every import follows the table of src/README.md", async () => {
  const table = await rules();
  const wrong: string[] = [];
  const unused = new Set(table.map(({ folder }) => folder));
  let checked = 0;
  for (const file of await sourceFiles(["src", "cli", "main.ts", "ui", "scripts"])) {
    if (file.endsWith("_test.ts")) continue;
    const own = (folder: string) => folder.replace("NAME", featureOf(file));
    const rule = table.find(({ folder }) => inside(byLayer(file), own(folder)));
    if (!rule) {
      wrong.push(`${file}: its folder is not in the table`);
      continue;
    }
    unused.delete(rule.folder);
    for (const specifier of await moduleImports(file)) {
      checked++;
      const target = importTarget(file, specifier);
      if (target !== undefined) {
        if (!mayImport(rule, file, target)) wrong.push(`${file}: imports ${target}`);
        if (inside(target, "src") && /_test\.ts$|\.([cm]?jsx?|[cm]ts)$/.test(target)) {
          wrong.push(`${file}: imports ${target}, whose own imports are not checked`);
        }
      } else if (rule.packages !== "any") {
        const name = specifier.replace(/^npm:/, "").replace(/^(@[^/]+\/[^/]+|[^/]+).*$/, "$1");
        if (!rule.packages.includes(name)) wrong.push(`${file}: imports package ${specifier}`);
      }
    }
  }
  assert.ok(checked > 50, `only ${checked} imports were seen`);
  assert.deepEqual(wrong, []);
  assert.deepEqual([...unused], [], "rows without a file");
});

/** The features in each row of "The order of features" in src/README.md, from the bottom. */
function featureRows(): string[][] {
  const section = sourceText("src/README.md").split("### The order of features")[1]!;
  const lines = section.split("\n#")[0]!.split("\n").filter((line) => line.startsWith("| `"));
  return lines.map((line) => [...line.matchAll(/`(\w+)`/g)].map(([, name]) => name!));
}

function followsOrder(rows: readonly string[][], from: string, to: string): boolean {
  const rowOf = (name: string) => rows.findIndex((row) => row.includes(name));
  return from === to || rowOf(to) < rowOf(from);
}

Deno.test("an import of a higher row or of the same row breaks the order", () => {
  const rows = [["disks", "keys"], ["apps"]];
  assert.ok(followsOrder(rows, "apps", "disks"));
  assert.ok(followsOrder(rows, "disks", "disks"));
  assert.ok(!followsOrder(rows, "disks", "apps"));
  assert.ok(!followsOrder(rows, "disks", "keys"));
});

Deno.test("a feature imports only the features below it", async () => {
  const rows = featureRows();
  const names = FEATURES.map(({ name }) => name);
  const listed = rows.flat().filter((name) => names.includes(name));
  assert.deepEqual(listed.sort(), names.toSorted(), "the table of src/README.md");
  const isOfFeature = (path: string) =>
    inside(path, "src/features") && names.includes(featureOf(path));
  const wrong: string[] = [];
  for (const file of (await sourceFiles(["src/features"])).filter(isOfFeature)) {
    if (file.endsWith("_test.ts")) continue;
    for (const target of (await importedFiles(file)).filter(isOfFeature)) {
      if (followsOrder(rows, featureOf(file), featureOf(target))) continue;
      wrong.push(`${file}: imports ${target}`);
    }
  }
  assert.deepEqual(wrong, []);
});

/** Types cannot show this: `declare module` makes a feature's names known everywhere. */
Deno.test("only a feature reads its tables and calls its methods", async () => {
  const wrong: string[] = [];
  for (const file of await sourceFiles(["src"])) {
    if (file.endsWith("_test.ts")) continue;
    const text = sourceText(file);
    const uses =
      /\b(?:(?:view|tx|store)\.\w+\(|lookUp\(\w+, |table [=!]== |(?:call|perform)\()\s*"([\w.-]+)"/g;
    for (const [, used = ""] of text.matchAll(uses)) {
      const owner = FEATURES.find(({ tables, methods = {} }) => used in tables || used in methods);
      // The rules on data are the kernel's.
      if (!owner || used === "volume" || inside(file, `src/features/${owner.name}`)) continue;
      wrong.push(`${file}: uses "${used}" of ${owner.name}`);
    }
  }
  assert.deepEqual(wrong, []);
});
