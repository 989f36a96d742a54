import assert from "node:assert/strict";
import { FakeAgent } from "./testing/fake_agent.ts";
import { runFleet } from "./testing/fake_environment.ts";

Deno.test("a terminal and a pipe get the history in UTC, as all other times", async () => {
  const Time = "2026-11-20T03:04:05Z";
  const entries = [{ Time, Until: Time, Apps: ["shop"], Sentence: "deployed" }];
  await using agent = new FakeAgent(() => entries);
  const history = async (isTTY: boolean) =>
    (await runFleet(["history"], { host: agent.host, isTTY })).out;
  assert.match(await history(true), /2026-11-20 03:04:05 UTC/);
  assert.match(await history(false), /2026-11-20 03:04:05 UTC/);
});
