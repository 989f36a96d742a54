import assert from "node:assert/strict";
import { labelsOf, linesOfLabels, mergedLabels } from "./label_lines.ts";

Deno.test("labels are edited as lines, and read back unchanged", () => {
  const labels = { zone: "a", ssd: "", note: "x=y z" };
  assert.equal(linesOfLabels(labels), "note=x=y z\nssd\nzone=a");
  assert.deepEqual(labelsOf(` ${linesOfLabels(labels)}\n\n`), labels);
  assert.deepEqual(labelsOf(""), {});
  assert.throws(() => labelsOf("a=1\n=2"), /"=2" is not a label/);
});

Deno.test("an edit of labels keeps what others have changed meanwhile", () => {
  const opened = { zone: "a", old: "1" };
  const newest = { zone: "a", old: "1", disk: "ssd" };
  assert.deepEqual(mergedLabels(newest, opened, { zone: "b" }), { zone: "b", disk: "ssd" });
  assert.deepEqual(mergedLabels({ zone: "c", old: "1" }, opened, opened), { zone: "c", old: "1" });
});

Deno.test("a label that ends with a space keeps it when another one is changed", () => {
  const labels = { note: "a ", zone: "a" };
  const typed = labelsOf(linesOfLabels(labels).replace("zone=a", "zone=b"));
  assert.deepEqual(mergedLabels(labels, labels, typed), { note: "a ", zone: "b" });
});
