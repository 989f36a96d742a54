import assert from "node:assert/strict";
import { checked } from "../../../../tests/support/problem_state.ts";

Deno.test("the command for a wildcard domain can be pasted into a shell", () => {
  const certificate = [{ ID: "c", Spec: { Name: "*.example.com" }, Problem: "no certificate" }];
  assert.deepEqual(checked({ certificate }).ways, [
    "after fixing it: fleet domain retry '*.example.com'",
  ]);
});
