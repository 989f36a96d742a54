import assert from "node:assert/strict";
import fc from "fast-check";
import { FleetError } from "@/src/base/errors.ts";
import { copiedSetOf } from "@/src/core/data/failover/copied_sets.ts";
import { failoverNote, mayStillRun } from "@/src/core/data/failover/lease_notes.ts";
import { hasCurrentLease } from "@/src/core/data/failover/lease_terms.ts";
import { waitsForData } from "@/src/core/data/waits/reasons.ts";
import { removedSentence } from "@/src/model/nodes/node_removal.ts";
import { isEvicted } from "@/src/model/tasks/task.ts";
import { sentenceOf } from "@/src/model/tasks/wait.ts";
import { LeaseWorld } from "../../support/lease_world.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { volumes } from "@/src/features/volumes/feature.ts";

const MINUTE = 60_000;

const started = (nodes: number, takeOverMs = MINUTE) => new LeaseWorld(nodes, takeOverMs).start();
const setOf = ({ world }: LeaseWorld) => copiedSetOf(world.store, "data", "n1")!;
const note = (w: LeaseWorld) => failoverNote(w.world.store, setOf(w), w.time.now()) ?? "";
const warning = (w: LeaseWorld) => mayStillRun(w.world.store, setOf(w), w.time.now()) ?? "";
const reason = ({ world, task, time }: LeaseWorld) =>
  sentenceOf(
    waitsForData(world.store, task, { name: "data", nodeId: "n1", refusal: "" }, time.now()),
  );
const fromCopy = ({ world }: LeaseWorld) =>
  world.store.get("volume", "data")!.Places.find(({ FromCopy }) => FromCopy)!.FromCopy!;

Deno.test("a cut-off node stops its task, through no fault of it, before the copy takes over", async () => {
  const w = await started(3);
  assert(w.writes);
  w.cut("n1");
  await w.pass(25_000);
  assert(w.writes);
  assert.match(warning(w), /n1 may still run .* it stops them by 2026-01-01 00:01:35 UTC/);
  await w.pass(20_000);
  assert(!w.writes && !w.hasTakenOver);
  assert(isEvicted({ ...w.task, Status: w.status! }));
  assert.match(w.status!.Err!, /its node was cut off/);
  await w.pass(30_000);
  assert.equal(fromCopy(w).MayRunOn, undefined);
});

Deno.test("a cluster that has only lost its manager keeps its task", async () => {
  for (const nodes of [2, 3, 4, 5, 7]) {
    const w = await started(nodes, 30_000);
    w.loseLeader();
    w.cut(w.ids.at(-1)!);
    await w.pass(5 * MINUTE);
    assert(w.writes, `${nodes} nodes`);
  }
});

Deno.test("two nodes have no lease and no automatic take-over, and people are told", async () => {
  const w = await started(2);
  assert.match(note(w), /a failover needs fleet volume use-copy, because with fewer/);
  assert.equal(w.doors.desks.size, 0);
  w.cut("n1");
  await w.pass(5 * MINUTE);
  assert(w.writes && !w.hasTakenOver);
  assert.match(reason(w), /there is no automatic failover, because with fewer than 3 .* use-copy/);
  assert.match(warning(w), /never stops them/);
  w.world.takeOver("n2");
  assert.equal(fromCopy(w).MayRunOn, "n1");
  w.cut();
  await w.pass(MINUTE);
  assert.equal(fromCopy(w).MayRunOn, "n1");
  const stoppedMs = w.time.now();
  w.world.stopAll();
  await w.pass(10_000);
  assert(!fromCopy(w).MayRunOn && Date.parse(fromCopy(w).LostAt!) >= stoppedMs);
});

Deno.test("no copy takes over while the machine answers without its agent", async () => {
  const w = await started(3);
  await w.stopAgent("n1");
  await w.pass(5 * MINUTE);
  assert(w.writes && !w.hasTakenOver);
  assert.match(reason(w), /the machine of n1 still answers/);
  w.change("n1", { Away: true });
  await w.pass(2 * MINUTE);
  assert(!w.hasTakenOver);
  assert.match(reason(w), /Docker Engine of n1 stopped, and the copy may lack .* use-copy/);
  w.giveLastCopy();
  await w.pass(10_000);
  assert(w.hasTakenOver);
});

Deno.test("the watchdog's deadline follows the renewals, and comes before the failover", async () => {
  const w = await started(3);
  assert.equal(w.timeLeftMs, undefined, "an agent without a session is still on a planned stop");
  w.machines.get("n1")!.agent!.leases.sessionOpened();
  await w.pass(5 * MINUTE);
  assert(w.timeLeftMs! > 30_000);
  await w.stopAgent("n1");
  w.cut("n1");
  const renewals = w.startStandIn("n1");
  await w.pass(2 * MINUTE, () => w.hasTakenOver);
  assert(w.hasTakenOver && w.timeLeftMs! <= -3_000);
  assert.deepEqual(renewals, []);
});

