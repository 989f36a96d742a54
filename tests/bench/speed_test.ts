import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import type { Work } from "./count_work.ts";

/**
 * The work that each path needs. The counts repeat on any machine, so a failure is never noise. Raise a
 * figure only for work that a change needs, and say why in its commit.
 */
const EXPECTED: Record<string, Work> = {
  "place 2,000 tasks on 1,000 nodes": { steps: 440_337, kib: 6_011 },
  "append 200 entries to the logs of three managers": { steps: 194_920, kib: 4_535 },
  "encode and decode a log entry of 400 changes": { steps: 86_292, kib: 1_604 },
  "answer 10,000 questions for names": { steps: 70_165, kib: 6_663 },
  "list 500 tasks in the API": { steps: 12_169, kib: 1_699 },
  "take 50 writes from a client's connection into the store": { steps: 56_846, kib: 3_452 },
};

const MAX_RATIO = 1.1;
/** A figure far above the count would hide the next loss. */
const MIN_RATIO = 0.75;

const V8_FLAGS = [
  // The compilers remove calls and allocations at moments that depend on the machine's load.
  "--jitless",
  // Garbage is collected before a path runs, and never while it runs.
  ...["--expose-gc", "--single-threaded-gc"],
  ...["--min-semi-space-size=256", "--max-semi-space-size=256"],
];

Deno.test("no hot path does more work than it did", async () => {
  const counted: Record<string, Work> = JSON.parse(
    await must([
      ...[Deno.execPath(), "run", "-A", "--no-check", "--unstable-http", "--unstable-net"],
      `--v8-flags=${V8_FLAGS.join()}`,
      import.meta.resolve("./count_work.ts"),
    ], { timeoutMs: 300_000 }),
  );
  assert.deepEqual(Object.keys(counted), Object.keys(EXPECTED));
  const changed = Object.entries(EXPECTED).flatMap(([name, expected]) =>
    (["steps", "kib"] as const).flatMap((unit) => {
      const count = counted[name]![unit];
      const ratio = count / expected[unit];
      if (ratio >= MIN_RATIO && ratio <= MAX_RATIO) return [];
      const advice = ratio > 1 ? "find the added work" : "store the lower figure";
      return [`${name}: ${count} ${unit}, not ${expected[unit]}; ${advice}`];
    })
  );
  assert.ok(changed.length === 0, changed.join("\n"));
});
