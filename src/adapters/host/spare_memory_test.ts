import assert from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { LOOK_EVERY_MS, releaseSpareMemory } from "./spare_memory.ts";

/** A process that needs 100 MiB, and whose releases take `pause`. */
function world(pause = { ms: 0, cpuMs: 0 }) {
  const clock = new ManualClock();
  let [mebibytes, cpuMs, pausedMs] = [150, 0, 0];
  const stop = releaseSpareMemory({
    now: () => clock.now(),
    monotonic: () => clock.monotonic() + pausedMs,
    after: (ms, fn) => clock.after(ms, fn),
  }, {
    residentBytes: () => mebibytes * 1024 * 1024,
    cpuMs: () => cpuMs,
    release() {
      mebibytes = 100;
      cpuMs += pause.cpuMs;
      pausedMs += pause.ms;
    },
  });
  /** The memory after one period with this growth and this use of a core. */
  const after = async (growth: number, share = 0) => {
    mebibytes += growth;
    cpuMs += share * LOOK_EVERY_MS;
    await clock.advance(LOOK_EVERY_MS);
    return mebibytes;
  };
  return { after, stop };
}

Deno.test("memory is released when the agent is idle and has grown enough", async () => {
  const { after, stop } = world();
  assert.equal(await after(0, 0.5), 150);
  assert.equal(await after(0), 100);
  assert.equal(await after(10), 110);
  assert.equal(await after(10), 100);
  stop();
  assert.equal(await after(50), 150);
});

Deno.test("a slow release is the last one, unless other programs caused the delay", async () => {
  for (const [cpuMs, expected] of [[900, 150], [50, 100]] as const) {
    const { after } = world({ ms: 900, cpuMs });
    assert.equal(await after(0), 100);
    assert.equal(await after(50), expected);
  }
});