Deno.test("a restarted agent keeps the watchdog, and a planned stop dismisses it", async () => {
  const w = await started(3);
  const leases = () => w.machines.get("n1")!.agent!.leases;
  leases().sessionOpened();
  await w.stopAgent("n1");
  await w.startAgent("n1");
  await w.pass(MINUTE);
  assert(w.timeLeftMs! > 30_000);
  leases().dismissWatchdog();
  leases().sessionOpened();
  await w.pass(MINUTE);
  assert.equal(w.timeLeftMs, undefined);
});

Deno.test("a dead agent's stand-in prevents the failover while it reaches a witness", async () => {
  const w = await started(3);
  await w.stopAgent("n1");
  // The leader's probe gets no answer, as behind a router.
  w.reaches = (a, b) => [a, b].sort().join() !== "n1,n3";
  const renewals = w.startStandIn("n1");
  await w.pass(5 * MINUTE);
  assert(!w.hasTakenOver && w.time.monotonic() - renewals.at(-1)! < 10_000);
  w.cut("n1");
  await w.pass(2 * MINUTE, () => w.hasTakenOver);
  assert(w.hasTakenOver && w.time.monotonic() - renewals.at(-1)! >= 45_000);
  const count = renewals.length;
  w.cut();
  await w.pass(MINUTE);
  assert.equal(renewals.length, count, "a lease that is over stays over");
});

Deno.test("a step of the wall clock neither ends a lease nor extends it", async () => {
  const w = await started(3);
  w.aheadMs = 10 * MINUTE;
  await w.pass(MINUTE);
  assert(w.writes);
  w.cut("n1");
  await w.stopAgent("n1");
  w.aheadMs = -10 * MINUTE;
  await w.startAgent("n1");
  await w.pass(25_000);
  assert(w.writes);
  await w.pass(17_000);
  assert(!w.writes);
});

Deno.test("a reboot ends the lease, and a restart of the agent does not", async () => {
  const w = await started(3);
  w.cut("n1");
  await w.stopAgent("n1");
  const { storage } = w.machines.get("n1")!;
  const renewal = storage.read("renewal")!;
  await w.startAgent("n1");
  await w.pass(2_000);
  assert(w.writes);

  await w.stopAgent("n1");
  storage.write("renewal", renewal);
  w.bootId = "second";
  await w.startAgent("n1");
  await w.pass(2_000);
  assert(!w.writes);
});

Deno.test("the deadline holds across a restart of the agent and a suspension", async () => {
  const w = await started(3);
  w.cut("n1");
  await w.pass(25_000);
  await w.stopAgent("n1");
  await w.startAgent("n1");
  await w.pass(2_000);
  assert(w.writes);
  await w.pass(15_000);
  assert(!w.writes);

  const woken = await started(3);
  woken.sleptMs = 2 * MINUTE;
  await woken.pass(1_100);
  assert(!woken.writes);
});

Deno.test("only the leader lets a task start after the lease was over", async () => {
  const w = await started(3);
  w.loseLeader();
  w.cut("n1");
  await w.pass(2 * MINUTE);
  w.cut();
  const task = { ...w.task, ID: "next", Status: { State: "assigned" as const } };
  const update = [{ kind: "task" as const, id: task.ID, task }];
  const { worker } = w.machines.get("n1")!.agent!;
  worker.apply({ kind: "complete", appliesTo: 0, resultsIn: 1, update, remove: [] });
  await w.pass(2 * MINUTE);
  assert(!w.writes);
  w.lead();
  await w.pass(10_000);
  assert(w.writes && !w.hasTakenOver);
});

Deno.test("the leader honours the lease that the node has, and its floor", async () => {
  const w = await started(3, 5 * MINUTE);
  w.cut("n1");
  await w.pass(1_000);
  w.world.call("volume.update", { name: "data", plan: { TakeOverMs: 1_000 } });
  assert.match(note(w), /after 30s at the earliest/);
  await w.pass(4 * MINUTE);
  assert(!w.hasTakenOver);
});

Deno.test("a lease is current only after the node has confirmed the present plan", async () => {
  const isCurrent = (w: LeaseWorld) => hasCurrentLease(w.world.store, setOf(w), w.time.now());
  assert(!isCurrent(await started(2)));
  const w = await started(3);
  for (const TakeOverMs of [5 * MINUTE, 1_000, 0]) {
    assert(isCurrent(w));
    w.world.call("volume.update", { name: "data", plan: { TakeOverMs } });
    assert(!isCurrent(w), `${TakeOverMs} ms`);
    await w.pass(10_000);
  }
  assert(!isCurrent(w));
});

