import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { LOOK_EVERY_MS, releaseSpareMemory } from "./spare_memory.ts";

/** A process that needs 100 MiB, and whose collections take `pause`. */
function world(pause = { ms: 0, cpuMs: 0 }) {
  const clock = new ManualClock();
  let [garbage, free, cpuMs, pausedMs] = [50, 0, 0, 0];
  const collections: string[] = [];
  const stop = releaseSpareMemory({
    now: () => clock.now(),
    monotonic: () => clock.monotonic() + pausedMs,
    after: (ms, fn) => clock.after(ms, fn),
  }, {
    residentBytes: () => (100 + garbage + free) * 1024 * 1024,
    cpuMs: () => cpuMs,
    collect(isThorough) {
      collections.push(isThorough ? "thorough" : "short");
      [garbage, free] = [0, free + garbage];
      cpuMs += pause.cpuMs;
      pausedMs += pause.ms;
    },
    trim: () => void (free = 0),
  });
  /** The memory after one period with this new garbage, use of a core and newly freed memory. */
  const after = async (more: number, share = 0, freed = 0) => {
    garbage += more;
    free += freed;
    cpuMs += share * LOOK_EVERY_MS;
    await clock.advance(LOOK_EVERY_MS);
    return 100 + garbage + free;
  };
  return { after, stop, collections };
}

Deno.test("an idle agent releases memory after a little growth", async () => {
  const { after, stop } = world();
  assert.deepEqual([await after(0), await after(6), await after(6)], [100, 106, 100]);
  stop();
  assert.equal(await after(50), 150);
});

Deno.test("a busy agent returns free pages at once, and collects only at its bound", async () => {
  const { after, collections } = world();
  assert.equal(await after(0, 0.5), 100);
  assert.equal(await after(20, 0.5, 40), 120);
  assert.equal(await after(20, 0.5), 100);
  await after(0);
  await after(0);
  assert.deepEqual(collections, ["short", "short", "thorough"]);
});

Deno.test("slow collections are rarer, unless other programs caused the delay", async () => {
  for (const [cpuMs, between] of [[900, 120], [50, 100]] as const) {
    const { after } = world({ ms: 900, cpuMs });
    assert.equal(await after(0), 100);
    for (let round = 0; round < 3; round++) {
      assert.deepEqual([await after(20), await after(20)], [between, 100]);
    }
  }
});
