import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { Sleeper, untilBeat } from "./clock.ts";

Deno.test("regular work with the same period, or a multiple of it, wakes up at the same times", async () => {
  const clock = new ManualClock(0);
  const times: number[] = [];
  const repeat = (periodMs: number) => {
    clock.after(untilBeat(clock, periodMs), () => {
      times.push(clock.monotonic());
      repeat(periodMs);
    });
  };
  repeat(1_000);
  await clock.advance(300);
  repeat(1_000);
  await clock.advance(500);
  repeat(2_000);
  await clock.advance(3_300);
  assert.deepEqual(times, [1_000, 1_000, 2_000, 2_000, 2_000, 3_000, 3_000, 4_000, 4_000, 4_000]);
});

Deno.test("a timer that ends a little early does not repeat the work at once", async () => {
  const clock = new ManualClock(0);
  await clock.advance(999.7);
  assert.ok(untilBeat(clock, 1_000) > 1_000);
});

Deno.test("a sleeper sleeps again and again, and its signal ends this sleep and all later ones", async () => {
  const clock = new ManualClock(0);
  const stop = new AbortController();
  const sleeper = new Sleeper(clock, stop.signal);
  const times: number[] = [];
  const ended = assert.rejects(async () => {
    for (;;) {
      await sleeper.sleep(100);
      times.push(clock.monotonic());
    }
  }, /stopped/);
  await clock.advance(250);
  stop.abort(new Error("stopped"));
  await ended;
  assert.deepEqual(times, [100, 200]);
  await assert.rejects(sleeper.sleep(100), /stopped/);
  assert.equal(clock.timers, 0);
});
