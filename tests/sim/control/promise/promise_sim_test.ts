/** Simulates each case with today's code, and some of them without the rule that they need. */
import assert from "node:assert/strict";
import { SIMULATED_WITH_PROMISES } from "../data/methods.ts";
import { runPatched } from "../patches.ts";
import { CASES, failureOfCase } from "./cases.ts";
import { JOBS } from "./jobs.ts";
import { REMOVED_RULES } from "./removed_rules.ts";

for (const name of Object.keys(CASES)) {
  Deno.test(`promises: ${name}`, async () => {
    assert.equal(await failureOfCase(name), undefined);
  });
}

for (const [name, rule] of Object.entries(REMOVED_RULES)) {
  Deno.test(`promises: the case "${name}" fails without its rule`, async () => {
    const script = new URL("cases.ts", import.meta.url).pathname;
    assert.match(await runPatched([rule], script, [name]), rule.failure);
  });
}

Deno.test("promises: the jobs have the methods that the simulation of data leaves to them", () => {
  const ofJobs = Object.values(JOBS).flatMap(({ methods }) => methods);
  assert.deepEqual(ofJobs.toSorted(), SIMULATED_WITH_PROMISES.toSorted());
});