Deno.test("a node that cannot reach its witnesses takes no lease", async () => {
  const w = new LeaseWorld(3, MINUTE);
  const open = w.doors.of.bind(w.doors);
  const ask = () => Promise.reject(new FleetError("unavailable", "the port is blocked"));
  w.doors.of = (id) => ({ ...open(id), ask });
  await w.start();
  assert.match(note(w), /n1 got no lease: the port is blocked/);
  w.cut("n1");
  await w.pass(5 * MINUTE);
  assert(w.writes && !w.hasTakenOver);
});

Deno.test("a copy takes over in a restored cluster, whose manager has forgotten its duties", async () => {
  const w = await started(3);
  await w.stopAgent("n3");
  w.machines.get("n3")!.storage.write("duties", undefined);
  await w.startAgent("n3");
  const tx = new Transaction(w.world.store, w.time.now());
  volumes.afterRestore!(tx);
  w.world.apply(...tx.changes());
  for (const nodeId of w.ids) w.world.call("volume.recall", { nodeId, records: [] });
  w.lead();
  await w.pass(MINUTE);
  w.cut("n1");
  await w.pass(3 * MINUTE);
  assert(!w.writes && w.hasTakenOver);
});

Deno.test("a new leader keeps a lease, and withdraws it with its plan", async () => {
  const w = await started(4);
  const { Lease } = w.node("n1");
  w.lead();
  await w.pass(MINUTE);
  assert.deepEqual(w.node("n1").Lease, Lease);
  w.world.call("volume.update", { name: "data", plan: { TakeOverMs: 0 } });
  await w.pass(10_000);
  assert(w.ids.every((id) => !w.node(id).Lease && !w.node(id).WitnessOf));
  assert.equal(w.doors.desks.size, 0);
  w.loseLeader();
  await w.pass(MINUTE);
  assert.equal(w.time.nextAt(), Infinity);
});

Deno.test("a removed node stops its tasks with data, also without a lease", async () => {
  const w = await started(2);
  const { leases } = w.machines.get("n1")!.agent!;
  leases.sessionFailed(new Error(removedSentence("n2")));
  await w.pass(1_000);
  assert(w.writes);
  leases.sessionFailed(new Error(removedSentence("n1")));
  await w.pass(1_000);
  assert(!w.writes);
});

Deno.test("no sequence of partitions lets a node and its copy both run", async () => {
  const step = fc.record({
    ms: fc.integer({ min: 100, max: 50_000 }),
    // Bit 6a + b drops the packets from node a to node b.
    drops: fc.oneof(fc.constant(0n), fc.bigInt(0n, 2n ** 36n - 1n)),
    side: fc.subarray(["n1", "n2", "n3", "n4", "n5"]),
    event: fc.constantFrom("", "", "", "lose leader", "lead", "restart", "longer", "shorter"),
    node: fc.nat(5),
  });
  let takeOvers = 0;
  await fc.assert(
    fc.asyncProperty(
      fc.integer({ min: 3, max: 6 }),
      fc.array(step, { minLength: 4, maxLength: 8 }),
      async (nodes, steps) => {
        const w = await started(nodes, 30_000);
        for (const { ms, drops, side, event, node } of steps) {
          const bit = (a: string, b: string) => BigInt(6 * w.ids.indexOf(a) + w.ids.indexOf(b));
          if (drops === 0n) w.cut(...side);
          else w.reaches = (a, b) => (drops >> bit(a, b) & 1n) === 0n;
          if (event === "lose leader") w.loseLeader();
          if (event === "lead") w.lead();
          if (event === "restart") {
            await w.stopAgent(w.ids[node % nodes]!);
            await w.startAgent(w.ids[node % nodes]!);
          }
          if (event === "longer" || event === "shorter") {
            const plan = { TakeOverMs: event === "longer" ? 45_000 : 1 };
            w.world.call("volume.update", { name: "data", plan });
          }
          await w.pass(ms, () => w.writes && w.hasTakenOver);
          assert(!(w.writes && w.hasTakenOver));
        }
        takeOvers += Number(w.hasTakenOver);
      },
    ),
    { numRuns: 150 },
  );
  assert(takeOvers > 0);
});

Deno.test("a node that has left the cluster needs no lease, because it has removed its tasks", async () => {
  const w = await started(2);
  await w.stopAgent("n1");
  await w.pass(0);
  w.change("n1", { Status: { State: "down" }, MayReturn: false });
  w.giveLastCopy();
  await w.pass(50_000);
  assert(!w.hasTakenOver && warning(w) === "" && !reason(w).includes("by itself"));
  await w.pass(20_000);
  assert.equal(fromCopy(w).MayRunOn, undefined);
});
