import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { FakeAgent } from "./testing/fake_agent.ts";
import { runFleet } from "./testing/fake_environment.ts";
import { answerFixture } from "./testing/fixture.ts";

/** Runs `fleet info` with an agent that answers `path` after `delayMs` of virtual time. */
async function infoWithDelay(path: string, delayMs: number): ReturnType<typeof runFleet> {
  const clock = new ManualClock();
  await using agent = new FakeAgent(async (request) => {
    if (request.path === path) await clock.advance(delayMs);
    return answerFixture(request);
  });
  const { timeout } = AbortSignal;
  AbortSignal.timeout = (ms: number): AbortSignal => {
    const controller = new AbortController();
    clock.after(ms, () => controller.abort());
    return controller.signal;
  };
  try {
    return await runFleet(["info"], { host: agent.host });
  } finally {
    AbortSignal.timeout = timeout;
  }
}

for (const path of ["/info", "/fleet/info"]) {
  Deno.test(`info waits 30 s for ${path}, and then names the way out`, async () => {
    assert.equal((await infoWithDelay(path, 29_999)).code, 0);
    const { code, err } = await infoWithDelay(path, 30_000);
    assert.match(err, /has not answered in 30 s: run "fleet doctor"/);
    assert.equal(code, 1);
  });
}
