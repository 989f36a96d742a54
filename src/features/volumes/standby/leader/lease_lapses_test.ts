import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { node, storeWith } from "@/tests/support/problem_state.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { VolumeWork } from "../../jobs/volume_work.leader.ts";
import { Lapses } from "./lease_lapses.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";

Deno.test("a lease lapses from its node's last heartbeat", async () => {
  const clock = new ManualClock();
  const TakeOverMs = 45_000;
  const Witnesses = ["2", "3"].map((NodeID) => ({ NodeID, Addr: "" }));
  const Lease = { ID: "lease", Confirmed: true, Data: [{ Name: "db", TakeOverMs }], Witnesses };
  const Description = { Levels: levelsFor(FORMAT - 1) };
  const store = storeWith({
    node: [
      node("1", "down", { Lease }),
      ...Witnesses.map(({ NodeID }) => node(NodeID, "ready", { Description })),
    ],
    volume: [{
      ID: "db",
      Places: [{ NodeID: "1" }],
      CopyPlan: { Count: 2, EveryMs: 60_000, TakeOverMs },
    }],
  });
  const ask = () => Promise.resolve(resultLines(() => Promise.resolve(3_600_000)));
  const perform = () => Promise.resolve(null as never);
  const work = new VolumeWork({ store, clock, logger: silentLogger, ask, perform });
  const lapses = new Lapses(work, undefined);
  const measureAfter = async (ms: number) => {
    await clock.advance(ms);
    return (await lapses.measure(new AbortController().signal)).get("1")?.unrenewedMs;
  };

  lapses.noteSign("1");
  assert.equal(await measureAfter(4_000), undefined);
  lapses.noteSign("1");
  assert.equal(await measureAfter(TakeOverMs - 2_000), undefined);
  // The last measurement begins early, because of its probe, and ends with the lease.
  assert.equal(lapses.untilNextLapseMs(), 800);
  await clock.advance(800);
  let unrenewedMs: number | undefined;
  const measured = measureAfter(0).then((ms) => unrenewedMs = ms);
  await clock.advance(0);
  await clock.advance(1_199);
  assert.equal(unrenewedMs, undefined);
  await clock.advance(1);
  assert.equal(await measured, TakeOverMs);
});
