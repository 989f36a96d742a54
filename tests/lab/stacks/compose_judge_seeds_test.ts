/** The longer part of compose_judge_test.ts. */
import assert from "node:assert/strict";
import { tryAlike } from "../support/judge/alike.ts";
import { describe } from "../support/judge/differences.ts";
import { tryExamples } from "../support/judge/examples.ts";
import { INTENDED } from "../support/judge/intended.ts";
import { withJudge } from "../support/judge/judge.ts";
import { parseScript } from "../support/judge/script.ts";
import { search } from "../support/judge/search.ts";

/** Fixed seeds find little that is new: `deno task judge` tries others. */
const SEEDS = Array.from({ length: 6 }, (_, i) => i + 1);

Deno.test("many generated scripts show only the listed differences", async (t) => {
  await withJudge("seeds", async (judge) => {
    await t.step("each verb knows the flags in Compose's help", async () => {
      assert.deepEqual(await judge.unknownFlags(), []);
    });

    await t.step("the written scripts show no difference on two hosts", async () => {
      assert.deepEqual(await tryAlike(judge, 2), []);
    });

    await t.step("each intended difference still differs", async () => {
      assert.deepEqual(await tryExamples(judge, INTENDED), []);
    });

    await t.step(
      "a project stays beside its files when it starts right after a prune",
      async () => {
        const { findings } = await judge.run(
          parseScript("add web secret; compose up -d; compose stop; prune; compose up -d"),
        );
        assert.deepEqual(findings.map(({ difference }) => describe(difference)), []);
      },
    );

    await t.step(`seeds 1 to ${SEEDS.length}`, async () => {
      const { unknown } = await search(judge, { seeds: SEEDS, maxShrinks: 1, log: console.log });
      assert.equal(unknown.length, 0, unknown.join("\n\n"));
    });
  });
});
