import assert from "node:assert/strict";
import { byLayer, codeOnly, sourceFiles, sourceText } from "./source_files.ts";

const EFFECTS: readonly [RegExp, string][] = [
  [/\bDeno\./, "Deno"],
  [/\bprocess\.(env|argv|cwd|exit|pid|platform|hrtime|stdout|stderr)\b/, "the process"],
  [/\bsetTimeout\b|\bsetInterval\b|\bsetImmediate\b|\bqueueMicrotask\b/, "a timer"],
  [/\bDate\.now\b|\bnew Date\(\s*\)|\bperformance\b|\bTemporal\.Now\b/, "the clock"],
  [/\bMath\.random\b|\bcrypto\b/, "randomness"],
  [/\bconsole\b/, "the console"],
  [/\bfetch\(/, "the network"],
];
const SYNCHRONOUS = [
  "raft",
  "store",
  "scheduler",
  "allocator",
  "orchestrator",
  "dispatcher",
  "network",
];
/**
 * Files that may contain asynchronous code. The codec needs this exception because it pauses
 * between the chunks of a large snapshot, so that heartbeats can still be sent. The filter of sites
 * waits for HAProxy's verdicts.
 */
const MAY_BE_ASYNC = new Set([
  "src/core/store/codec.ts",
  "src/features/domains/core/site_filter.ts",
]);
/** Maximum number of lines per file. A longer file should be split by subject. */
const MAX_LINES = 600;

async function matching(
  files: readonly string[],
  patterns: readonly [RegExp, string][],
): Promise<string[]> {
  const found: string[] = [];
  for (const file of files) {
    const lines = codeOnly(sourceText(file)).split("\n");
    lines.forEach((line, i) => {
      for (const [pattern, what] of patterns) {
        if (pattern.test(line)) found.push(`${file}:${i + 1}: uses ${what}`);
      }
    });
  }
  return found;
}

const production = (files: readonly string[]) => files.filter((file) => !file.endsWith("_test.ts"));

/** The files in these layers of the kernel, and in these folders of each feature. */
const filesOf = async (layers: string, folders: string) =>
  production(await sourceFiles(["src"])).filter((file) =>
    new RegExp(`^src/(${layers}|features/\\w+/(${folders}))/`).test(byLayer(file))
  );

Deno.test("the core has no effects", async () => {
  const files = await filesOf("core|model", "core|model|calls");
  assert.ok(files.length > 20);
  assert.deepEqual(await matching(files, EFFECTS), []);
});

Deno.test("the deciding cores are synchronous", async () => {
  const files = (await filesOf(`core/(${SYNCHRONOUS.join("|")})`, "core"))
    .filter((file) => !MAY_BE_ASYNC.has(file));
  assert.deepEqual(await matching(files, [[/\basync\b|\bawait\b|\bPromise\b/, "a promise"]]), []);
});

Deno.test("roles take time and randomness as arguments", async () => {
  const files = await filesOf("roles", "leader|node");
  const clock = EFFECTS.filter(([, what]) =>
    ["Deno", "the process", "the clock", "randomness", "the console"].includes(what)
  );
  assert.deepEqual(await matching(files, clock), []);
});

Deno.test("file names are snake_case and name a subject, and no file is too long", async () => {
  const wrong: string[] = [];
  for (const file of await sourceFiles(["src", "cli", "scripts", "tests"])) {
    const name = file.split("/").at(-1)!;
    if (/^(utils?|helpers?|common|misc)\.ts$/.test(name)) {
      wrong.push(`${file}: name it by its subject`);
    }
    if (!/^[a-z0-9_.]+\.ts$/.test(name)) wrong.push(`${file}: file names are snake_case`);
    const lines = sourceText(file).split("\n").length;
    if (lines > MAX_LINES) wrong.push(`${file}: ${lines} lines; split it by subject`);
  }
  assert.deepEqual(wrong, []);
});

Deno.test("no test is focused, or skipped without a condition", async () => {
  const files = (await sourceFiles(["src", "cli", "tests"])).filter((f) => f.endsWith("_test.ts"));
  assert.deepEqual(
    await matching(files.filter((f) => !f.startsWith("tests/architecture")), [
      [/\bDeno\.test\.only\b|\bonly:\s*true/, "a focused test"],
      [/\bDeno\.test\.ignore\b|\bignore:\s*true/, "an unexplained skip"],
    ]),
    [],
  );
});
