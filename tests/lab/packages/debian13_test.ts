/** `.ci/run trixie` works on a clone, so this test sees only what is committed. */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { capture } from "@/src/adapters/lab_hosts/process.ts";

Deno.test("the release workflow's build, the demo and install.sh work on a new Debian 13", async () => {
  const { code, stdout, stderr } = await capture([fromRoot(".ci/run"), "trixie"]);
  assert.equal(code, 0, stdout + stderr);
});
