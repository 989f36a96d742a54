import assert from "node:assert/strict";
import {
  planSeparations,
  separatedEarly,
  type SharedFile,
  type Sharing,
} from "./shared_files.core.ts";

const file = (name: string, bytes: number, modifiedAt = 0): SharedFile => ({
  id: name,
  paths: [name],
  bytes,
  modifiedAt,
  isOfDatabase: name.startsWith("db"),
});

/** For each copy, the names of its copied files, and after a dash those of the dropped ones. */
function plan(sharings: readonly Sharing[], roomBytes = 1_000): string[] {
  const names = (files: readonly SharedFile[]) => files.flatMap(({ paths }) => paths);
  return planSeparations(sharings, { roomBytes, quick: { bytes: 100, files: 3 } })
    .map(({ copied, dropped }) => [...names(copied), "-", ...names(dropped)].join(" "));
}

Deno.test("a last good copy gets all its files if they fit, and early if that takes long", () => {
  const files = [file("film", 400), ...["a", "b", "c", "d"].map((name) => file(name, 1))];
  const other = { files: [file("film", 400), file("e", 1), file("f", 200)], isLastGood: false };
  assert.deepEqual(plan([{ files, isLastGood: true }, other]), ["film a b c d -", "film e -"]);
  const isEarly = (some: readonly SharedFile[], roomBytes: number) =>
    separatedEarly([{ files: some, isLastGood: false }], {
      roomBytes,
      quick: { bytes: 100, files: 3 },
    }).length > 0;
  const choices = [files.slice(0, 1), files.slice(1), files.slice(2)];
  assert.deepEqual(choices.map((some) => isEarly(some, 1_000)), [true, true, false]);
  assert.equal(isEarly(files, 800), false);
});

Deno.test("all copies get their files if they fit, and a file of several copies counts once", () => {
  const files = [file("film", 400), ...["a", "b", "c", "d"].map((name) => file(name, 1))];
  const copy = { files, isLastGood: false };
  assert.deepEqual(plan([copy, copy, copy]), Array(3).fill("film a b c d -"));
});

Deno.test("otherwise the newest files that are quick to copy get copied, and the rest stays shared", () => {
  const files = [file("old", 50, 1), file("film", 500, 9), file("new", 60, 5), file("tiny", 1)];
  assert.deepEqual(plan([{ files, isLastGood: true }]), ["new tiny -"]);
  assert.deepEqual(plan([{ files, isLastGood: true }], 100), ["old -"]);
  const many = ["a", "b", "c", "d"].map((name) => file(name, 1));
  assert.deepEqual(plan([{ files: many, isLastGood: false }], 7), ["a b c -"]);
});

Deno.test("the database of a last good copy is copied at any size, and never in part", () => {
  const files = [file("db1", 200), file("db2", 200), file("notes", 10)];
  assert.deepEqual(plan([{ files, isLastGood: true }]), ["db1 db2 notes -"]);
  assert.deepEqual(plan([{ files, isLastGood: true }], 300), ["notes - db1 db2"]);
  assert.deepEqual(plan([{ files, isLastGood: false }], 700), ["notes - db1 db2"]);
});

Deno.test("other files leave the room to the databases of later last good copies", () => {
  const photos = { files: [file("photo", 90)], isLastGood: true };
  const database = { files: [file("db", 950)], isLastGood: true };
  assert.deepEqual(plan([photos, database]), ["-", "db -"]);
});
