import assert from "node:assert/strict";
import type { VerbContext } from "../verb.ts";
import { followRepo } from "./follow.ts";

Deno.test("a stack's temporary failure is printed, even if other stacks end later", async () => {
  const Stacks = [{ Name: "shop", Problem: "no answer" }];
  const repo = { Spec: {}, Commit: "c1", Stacks, Troubles: [] };
  const answers = [{ ...repo, Wish: { ID: "w" } }, repo];
  const lines: string[] = [];
  const context = {
    client: { get: async () => answers.shift() },
    env: { now: () => 0, sleep: async () => {}, onInterrupt: () => () => {} },
    print: (line: string) => lines.push(line),
  };
  assert.equal(await followRepo(context as unknown as VerbContext, "home"), 1);
  assert.deepEqual(lines, ["shop: failed: no answer"]);
});
