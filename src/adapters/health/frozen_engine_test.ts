import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { abortable } from "../../base/abortable.ts";
import type { EngineApi } from "../docker/engine.ts";
import { freezeOf } from "./frozen_engine.ts";

Deno.test("an engine is frozen if pings hang, and half frozen if only other calls do", async () => {
  const verdict = async (
    hanging: RegExp,
    answer = () => ({ arrayBuffer: async () => new ArrayBuffer(0) } as Response),
  ) => {
    const clock = new ManualClock();
    const request: EngineApi["request"] = async (_, path, { signal } = {}) =>
      hanging.test(path) ? await abortable(new Promise<never>(() => {}), signal) : answer();
    const found = freezeOf({ request } as EngineApi, clock, new AbortController().signal);
    await clock.settle();
    if (hanging.source !== "none") await clock.advance(20_000);
    return await found;
  };
  assert.equal(await verdict(/./), "engine-frozen");
  assert.equal(await verdict(/info|networks/), "engine-half-frozen");
  assert.equal(await verdict(/networks/), "engine-half-frozen");
  assert.equal(await verdict(/none/), undefined);
  assert.equal(await verdict(/none/, () => assert.fail("connection refused")), undefined);
});
