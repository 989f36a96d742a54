/** A longer run of `deno task judge`, with fixed seeds. */
import assert from "node:assert/strict";
import { withJudge } from "../support/judge/judge.ts";
import { search } from "../support/judge/search.ts";

const SEEDS = Array.from({ length: 60 }, (_, i) => i + 1);

Deno.test(`${SEEDS.length} generated scripts show only the listed differences`, async () => {
  await withJudge("seeds", async (judge) => {
    const { unknown } = await search(judge, { seeds: SEEDS, maxShrinks: 1, log: console.log });
    assert.equal(unknown.length, 0, unknown.join("\n\n"));
  });
});
