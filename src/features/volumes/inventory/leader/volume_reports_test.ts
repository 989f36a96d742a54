import assert from "node:assert/strict";
import { controlContext } from "@/tests/support/control_context.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { perform } from "@/src/core/control/perform.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { volumesFingerprint } from "@/src/model/data/volume.ts";
import { VolumeReports } from "./volume_reports.ts";
import { type LeaderVolumesOptions, VolumeWork } from "../../jobs/volume_work.leader.ts";
import { FEATURES } from "@/src/wiring/features.ts";

const described = (names: readonly string[] = []) =>
  names.map((name) => ({ name, isShared: false, isEmpty: false }));

function setUp() {
  const clock = new ManualClock();
  const store = new MemoryStore(FEATURES);
  const write = <T>(change: (tx: Transaction) => T): T => {
    const tx = new Transaction(store, clock.now());
    const result = change(tx);
    if (tx.size > 0) store.apply(store.index + 1, tx.changes());
    return result;
  };
  const call =
    ((method, args) =>
      Promise.resolve().then(() =>
        write((tx) => perform({ ...controlContext(), tx, nowMs: clock.now() }, method, args))
      )) as LeaderVolumesOptions["perform"];
  return { clock, store, write, call };
}

Deno.test("a node's list from before its copy took over does not make the cluster forget the data", async () => {
  const { clock, store, write, call } = setUp();
  write((tx) => {
    const Description = { Hostname: "node2", Volumes: {} };
    tx.create("node", { ID: "node2", Spec: {}, Status: { State: "ready" }, Description } as Node);
    const Copies = [{ NodeID: "node2", From: "lost", At: "2026-01-01T00:00:00Z", Bytes: 1 }];
    const CopyPlan = { Count: 2, EveryMs: 60_000, TakeOverMs: 0 };
    tx.create("volume", { ID: "data", Places: [{ NodeID: "lost" }], Copies, CopyPlan });
  });
  const slow = Promise.withResolvers<string[]>();
  const answers: (string[] | Promise<string[]>)[] = [slow.promise, ["data"], []];
  const ask = () => Promise.resolve(resultLines(async () => described(await answers.shift())));
  const leading = new AbortController();
  const work = new VolumeWork({ store, clock, logger: silentLogger, ask, perform: call });
  new VolumeReports(work).start(leading.signal);
  await clock.settle();
  await call("volume.take-over", { name: "data", nodeId: "node2" });
  await call("volume.taken-over", { names: ["data"], nodeId: "node2" });
  slow.resolve([]);
  await clock.settle();
  const places = () => store.get("volume", "data")?.Places.map(({ NodeID }) => NodeID);
  assert.deepEqual(places(), ["node2"]);
  await clock.advance(60_000);
  assert.deepEqual(places(), ["node2"]);
  await clock.advance(60_000);
  assert.deepEqual(places(), [], "the volume was removed");
  leading.abort();
});

Deno.test("a node is asked for its volumes only if its fingerprint differs or is overdue", async () => {
  const { clock, store, write, call } = setUp();
  write((tx) => {
    const Description = { Hostname: "n1", Volumes: {} };
    tx.create("node", { ID: "n1", Spec: {}, Status: { State: "ready" }, Description } as Node);
  });
  let names = ["b", "a"];
  let asked = 0;
  const ask =
    () => (asked++, Promise.resolve(resultLines(() => Promise.resolve(described(names)))));
  const leading = new AbortController();
  const reports = new VolumeReports(
    new VolumeWork({ store, clock, logger: silentLogger, ask, perform: call }),
  );
  reports.start(leading.signal);
  await clock.advance(30_000);
  const minuteWithNews = async () => {
    reports.onFingerprint("n1", volumesFingerprint(names), leading.signal);
    await clock.advance(60_000);
  };
  for (let minute = 0; minute < 5; minute++) await minuteWithNews();
  assert.equal(asked, 1, "only the new leader's first question");

  names = ["b", "c"];
  await minuteWithNews();
  await minuteWithNews();
  assert.equal(asked, 2);
  assert.deepEqual([...store.all("volume")].map(({ ID }) => ID), ["b", "c"]);

  for (let i = 0; i < 100; i++) reports.onFingerprint("n1", i, leading.signal);
  await clock.settle();
  assert.equal(asked, 3, "a flood of fingerprints causes one question");

  await clock.advance(3 * 60_000);
  assert.equal(asked, 4, "a node that has stopped sending is polled again");
  leading.abort();
});

Deno.test("a task's use of a volume is recorded later if the node did not answer at its start", async () => {
  const { clock, store, write, call } = setUp();
  write((tx) => {
    const Description = { Hostname: "node1", Volumes: {} };
    tx.create("node", { ID: "node1", Spec: {}, Status: { State: "ready" }, Description } as Node);
    tx.create("volume", { ID: "data", Places: [{ NodeID: "node1" }] });
    const container = { Mounts: [{ Type: "volume", Source: "data", Target: "/data" }] } as const;
    tx.create("task", makeTask("t1", { container, Status: { State: "running" } }));
  });
  let answers = false;
  const list = async () => answers ? described(["data"]) : assert.fail("the node does not answer");
  const ask = () => Promise.resolve(resultLines(list));
  const leading = new AbortController();
  const reports = new VolumeReports(
    new VolumeWork({ store, clock, logger: silentLogger, ask, perform: call }),
  );
  reports.start(leading.signal);
  await clock.settle();
  const users = () => store.get("volume", "data")?.Places[0]?.Users?.length ?? 0;
  assert.equal(users(), 0);
  answers = true;
  reports.onFingerprint("node1", volumesFingerprint(["data"]), leading.signal);
  await clock.settle();
  assert.equal(users(), 1, "the names were equal, but the store lacked the task");
  leading.abort();
});
