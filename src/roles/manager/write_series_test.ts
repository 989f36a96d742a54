import assert from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { CATCH_UP_MS, CLOSE_MS, WriteSeries } from "./write_series.ts";

function setUp() {
  const clock = new ManualClock();
  const told: boolean[] = [];
  return { clock, told, series: new WriteSeries(clock, (isOn) => told.push(isOn)) };
}

Deno.test("no follower is spared while entries are far apart", async () => {
  const { clock, told, series } = setUp();
  for (let i = 0; i < 5; i++) {
    series.proposed();
    await clock.advance(CLOSE_MS);
  }
  assert.deepEqual([told, clock.timers], [[], 0]);
});

Deno.test("in a series all followers are brought up to date regularly, and once more at its end", async () => {
  const { clock, told, series } = setUp();
  for (let ms = 0; ms < 1.5 * CATCH_UP_MS; ms++) {
    series.proposed();
    await clock.advance(1);
  }
  assert.deepEqual(told, [true, false, true]);
  await clock.advance(CATCH_UP_MS);
  assert.deepEqual([told, clock.timers], [[true, false, true, false], 0]);
});
