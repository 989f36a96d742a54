/** What waits while the versions of nodes differ, and what goes on. */
import assert from "node:assert/strict";
import { Group } from "@/src/base/group.ts";
import { checkTablesKnown, throughGate } from "@/src/core/control/gate_checks.ts";
import { perform } from "@/src/core/control/perform.ts";
import { versionChecks } from "@/src/core/problems/versions.ts";
import { fitOfTasks } from "@/src/core/scheduler/fit.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { gateRefusal } from "@/src/model/upgrade/gate.ts";
import { LeaderExchanges } from "@/src/roles/exchange/leader.ts";
import { heldByGate, runWhileOpen } from "@/src/roles/manager/gated_work.ts";
import { migrateWhenAgreed } from "@/src/roles/manager/migrate_store.ts";
import type { Writer } from "@/src/roles/manager/writer.ts";
import { controlContext } from "../../support/control_context.ts";
import { setFormats } from "../../support/formats.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { statusOf } from "../../support/status.ts";
import { TestCluster } from "../../support/test_cluster.ts";

const OLD = FORMAT - 1;

/** Each node is a manager if its id begins with m. */
function clusterWith(formats: Record<string, number>): TestCluster {
  const cluster = new TestCluster();
  for (const id of Object.keys(formats).filter((key) => key !== "cluster")) {
    const Role = id.startsWith("m") ? "manager" : "worker";
    cluster.addNode(id, { Role, Spec: { Role, Availability: "active" } });
  }
  setFormats(cluster, formats);
  return cluster;
}

/** The leader's migration, and features whose starts and ends go to `seen`. */
function lead(cluster: TestCluster) {
  const clock = new ManualClock();
  const group = new Group();
  const seen: string[] = [];
  const write = (run: (tx: Transaction) => unknown) => {
    let result: unknown;
    cluster.write((tx) => result = run(tx));
    return Promise.resolve(result);
  };
  const leader = { store: cluster.store, clock, writer: { write } as Writer };
  const start = ({ signal }: Group) => {
    seen.push("start");
    signal.addEventListener("abort", () => seen.push("end"));
  };
  group.go("migration", (signal) => migrateWhenAgreed(leader, signal));
  group.go("features", (signal) => runWhileOpen(leader, start, signal));
  return { seen, settle: () => clock.settle(), [Symbol.asyncDispose]: () => group.stop() };
}

const onWorker = (Name: string, Image = "app:1", ForceUpdate = 0): ServiceSpec => ({
  Name,
  TaskTemplate: {
    ContainerSpec: { Image },
    Placement: { Constraints: ["node.id==w"] },
    ForceUpdate,
  },
});

/** The service `app` runs on the worker `w`, which has missed the upgrade. */
async function withOldWorker(): Promise<TestCluster> {
  const cluster = clusterWith({ cluster: FORMAT, m1: FORMAT, w: FORMAT });
  cluster.addService(onWorker("app"));
  await cluster.settleWithAgents();
  setFormats(cluster, { w: OLD });
  return cluster;
}

const running = (cluster: TestCluster, service: string) =>
  cluster.tasks(service).filter(({ Status }) => Status.State === "running");

