import assert from "node:assert/strict";
import { describe, diffFacts, type Fact } from "./differences.ts";
import { factsIn } from "./probes.ts";
import { parseScript } from "./script.ts";

const CONTEXT = {
  hosts: 1,
  ranBefore: [],
  script: parseScript("compose up"),
  said: { compose: "", fleet: "" },
};
const diff = (compose: Fact[], fleet: Fact[]) => diffFacts(compose, fleet, CONTEXT).map(describe);
const web = (...lines: string[]) => factsIn([...lines, "end"].join("\n"), "web");

Deno.test("a fact that only one side has is a difference", () => {
  assert.deepEqual(
    diff(web("variable A 1", "name db answers"), web("variable A 1", "variable B")),
    [
      'web: name db is "answers" with Compose, and "none" with fleet on one host',
      'web: variable B is "none" with Compose, and "" with fleet on one host',
    ],
  );
});

Deno.test("replicas are compared in any order, and one of them can differ", () => {
  const [old, made] = [web("variable A 1"), web("variable A 2")];
  assert.deepEqual(diff([...old, ...made], [...made, ...old]), []);
  assert.equal(diff([...old, ...old], [...old, ...made]).length, 1);
});

Deno.test("a missing container hides the differences that follow from it", () => {
  const running = (value: string): Fact => ({ aspect: "running", service: "web", value });
  assert.deepEqual(diff([running("1"), ...web("variable A 1")], [running("0")]), [
    'web: running is "1" with Compose, and "0" with fleet on one host',
  ]);
});

Deno.test("a probe that was cut off gives no facts", () => {
  assert.throws(() => factsIn("variable A 1\n", "web"), /the probe of web was cut off/);
});
