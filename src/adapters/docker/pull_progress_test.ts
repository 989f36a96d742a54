import assert from "node:assert/strict";
import { PullProgress } from "./pull_progress.ts";

Deno.test("a slow pull changes its sentence each minute, and one that hangs says nothing", () => {
  let nowMs = 0;
  const said: string[] = [];
  const progress = new PullProgress("hub", () => nowMs, (sentence) => said.push(sentence));
  const taken = [1, 2, 2, 2].map((current) => {
    nowMs += 60_000;
    return progress.take({
      id: "a",
      status: "Downloading",
      progressDetail: { current, total: 1e9 },
    });
  });
  assert.deepEqual(taken, [true, true, false, false]);
  assert.deepEqual(said, ["pulling from hub: 0% after 1 min", "pulling from hub: 0% after 2 min"]);
});
