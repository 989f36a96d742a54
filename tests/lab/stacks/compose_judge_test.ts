/** `fleet compose` beside Docker Compose. tests/lab/support/judge/README.md explains the judge. */
import assert from "node:assert/strict";
import { tryAlike } from "../support/judge/alike.ts";
import { describe, subjectOf } from "../support/judge/differences.ts";
import { tryExamples } from "../support/judge/examples.ts";
import { EXCEPTIONS } from "../support/judge/exceptions.ts";
import { FAULTS } from "../support/judge/faults.ts";
import { withJudge } from "../support/judge/judge.ts";
import { parseScript } from "../support/judge/script.ts";
import { search } from "../support/judge/search.ts";

const SEEDS = [7, 28, 30];

Deno.test("fleet compose differs from Docker Compose only as the lists say", async (t) => {
  await withJudge("judge", async (judge) => {
    await t.step("the judge sees fields, variables, files, names and ports", async () => {
      const { findings, facts, excepted } = await judge.run(
        parseScript(`add db back-network many-keys anonymous-volume folder config-file secret always
        add web variable volume local-port alias link-to-db
        compose up -d; compose up -d`),
      );
      const ofWeb = facts.filter(({ service }) => service === "web" || service === undefined);
      const lines = ofWeb.map((fact) => `${subjectOf(fact)} ${fact.value}`);
      assert.ok(lines.includes("web: field Name /PROJECT-web-1"));
      assert.deepEqual(lines.filter((line) => !/PATH|HOME|: field /.test(line)).sort(), [
        "exit code 0",
        "port web-from-its-host answers",
        "web: container untouched",
        "web: file /tmp/web is from step 3",
        "web: file /volume/web is from step 3",
        "web: name PROJECT-web-1 answers",
        "web: name web answers",
        "web: name web-alias answers",
        "web: running 1",
        "web: running at return 1",
        "web: variable COLOUR red",
        "web: variable VERSION 1",
      ]);
      assert.deepEqual(findings.map(({ difference }) => describe(difference)), []);
      const needless = EXCEPTIONS.filter((exception) => !excepted.includes(exception));
      assert.deepEqual(needless.map(({ name }) => name), []);
    });

    await t.step("the written scripts show no difference", async () => {
      assert.deepEqual(await tryAlike(judge, 1), []);
    });

    await t.step("each listed fault still differs", async () => {
      assert.deepEqual(await tryExamples(judge, FAULTS), []);
    });

    await t.step(`seeds ${SEEDS.join(", ")} show no other difference`, async () => {
      const { unknown } = await search(judge, { seeds: SEEDS, maxShrinks: 1, log: console.log });
      assert.equal(unknown.length, 0, unknown.join("\n\n"));
    });
  });
});
