import assert from "node:assert/strict";
import { outcomeOf } from "./outcome.ts";

Deno.test("the last summary counts, and a failed process always has a failure", () => {
  const counts = (output: string, success: boolean) => {
    const { passed, failed } = outcomeOf(output, success);
    return [passed, failed];
  };
  assert.deepEqual(counts("9 passed, 9 failed\nFAILED | 3 passed (2 steps) | 2 failed", false), [
    3,
    2,
  ]);
  assert.deepEqual(counts("500 seeds: 500 passed, 0 failed in 3 s", true), [500, 0]);
  assert.deepEqual(counts("ok | 12 passed | 0 failed", false), [12, 1]);
  assert.deepEqual(counts("", false), [0, 1]);
  assert.deepEqual(counts("Checked 3 files", true), [1, 0]);
});

Deno.test("failures are repeated without their stacks", () => {
  const output =
    "\n ERRORS \n\na ... s => ./x_test.ts:1:37\nerror: Error: boom\nline 2\n    at x.ts:1\n" +
    "    at y.ts:2\n\nb => ./x_test.ts:2:6\nerror: TypeError: bang\n    at x.ts:3\n\n FAILURES \n\n" +
    "a ... s => ./x_test.ts:1:37\nb => ./x_test.ts:2:6\n";
  assert.deepEqual(outcomeOf(output, false).failures, [
    "a ... s\nError: boom\nline 2",
    "b\nTypeError: bang",
  ]);
});
