import assert from "node:assert/strict";
import { fromRoot } from "./run.ts";
import { softwareBillOfMaterials } from "./sbom.ts";

Deno.test("a release's contents include the libraries of its libraries, and no tools for tests", async () => {
  const lock = JSON.parse(await Deno.readTextFile(fromRoot("deno.lock")));
  const { components } = softwareBillOfMaterials("1.0.0", lock, "2.9.6") as {
    components: { name: string; version: string }[];
  };
  const names = components.map(({ name }) => name);
  for (const name of ["deno", "hono", "preact", "@noble/ciphers", "bintrees"]) {
    assert(names.includes(name), name);
  }
  // `ssh2` is a dependency of dockerode, and `acorn` is a dependency of terser.
  for (const name of ["dockerode", "ssh2", "terser", "acorn", "playwright-core", "fast-check"]) {
    assert(!names.includes(name), name);
  }
  assert.equal(components.filter(({ name }) => name === "commander").length, 1);
  assert.equal(components.filter(({ name }) => name === "@noble/hashes").length, 2);
});
