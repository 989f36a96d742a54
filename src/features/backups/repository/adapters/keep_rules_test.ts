import assert from "node:assert/strict";
import type { KeepRules } from "@/src/model/data/volume_backup.ts";
import { keptByRules } from "./keep_rules.ts";

const TIMES = [
  "2027-01-04T00:30:00.123456789+01:00",
  "2027-01-03T23:45:00+01:00",
  "2027-01-03T23:15:00+01:00",
  "2026-12-28T03:00:00+01:00",
  "2026-12-27T03:00:00+01:00",
  "2025-06-01T03:00:00+02:00",
];

Deno.test("each rule keeps the newest snapshot of its last periods, in the snapshot's zone", () => {
  const kept = (keep: KeepRules) =>
    [...keptByRules(TIMES.map((time) => ({ time })).reverse(), keep)]
      .map(({ time }) => TIMES.indexOf(time)).sort();
  assert.deepEqual(kept({}), [0, 1, 2, 3, 4, 5]);
  assert.deepEqual(kept({ Last: 3 }), [0, 1, 2]);
  assert.deepEqual(kept({ Hourly: 3 }), [0, 1, 3]);
  assert.deepEqual(kept({ Daily: 2 }), [0, 1]);
  assert.deepEqual(kept({ Weekly: 3 }), [0, 1, 4], "a week runs from Monday, across the new year");
  assert.deepEqual(kept({ Monthly: 2 }), [0, 3]);
  assert.deepEqual(kept({ Last: 2, Yearly: 9 }), [0, 1, 3, 5]);
});
