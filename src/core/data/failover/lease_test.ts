import assert from "node:assert/strict";
import fc from "fast-check";
import {
  aged,
  killAfterMs,
  MAX_WITNESSES,
  MIN_FAILOVER_MS,
  renewed,
  unrenewedMs,
  witnessesToRenew,
} from "./lease.ts";

const takeOverMs = fc.integer({ min: MIN_FAILOVER_MS, max: 86_400_000 });

Deno.test("no partition lets a node renew its lease and the leader take over", () => {
  const place = fc.constantFrom("with the node", "with the leader", "lost");
  fc.assert(fc.property(fc.array(place, { maxLength: MAX_WITNESSES }), (witnesses) => {
    const helpers = witnesses.filter((where) => where === "with the node").length;
    const renews = helpers >= witnessesToRenew(witnesses.length);
    const quietMs = witnesses.map((where) => where === "with the leader" ? Infinity : 0);
    const takesOver = unrenewedMs(Infinity, quietMs) > 0;
    assert(!(renews && takesOver));
    if (!witnesses.includes("lost")) assert(renews || takesOver);
  }));
});

Deno.test("a lease is over before the tasks are killed, and they are killed in time", () => {
  fc.assert(fc.property(takeOverMs, (TakeOverMs) => {
    const overAt = (ms: number) =>
      aged({ atMs: 0, over: [] }, [{ Name: "data", TakeOverMs }], ms).over.length > 0;
    assert(killAfterMs(TakeOverMs) < TakeOverMs);
    assert(overAt(killAfterMs(TakeOverMs) - 3_000) && !overAt(TakeOverMs / 2));
  }));
});

Deno.test("witnesses do not revive a lease, and neither does an old answer of the leader", () => {
  fc.assert(fc.property(takeOverMs, (TakeOverMs) => {
    const [data, nowMs] = [[{ Name: "data", TakeOverMs }], TakeOverMs];
    const over = (by: "leader" | "witnesses", askedMs = nowMs) =>
      renewed({ atMs: 0, over: [] }, data, { by, askedMs, nowMs }).over;
    assert.deepEqual([over("witnesses"), over("leader", 1)], [["data"], ["data"]]);
    assert.deepEqual(over("leader"), []);
  }));
});
