import assert from "node:assert/strict";
import { longestFirst } from "./durations.ts";
import { attackFiles, testFilesBelow } from "./files.ts";
import { select } from "./selection.ts";

const names = (...words: string[]) => select(words).map(({ name }) => name);

Deno.test("all runs every test file once, and CI lacks only five jobs", () => {
  assert.equal(names("long").length, 5);
  assert.deepEqual([...names(), ...names("rest"), ...names("long")].sort(), names("all").sort());
  const files = select(["all"]).filter(({ env }) => !env).flatMap(({ files = [] }) => files);
  const all = ["cli", "client", "contrib", "scripts", "src", "tests", "ui"].flatMap(testFilesBelow);
  assert.deepEqual(files.sort(), all.sort());
});

Deno.test("no check of safety gets a second try", () => {
  const retried = select(["all"]).filter(({ mayRetry }) => mayRetry);
  const attacks = attackFiles();
  const safety = /^src|\/(sim|managers|volumes|security|installed|vm)\/|chaos|draining|upgrade/;
  for (const { name, files } of retried) {
    assert(files?.every((file) => !safety.test(file) && !attacks.includes(file)), name);
  }
});

Deno.test("an area, a test's name or its path selects tests, and a typo lists the areas", () => {
  assert(names("volumes").includes("volumes/leases"));
  assert(names("volumes").every((name) => name.startsWith("volumes/")));
  assert(names("networks").includes("networks/mesh on bookworm"));
  assert.deepEqual(names("volumes/leases", "tests/lab/volumes/leases_test.ts"), ["volumes/leases"]);
  assert.throws(() => select(["volume"]), /there is no area volume: name one of all, .*volumes/);
});

Deno.test("long jobs start first", () => {
  const jobs = ["short", "new", "long"].map((name) => ({ name, args: [] }));
  const order = longestFirst(jobs, { short: 1, long: 500 }).map(({ name }) => name);
  assert.deepEqual(order, ["long", "new", "short"]);
});
