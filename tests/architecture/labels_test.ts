/** Labels that people set have two spellings, so no code may read one of them directly. */
import assert from "node:assert/strict";
import { KNOWN_LABELS, knownLabel } from "@/src/model/labels/label_table.ts";
import { fromRoot, sourceFiles } from "./source_files.ts";

const LITERAL = String.raw`"((?:io\.)?fleet\.[a-z.-]+)"`;
const isSettable = (name: string) => knownLabel(name) && !knownLabel(name)!.isWritten;

const FILES = (await sourceFiles(["src", "cli", "ui"]))
  .filter((file) => !/_test\.ts$|\/testing\/|label_table\.ts$/.test(file));
const TEXTS = await Promise.all(FILES.map((file) => Deno.readTextFile(fromRoot(file))));

/** Each constant or field whose value is a label, with that label. */
const DECLARED = TEXTS.flatMap((text) => [
  ...text.matchAll(new RegExp(String.raw`(\w+) = ${LITERAL}`, "g")),
  ...text.matchAll(/(\w+): "(io\.fleet\.[a-z.-]+)"/g),
]).map(([, constant, label]) => ({ constant: constant!, label: label! }));

/** The places in `text` that look up or compare a label under one spelling. */
function directReads(text: string): string[] {
  const constants = DECLARED.filter(({ label }) => isSettable(label))
    .map(({ constant }) => constant).filter((name) => /^[A-Z_]+$/.test(name));
  const name = String.raw`\b(?:${constants.join("|")}|BACKUP_LABELS)\b`;
  const byConstant = new RegExp(
    String.raw`[\w.)]\[(?:\`\$\{)?${name}|${name} (?:in|[!=]==) |[!=]== ${name}|` +
      String.raw`(?:startsWith|hasOwn|has|get)\((?:[\w.?]+, )?${name}|\{ \[${name}\]: \w+.*\} =`,
    "g",
  );
  const byText = new RegExp(
    String.raw`[lL]abels(?:\?\.)?\[${LITERAL}|${LITERAL} in |[!=]== ${LITERAL}`,
    "g",
  );
  const byVariable = /(?:SCHEDULE|SCALING)_LABELS/.test(text) ? /\w\[label\]/g : /$^/g;
  return [byConstant, byText, byVariable].flatMap((pattern) => text.match(pattern) ?? []);
}

Deno.test("no code reads a label that people set under one spelling only", () => {
  const found = FILES.flatMap((file, i) => directReads(TEXTS[i]!).map((at) => `${file}: ${at}`));
  assert.deepEqual(found, [], "use ownLabel and withOwnLabel of src/model/labels/own_labels.ts");
  for (
    const code of [
      "spec.Labels?.[DOMAIN_LABEL]",
      "all[BACKUP_LABELS.stop]",
      "Labels[`${SOURCE_LABEL}.80`]",
      'labels["io.fleet.volumes"]',
      "DRAIN_LABEL in labels",
      "key === SSH_LABEL",
    ]
  ) assert.equal(directReads(code).length, 1, code);
});

Deno.test("the table has every label of the code, and no other", () => {
  const named = KNOWN_LABELS.map(({ name }) => name.replace(/\.[A-Z]+$/, ""));
  const declared = DECLARED.map(({ label }) => label.replace(/\.$/, ""));
  assert.deepEqual([...new Set(named)].sort(), [...new Set(declared)].sort());
});

Deno.test("the reference puts each label on the objects of the table", async () => {
  for (const { name, on, isWritten } of KNOWN_LABELS.filter(({ on }) => on.length > 0)) {
    const page = isWritten ? "src/FORMATS.md" : "docs/reference/labels.md";
    const rows = (await Deno.readTextFile(fromRoot(page))).split("\n").map((line) =>
      line.split(" | ")
    )
      .filter(([first, second]) => second && first!.includes(`\`${name}\``));
    assert.deepEqual(rows.map(([, second]) => second), [on.join(", ")], name);
  }
});
