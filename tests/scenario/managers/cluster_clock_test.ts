import assert from "node:assert/strict";
import { AsyncTime } from "../../sim/control/async_time.ts";
import { decodeChanges } from "../../support/codec.ts";
import { api } from "../cluster_api.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { recordCopy } from "@/src/features/volumes/standby/core/copy_records.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { ClusterClock } from "@/src/roles/manager/cluster_clock.ts";
import { Writer } from "@/src/roles/manager/writer.ts";

const HOUR_MS = 3_600_000;

/** A cluster with a copy that was made at the start, and managers whose machines a test controls. */
function cluster() {
  const time = new AsyncTime();
  const { store, write } = api({ leaderNow: () => time.now() });
  write((tx) => {
    const Copies = [{ NodeID: "node2", From: "node1", At: timeText(time.now()), Bytes: 1 }];
    tx.create("volume", { ID: "data", Places: [{ NodeID: "node1" }], Copies });
  });
  const failures: Error[] = [];
  async function propose(data: Uint8Array): Promise<number> {
    if (failures.length > 0) throw failures.shift();
    store.apply(store.index + 1, decodeChanges(data));
    return store.index;
  }
  function manager(aheadMs = 0) {
    const machine = { aheadMs, sleptMs: 0 };
    const wallMs = () => time.now() + machine.aheadMs + machine.sleptMs;
    const clock = new ClusterClock({
      clock: { now: wallMs, monotonic: () => time.monotonic(), after: time.after.bind(time) },
      uptimeMs: () => time.monotonic() + machine.sleptMs,
    }, store);
    const writer = new Writer({ store, proposer: { propose }, clock });
    return {
      machine,
      clock,
      lead: () => void clock.lead(writer, new AbortController().signal),
      errorMs: () => clock.now() - wallMs(),
      copyAgeMs: () => clock.now() - timeMs(store.get("volume", "data")!.Copies![0]!.At),
    };
  }
  return { time, store, manager, failures, write };
}

Deno.test("the leader follows a step of its wall clock, and no age changes on any manager", async () => {
  for (const stepMs of [HOUR_MS, -HOUR_MS]) {
    const { time, manager } = cluster();
    const [leader, follower] = [manager(), manager(5 * HOUR_MS)];
    leader.lead();
    follower.clock.tell(leader.clock.steadyMs);
    leader.machine.aheadMs = stepMs;
    assert.equal(leader.copyAgeMs(), 0);
    await time.pass(10_000);
    assert.deepEqual([leader.copyAgeMs(), follower.copyAgeMs()], [10_000, 10_000]);
    assert.equal(leader.errorMs(), 0);

    follower.machine.aheadMs = stepMs;
    assert.equal(follower.errorMs(), 0);
  }
});

Deno.test("a step that is not stored at once is repeated, and a refused one is still followed", async () => {
  const { time, manager, failures } = cluster();
  const leader = manager();
  leader.lead();
  failures.push(new FleetError("unavailable", "too many writes are waiting"));
  leader.machine.aheadMs = HOUR_MS;
  await time.pass(15_000);
  assert.deepEqual([leader.copyAgeMs(), leader.errorMs()], [15_000, 0]);

  failures.push(new FleetError("invalid", "the entry is too large"));
  leader.machine.aheadMs = 0;
  await time.pass(6_000);
  assert.equal(leader.errorMs(), 0);
});

Deno.test("a copy during which the clock was set back is not from the future", () => {
  const { time, store, write } = cluster();
  const copy = { NodeID: "node1", From: "", At: timeText(time.now() + HOUR_MS), Bytes: 1 };
  write((tx) => recordCopy({ tx, nowMs: time.now() } as ControlContext, { name: "data", copy }));
  assert.equal(timeMs(store.get("volume", "data")!.Copies![0]!.At), time.now());
});

Deno.test("a new leader with another clock keeps the ages", async () => {
  const { time, manager } = cluster();
  const heir = manager(-HOUR_MS);
  heir.clock.tell(time.now());
  heir.lead();
  await time.pass(10_000);
  assert.deepEqual([heir.copyAgeMs(), heir.errorMs()], [10_000, 0]);
});

Deno.test("a manager that boots with an old time finds no copy from the future", async () => {
  const { time, manager } = cluster();
  const booted = manager(-HOUR_MS);
  booted.lead();
  await time.pass(10_000);
  assert.deepEqual([booted.copyAgeMs(), booted.errorMs()], [10_000, 0]);
});

Deno.test("a suspension is no step: the copy is that much older", async () => {
  const { time, manager } = cluster();
  const leader = manager();
  leader.lead();
  leader.machine.sleptMs = HOUR_MS;
  await time.pass(10_000);
  assert.deepEqual([leader.copyAgeMs(), leader.errorMs()], [HOUR_MS + 10_000, 0]);
});
