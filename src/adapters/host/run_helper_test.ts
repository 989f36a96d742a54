import assert from "node:assert/strict";
import { runHelper } from "./run_helper.ts";

Deno.test("a helper gets its input, and its output is returned", async () => {
  assert.equal(await runHelper("cat", [], "registry", { timeoutMs: 60_000 }), "registry");
});

Deno.test("a helper that does not end in time counts as failed", async () => {
  const script = "sleep 2; echo late";
  assert.equal(await runHelper("sh", ["-c", script], "", { timeoutMs: 20 }), undefined);
});
