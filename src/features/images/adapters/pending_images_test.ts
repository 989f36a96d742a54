import assert from "node:assert/strict";
import { faultLogger } from "@/tests/support/fault_logger.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { until } from "@/tests/support/until.ts";
import { PendingImages } from "./pending_images.ts";

const TARGET = { name: "docker.io/library/app", tag: "engine-1" };

/** A node whose agent can be started again. */
function node() {
  const folder = Deno.makeTempDirSync();
  const clock = new ManualClock();
  const logger = faultLogger(clock);
  const disk = { isFull: false, stored: [] as string[] };
  /** The engine's images, by the names that the agent has given them. */
  const named = new Map<string, string>();
  const startAgent = (): PendingImages => {
    const pending = new PendingImages({
      path: `${folder}/pending.json`,
      clock,
      logger,
      hold: async (id, { tag }) => void named.set(tag, id),
      release: async ({ tag }) => void named.delete(tag),
      async store(id) {
        if (disk.isFull) throw new Error("no room");
        disk.stored.push(id);
        return true;
      },
    });
    pending.start();
    return pending;
  };
  const remove = () => Deno.removeSync(folder, { recursive: true });
  return { clock, faults: logger.faults, disk, named, startAgent, [Symbol.dispose]: remove };
}

Deno.test("a pending image is stored once, also if the agent restarts before", async () => {
  using world = node();
  const first = world.startAgent();
  await first.add("a", TARGET);
  await first.close();
  assert.deepEqual(world.disk.stored, []);
  for (let start = 0; start < 2; start++) {
    const next = world.startAgent();
    await world.clock.advance(5_000);
    await next.close();
    assert.deepEqual(world.disk.stored, ["a"]);
  }
});

Deno.test("a pending image has a name until it is stored, so that a rebuild cannot delete it", async () => {
  using world = node();
  const pending = world.startAgent();
  await pending.add("a", TARGET);
  assert.deepEqual([...world.named.values()], ["a"]);
  world.disk.isFull = true;
  await assert.rejects(pending.storeNow(TARGET), /no room/);
  assert.deepEqual([...world.named.values()], ["a"]);
  world.disk.isFull = false;
  await pending.storeNow(TARGET);
  assert.equal(world.named.size, 0);
  await pending.close();
});

Deno.test("those who need a pending image at once share one copy", async () => {
  using world = node();
  const pending = world.startAgent();
  await pending.add("a", TARGET);
  const answers = await Promise.all([pending.storeNow(TARGET), pending.storeNow(TARGET)]);
  assert.deepEqual(answers, [true, true]);
  await world.clock.advance(5_000);
  await pending.close();
  assert.deepEqual(world.disk.stored, ["a"]);
});

Deno.test("an image that cannot be stored is a fault, until an attempt succeeds", async () => {
  using world = node();
  const pending = world.startAgent();
  world.disk.isFull = true;
  await pending.add("a", TARGET);
  await world.clock.advance(120_000);
  assert.deepEqual(world.faults.listed(), { "image-unstored": "no room" });
  world.disk.isFull = false;
  await world.clock.advance(120_000);
  await until("the fault's end", () => !("image-unstored" in world.faults.listed()));
  await pending.close();
  assert.deepEqual(world.disk.stored, ["a"]);
});
