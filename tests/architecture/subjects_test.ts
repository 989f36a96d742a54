import assert from "node:assert/strict";
import { importedFiles, LAYERS, sourceFiles, sourceText } from "./source_files.ts";

/** The first folder of a feature's file, unless that is a layer which joins the subjects. */
function subjectOf(file: string): string | undefined {
  const [, , , folder, ...below] = file.split("/");
  return below.length === 0 || LAYERS.includes(folder!) ? undefined : folder;
}

/** The row of each subject in the table "Subjects" of a DESIGN.md, which begins at the bottom. */
function rowsOf(design: string): Map<string, number> {
  const table = design.split("\n## Subjects\n")[1]?.split("\n## ")[0] ?? "";
  const firstCells = [...table.matchAll(/^\| (`.*?) \|/gm)].map(([, cell]) => cell!);
  const entries = firstCells.flatMap((cell, row) =>
    [...cell.matchAll(/`(\w+)`/g)].map(([, name]) => [name!, row] as const)
  );
  const rows = new Map(entries);
  assert.equal(rows.size, entries.length, "a subject is listed twice");
  return rows;
}

/** The files at the top of a feature join its subjects, so they are above all of them. */
function pointsUpwards(rows: ReadonlyMap<string, number>, file: string, target: string): boolean {
  const [from, to] = [subjectOf(file), subjectOf(target)];
  if (from === undefined || from === to) return false;
  return to === undefined || rows.get(to)! >= rows.get(from)!;
}

/**
 * Returns a function that finds the files in `folder` which an import leads to: the imported file
 * itself, or those that it brings along, as the `model` of another feature can.
 */
function entriesInto(folder: string): (target: string) => Promise<string[]> {
  const known = new Map<string, string[]>();
  return async function entries(target) {
    if (target.startsWith(folder)) return [target];
    if (!known.has(target)) {
      // An empty answer ends a circle, which has a test of its own.
      known.set(target, []);
      const found: string[] = [];
      for (const next of await importedFiles(target)) found.push(...await entries(next));
      known.set(target, [...new Set(found)]);
    }
    return known.get(target)!;
  };
}

const FILES = (await sourceFiles(["src/features"])).filter((file) => !file.endsWith("_test.ts"));

for (const [feature, files] of Map.groupBy(FILES, (file) => file.split("/")[2]!)) {
  const subjects = new Set(files.flatMap((file) => subjectOf(file) ?? []));
  if (subjects.size === 0) continue;

  Deno.test(`a subject of ${feature} imports only the subjects below it`, async () => {
    const rows = rowsOf(sourceText(`src/features/${feature}/DESIGN.md`));
    assert.deepEqual([...rows.keys()].sort(), [...subjects].sort(), "the table in DESIGN.md");
    const wrong: string[] = [];
    const entries = entriesInto(`src/features/${feature}/`);
    for (const file of files.filter(subjectOf)) {
      for (const target of await importedFiles(file)) {
        for (const entry of await entries(target)) {
          if (!pointsUpwards(rows, file, entry)) continue;
          wrong.push(`${file}: imports ${entry}${entry === target ? "" : ` through ${target}`}`);
        }
      }
    }
    assert.deepEqual(wrong, []);
  });
}

Deno.test("an import of a higher row, of the same row or of the feature's top points upwards", () => {
  const rows = rowsOf("# Shop\n\n## Subjects\n\n| `disks` | a |\n| `moves`, `standby` | b |\n");
  const at = (path: string) => `src/features/shop/${path}/file.ts`;
  const upwards = (from: string, to: string) => pointsUpwards(rows, at(from), at(to));
  assert.ok(upwards("disks/core", "moves/core"));
  assert.ok(upwards("moves/core", "standby/model"));
  assert.ok(upwards("moves/core", "model"));
  assert.ok(!upwards("moves/core", "disks/core"));
  assert.ok(!upwards("moves/core", "moves/model"));
  assert.ok(!upwards("wiring", "moves/core"));
});
