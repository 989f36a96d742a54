/**
 * fleet works with one version at a time. Only the upgrade and the three converters of stored data
 * know that there were others; see "Changing a format" in `src/FORMATS.md`.
 */
import assert from "node:assert/strict";
import { RELEASES } from "../lab/support/released.ts";
import { sourceFiles, sourceText } from "./source_files.ts";

const UPGRADE = /^(src\/(model|adapters)|cli)\/upgrade\//;
/** The converters of the store, of a node's files and of a backup's record. */
const CONVERTER = /\/(migration|old_files|old_records)/;

const MINORS = [...new Set(Object.values(RELEASES))].map((version) => version.replace(/\.0$/, ""));
const anyOf = (texts: readonly string[]): string => `(${texts.map(RegExp.escape).join("|")})`;

const FORBIDDEN: readonly RegExp[] = [
  // `0.3.0`, but no part of an address such as 10.0.3.0.
  new RegExp(`(?<![\\d.])${anyOf(MINORS)}\\.0(?!\\.?\\d)`),
  new RegExp(`\\b(fleet|release|version) ${anyOf(MINORS)}\\b`, "i"),
  new RegExp(anyOf(Object.keys(RELEASES))),
  /\b[lL]evel \d/,
  /(?<!LOG)_LEVEL\b/,
];

const namesRelease = (line: string): boolean => FORBIDDEN.some((pattern) => pattern.test(line));

Deno.test("outside the upgrade and the converters, no source file names a release or a level", async () => {
  const files = (await sourceFiles(["main.ts", "src", "cli", "ui", "client"]))
    .filter((file) => !/_test\.tsx?$/.test(file) && !UPGRADE.test(file) && !CONVERTER.test(file));
  const found = files.flatMap((file) =>
    sourceText(file).split("\n")
      .flatMap((line, i) => namesRelease(line) ? [`${file}:${i + 1}: ${line.trim()}`] : [])
  );
  assert.deepEqual(found, [], "describe the data, not its release, or convert it");
});

/** The files of features that may import the upgrade's code. `model/upgrade/DESIGN.md` says why. */
const AT_THE_GATE = [
  "accounts/accounts.node.ts",
  "domains/core/web_assignments.ts",
  "stacks/deploy/handlers/import_swarm.ts",
  "stacks/plan/handlers/read_request.ts",
  "stacks/status/core/copy_outlook.ts",
  "stacks/status/core/outlooks.ts",
].map((file) => `src/features/${file}`);

Deno.test("no feature asks for a version", async () => {
  const asking = (await sourceFiles(["src/features"]))
    .filter((file) => !file.endsWith("_test.ts") && !CONVERTER.test(file))
    .filter((file) => sourceText(file).includes("/model/upgrade/"));
  assert.deepEqual(
    asking.filter((file) => !AT_THE_GATE.includes(file)),
    [],
    "let the call fail, or ask whether the node takes work (model/nodes/working_nodes.ts)",
  );
});

Deno.test("releases and levels are told from addresses and other numbers", () => {
  const named = ["Since 0.5.0.", "a node of fleet 0.1", "commit ee5c4e6", "Level 6", "DATA_LEVEL"];
  const others = ["10.0.3.0/24", "0.1.0.0", "LOW_DISK = 0.1", "FLEET_LOG_LEVEL", "64 levels"];
  assert.deepEqual([...named, ...others].filter(namesRelease), named);
});
