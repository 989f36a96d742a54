import assert from "node:assert/strict";
import { checkIntegrity, RUNTIME_VERSION } from "./runtimes.ts";
import { fromRoot } from "./run.ts";

Deno.test("a package with a hash other than the pinned one is refused", () => {
  const bytes = new TextEncoder().encode("abc");
  const hash =
    "sha512-3a81oZNherrMQXNJriBBMRLm+k6JqX6iCp7u5ktV05ohkpkqJ0/BqDa6PCOj/uu9RU1EI2Q86A4qmslPpUyknw==";
  checkIntegrity("deno", bytes, hash);
  assert.throws(
    () => checkIntegrity("deno", bytes.subarray(1), hash),
    /deno is not the pinned package: its hash is sha512-/,
  );
});

Deno.test("the pinned runtime is the Deno version of builds and tests", async () => {
  assert.equal(RUNTIME_VERSION, Deno.version.deno);
  assert.match(
    await Deno.readTextFile(fromRoot(".ci/run")),
    new RegExp(`deno@${RUNTIME_VERSION} `),
  );
});

Deno.test("package.json has the version of deno.json, this Deno, and no install script", async () => {
  const read = async (name: string) => JSON.parse(await Deno.readTextFile(fromRoot(name)));
  const { version, scripts, optionalDependencies, dependencies } = await read("package.json");
  assert.equal(version, (await read("deno.json")).version);
  assert.equal(scripts, undefined);
  // Deno must be an optional dependency. As a regular one, it would shadow the `deno` command in
  // the tasks of deno.json.
  assert.deepEqual([optionalDependencies, dependencies], [{ deno: Deno.version.deno }, undefined]);
});
