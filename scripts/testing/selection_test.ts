import assert from "node:assert/strict";
import { longestFirst } from "./durations.ts";
import { attackFiles, testFilesBelow } from "./files.ts";
import { isReal, restAreas, select } from "./selection.ts";

const names = (...words: string[]) => select(words).map(({ name }) => name);
const realAreas = () => select(["all"]).filter(isReal).map(({ area }) => area);
const filesOf = (...words: string[]) =>
  select(words).filter(({ env }) => !env?.FLEET_LAB_ENGINE).flatMap(({ files = [] }) => files);

Deno.test("CI and the release tier together run every test file once", () => {
  assert.deepEqual([...names(), ...names("rest"), ...names("release")].sort(), names("all").sort());
  const all = ["cli", "client", "contrib", "scripts", "src", "tests", "ui"].flatMap(testFilesBelow);
  assert.deepEqual(filesOf("all").sort(), all.sort());
});

Deno.test("the areas of rest together run each of its tests once", () => {
  const tests = (...words: string[]) => names(...words).flatMap((name) => name.split(", "));
  const split = restAreas().flatMap((area) => tests("rest", area));
  assert.deepEqual(split.sort(), tests("rest").sort());
  assert.throws(() => select(["rest", "limits"]), /rest has none of the jobs of limits/);
});

Deno.test("the areas of safety, the clients, the docs, a journey, an upgrade and IPVS stay in CI", () => {
  const kept = new RegExp(
    "/(sim|managers|security|images)/|/guides/(?!lab_test)|" +
      "/stacks/(?!compose_judge_seeds_test)|/volumes/(?!contract_(interrupted|services)_test)|" +
      "/(.*chaos|draining|mesh|domains|clients|passthrough|journey|upgrade|mesh_kernel)_test",
  );
  const attacks = attackFiles();
  const misplaced = filesOf("release").filter((file) => kept.test(file) || attacks.includes(file));
  assert.deepEqual(misplaced, []);
});

Deno.test("an area, a test's name or its path selects tests, and a typo lists the areas", () => {
  assert(names("volumes").includes("volumes/leases"));
  assert(names("volumes").every((name) => name.startsWith("volumes/")));
  assert(names("networks").includes("networks/mesh on bookworm"));
  assert.deepEqual(names("volumes/leases", "tests/lab/volumes/leases_test.ts"), ["volumes/leases"]);
  assert.throws(() => select(["volume"]), /there is no area volume: name one of all, .*volumes/);
});

Deno.test("an area beside release chooses among the jobs of that tier", () => {
  assert.deepEqual(names("release", "vm"), [
    "vm/engines",
    "vm/seal",
    "vm/selinux",
    "vm/service",
    "vm/stock",
  ]);
  assert.deepEqual(names("long"), names("release"));
  assert.throws(() => select(["release", "vm", "managers"]), /CI has all jobs of managers/);
  assert.deepEqual(names("long", "managers"), [...names("long"), ...names("managers")]);
});

Deno.test("each job of the release tier belongs to an area", () => {
  const areas = ["simulations", "limits", "damage", ...new Set(realAreas())];
  const reached = areas.flatMap((area) => names(area));
  assert.deepEqual(names("release").filter((name) => !reached.includes(name)), []);
});

Deno.test("selected tests that can share a lab are one job, in the order that they need", () => {
  assert.deepEqual(names("services/everyday", "managers/notifications"), [
    "managers/notifications, services/everyday",
  ]);
  assert.deepEqual(names("services/everyday"), ["services/everyday"]);
});

Deno.test("the tests of the volumes' adapters run with their area, and not with ok", () => {
  const files = filesOf("volumes/adapters");
  assert(files.some((file) => file.endsWith("/keep_rules_test.ts")));
  assert(names("rest", "volumes").includes("volumes/adapters"));
  assert.deepEqual(filesOf().filter((file) => files.includes(file)), []);
});

Deno.test("long jobs start first", () => {
  const jobs = ["short", "new", "long"].map((name) => ({ name, args: [] }));
  const order = longestFirst(jobs, { short: 1, long: 500 }).map(({ name }) => name);
  assert.deepEqual(order, ["long", "new", "short"]);
});
