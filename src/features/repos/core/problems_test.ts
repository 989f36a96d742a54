import assert from "node:assert/strict";
import { checked } from "@/tests/support/problem_state.ts";

Deno.test("a stack that failed or waits for approval is named, with its command and page", () => {
  const Stacks = [{ Name: "bad", Problem: "unknown key" }, {
    Name: "wiki",
    Waiting: [],
    Planned: "c",
  }];
  const { problems } = checked({
    repo: [{ ID: "r", Spec: { Name: "home", EveryMs: 60_000 }, Commit: "c", Stacks }],
  });
  assert.deepEqual(
    problems.map(({ Subject, WayOut, Actions }) => [Subject, WayOut, Actions![0]!.Page]),
    [
      ["stack bad of repo home", "after fixing it: fleet repo sync home", "#/stacks/sync/home"],
      ["stack wiki of repo home", "fleet repo approve home", "#/stacks/approve/home"],
    ],
  );
});
