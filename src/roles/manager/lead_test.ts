import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "../../base/log.ts";
import { Lead } from "./lead.ts";
import { Faults } from "../../base/faults.ts";

Deno.test("leader's work that failed starts again, but not by itself in the manager's next term as leader", async () => {
  const clock = new ManualClock();
  let fail = (_error: Error) => {};
  const lead = new Lead({
    clock,
    logger: silentLogger,
    leading: () => true,
    start: (group) => {
      group.go("loop", () => new Promise((_, reject) => fail = reject));
      return {} as never;
    },
    handOver: () => {},
  });
  lead.begin();
  fail(new Error("bug"));
  await clock.settle();
  assert.equal(lead.work, undefined);
  await clock.advance(1_000);
  assert.ok(lead.work);

  fail(new Error("bug"));
  await clock.settle();
  // Another manager takes over, and this one leads again soon after.
  await lead.end();
  await clock.advance(1_000);
  assert.equal(lead.work, undefined, "the store may still lack the other leader's entries");
  lead.begin();
  assert.ok(lead.work);
});

Deno.test("leader's work that keeps failing is listed", async () => {
  const clock = new ManualClock();
  const faults = new Faults(clock);
  new Lead({
    clock,
    logger: { ...silentLogger, faults },
    leading: () => true,
    start: (group) => group.go("loop", () => Promise.reject(new Error("bug"))) as never,
    handOver: () => {},
  }).begin();
  await clock.advance(120_000);
  assert.deepEqual(faults.listed(), { "leader-fails": "" });
});