Deno.test("features work only while the managers agree on a migrated store", async () => {
  const cluster = clusterWith({ cluster: OLD, m1: FORMAT, m2: OLD, w: OLD });
  const reconciler = heldByGate({
    name: "test",
    allKeys: () => [],
    keysOf: () => [],
    reconcile: () => ({ changes: [{ op: "remove", table: "node", id: "w" }] }),
  });
  const decisions = () => reconciler.reconcile(cluster.store, "", 0).changes.length;
  await using leader = lead(cluster);
  await leader.settle();
  assert.deepEqual([leader.seen, decisions()], [[], 0]);
  assert.match(statusOf(cluster.store, 0).UnfinishedUpgrade!, /^m2: .* starts no failover/);

  setFormats(cluster, { m2: FORMAT });
  assert.match(gateRefusal(cluster.store)!.message, /converting the cluster's data/);
  await leader.settle();
  assert.deepEqual([leader.seen, decisions()], [["start"], 1]);

  setFormats(cluster, { m2: FORMAT + 1 });
  await leader.settle();
  assert.match(gateRefusal(cluster.store)!.message, /manager m2 .* too new/);
  setFormats(cluster, { m2: FORMAT });
  await leader.settle();
  assert.deepEqual(leader.seen, ["start", "end", "start"]);
});

Deno.test("a manager that is off holds up nobody, unless the majority needs it", async () => {
  const cluster = clusterWith({ cluster: OLD, m1: FORMAT, m2: FORMAT, m3: OLD });
  for (const id of ["m2", "m3"]) cluster.setNodeState(id, "down");
  await using leader = lead(cluster);
  await leader.settle();
  assert.match(gateRefusal(cluster.store)!.message, /manager m3 .* too old/);
  cluster.setNodeState("m2", "ready");
  await leader.settle();
  cluster.setNodeState("m3", "ready");
  assert.equal(gateRefusal(cluster.store), undefined);
  const [problem] = versionChecks(cluster.store);
  assert.deepEqual([problem!.Subject, problem!.WayOut], ["m3", "fleet upgrade --all"]);
  assert.match(problem!.Sentence, /does not count as a manager/);
});

Deno.test("no entry has a table that an older manager lacks", () => {
  const cluster = clusterWith({ cluster: OLD, m1: FORMAT, m2: OLD });
  const tx = {
    changes: () => [{ op: "remove", table: "alarm", id: "a" }],
  } as unknown as Transaction;
  assert.throws(() => checkTablesKnown(tx, cluster.store), /m2 .* too old for the table alarm/);
  setFormats(cluster, { m2: FORMAT });
  checkTablesKnown(tx, cluster.store);
});

Deno.test("a task with a volume starts without a record while a manager lacks that table", async () => {
  for (const [m2, records] of [[0, 0], [FORMAT, 1]] as const) {
    const cluster = clusterWith({ cluster: 0, m1: FORMAT, m2, w: FORMAT });
    const Mounts = [{ Type: "volume", Source: "rows", Target: "/data" }] as const;
    cluster.addService({ Name: "db", TaskTemplate: { ContainerSpec: { Image: "db:1", Mounts } } });
    await cluster.settleWithAgents();
    assert.equal(running(cluster, "db").length, 1);
    assert.equal(cluster.store.count("volume"), records);
  }
});

Deno.test("an older node gets no new task, and none that needs data from another node", async () => {
  const cluster = await withOldWorker();
  cluster.addService(onWorker("new"));
  await cluster.settleWithAgents();
  const [waiting] = cluster.tasks("new");
  assert.match(waiting!.Status.Err!, /1 node runs another version of fleet/);
  const fits = () => fitOfTasks(cluster.store, [waiting!], cluster.store.get("node", "w")!).fits;
  assert.equal(fits(), false);
  setFormats(cluster, { w: FORMAT });
  assert.equal(fits(), true);
  await cluster.settleWithAgents();
  assert.equal(running(cluster, "new").length, 1);
});

Deno.test("an older node's app starts again after a crash, and after weeks", async () => {
  for (const State of ["failed", "orphaned"] as const) {
    const cluster = await withOldWorker();
    const [first] = running(cluster, "app");
    cluster.write((tx) => tx.update("task", { ...first!, Status: { ...first!.Status, State } }));
    await cluster.advance(60_000);
    assert.deepEqual(running(cluster, "app").map(({ NodeID }) => NodeID), ["w"]);
  }
});

Deno.test("a change that would stop an older node's task is refused, and a restart works", async () => {
  const cluster = await withOldWorker();
  const update = (spec: ServiceSpec) =>
    cluster.write((tx) => {
      const args = { id: "app", version: cluster.service("app").Version.Index, spec };
      const run = () => perform({ ...controlContext(), tx }, "service.update", args);
      throughGate({ tx, before: cluster.store }, "service.update", run);
    });
  assert.throws(() => update(onWorker("app", "app:2")), /node w .* too old for a change of app/);
  update(onWorker("app", "app:1", 1));
  await cluster.advance(60_000);
  assert.deepEqual(running(cluster, "app").map(({ Spec }) => Spec.ForceUpdate), [1]);
});

Deno.test("no safe update holds a service that runs on an older node", async () => {
  const cluster = await withOldWorker();
  const hold = () =>
    cluster.write((tx) => {
      const run = () => tx.update("service", { ...cluster.service("app"), Hold: "fixed" });
      throughGate({ tx, before: cluster.store }, "service.update", run);
    });
  assert.throws(hold, /node w .* too old for a change of app/);
});

Deno.test("an older node gets the calls of leases and the upgrade, and requests for its containers", async () => {
  const cluster = await withOldWorker();
  const exchanges = new LeaderExchanges(new ManualClock(), () => "id");
  const open = (message: { taskId: string; nodeId?: string; path: string }) =>
    exchanges.open(cluster.store, message, () => assert.fail("sent"), new AbortController().signal);
  for (const path of ["about", "upgrade?version=1", "lease-hold?turn=a", "witness-quiet"]) {
    await assert.rejects(open({ taskId: "", nodeId: "w", path }), /sent/);
  }
  await assert.rejects(open({ taskId: cluster.tasks("app")[0]!.ID, path: "logs" }), /sent/);
  for (const path of ["data", "data-replace?step=swap", "a-later-call"]) {
    await assert.rejects(open({ taskId: "", nodeId: "w", path }), /node w .* too old/);
  }
});
