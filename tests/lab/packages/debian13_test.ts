/** `.ci/run trixie` works on a clone, so this test sees only what is committed. */
import assert from "node:assert/strict";
import { fromRoot } from "../../../scripts/run.ts";

Deno.test("the release workflow's build, the demo and install.sh work on a new Debian 13", async () => {
  const { code } = await new Deno.Command(fromRoot(".ci/run"), { args: ["trixie"] }).spawn().status;
  assert.equal(code, 0);
});
