/** The rules on data, through the control methods, the orchestrator and the scheduler. */
import assert from "node:assert/strict";
import { dueCopies } from "@/src/features/volumes/standby/core/due_copies.ts";
import { dueFailovers } from "@/src/core/data/failover/failovers.ts";
import { timeText } from "@/src/model/meta.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { DataCluster } from "../../support/data_cluster.ts";
import { moveOf } from "@/src/features/volumes/moves/move_job.model.ts";

const THREE = ["n1", "n2", "n3"];
const POLICIES = ["stay", undefined] as const;
const replicas = (Replicas: number): ServiceSpec => ({ Mode: { Replicated: { Replicas } } });
const inStack = { Labels: { "com.docker.stack.namespace": "shop" } };
const forced = (spec: ServiceSpec): ServiceSpec => ({
  ...spec,
  TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: (spec.TaskTemplate!.ForceUpdate ?? 0) + 1 },
});

async function withDatabase(policy: "stay" | undefined, sources = ["data"], nodes = THREE) {
  const cluster = new DataCluster(nodes, policy);
  cluster.create("db", sources);
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n1"]);
  return cluster;
}

function copyAll(cluster: DataCluster): void {
  for (const { names: [name = "", ...rest], from, to } of dueCopies(cluster.store, cluster.nowMs)) {
    const copy = { NodeID: to, From: from, At: timeText(cluster.nowMs), Bytes: 1 };
    const others = Object.fromEntries(rest.map((each) => [each, 1]));
    cluster.perform("volume.copied", { name, copy, others });
  }
}

Deno.test("a restart starts first only without writable data, or if the service says so", async () => {
  const mostRunning = async (sources: string[], more: ServiceSpec = {}) => {
    const cluster = new DataCluster(THREE, "stay");
    cluster.create("db", sources, more);
    await cluster.run();
    let most = 0;
    cluster.store.onApply(() => {
      most = Math.max(most, cluster.tasks().filter((t) => t.Status.State === "running").length);
    });
    const { ID: id, Version, Spec } = cluster.store.byName("service", "db")!;
    const args = { id, version: Version.Index, spec: forced(Spec), order: "start-first" } as const;
    cluster.perform("service.update", args);
    await cluster.run();
    assert.equal(cluster.service(id).UpdateStatus?.State, "completed");
    return most;
  };
  assert.equal(await mostRunning(["data"]), 1);
  assert.equal(await mostRunning(["/srv/db"]), 1);
  assert.equal(await mostRunning(["data:ro", "/var/run/docker.sock", "/etc/localtime"]), 2);
  assert.equal(await mostRunning(["data"], { UpdateConfig: { Order: "start-first" } }), 2);
});

Deno.test("a replica of a lost node keeps away from the other replicas' data, and returns", async () => {
  for (const policy of POLICIES) {
    const cluster = new DataCluster(THREE, policy);
    cluster.create("db", ["data"], replicas(3));
    await cluster.run();
    cluster.lose("n3");
    await cluster.run();
    assert.match(cluster.places("db")[2]!, /^waits for/);
    cluster.setNodeState("n3", "ready");
    await cluster.run();
    assert.deepEqual(cluster.places("db"), THREE);
  }
});

Deno.test("replicas share a volume only if they began so, or a label allows it", async () => {
  const cluster = await withDatabase("stay", ["data"], ["n1"]);
  cluster.create("web", ["uploads"], replicas(2));
  cluster.scale("db", 2);
  await cluster.run();
  cluster.scale("web", 3);
  await cluster.run();
  assert.deepEqual(cluster.places("web"), ["n1", "n1", "n1"]);
  const [, reason = ""] = cluster.places("db");
  assert.match(
    reason,
    /volume data on n1 has the data of db.1; .*io.fleet.volumes.shared=data db$/,
  );
  assert.doesNotMatch(cluster.advice("db"), /label/);
  cluster.change("db", (spec) => ({ ...spec, Labels: { "fleet.volumes.shared": "data" } }));
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n1", "n1"]);
});

Deno.test("replicas that are added together do not share their new data either", async () => {
  const cluster = await withDatabase("stay");
  cluster.scale("db", 4);
  await cluster.run();
  assert.deepEqual(cluster.places("db").slice(0, 3), THREE);
  assert.match(cluster.places("db")[3]!, /^waits for a node of its own/);
});

Deno.test("scaling down keeps the first replica, even while it does not run", async () => {
  const cluster = new DataCluster(THREE, "stay");
  cluster.create("db", ["data"], replicas(2));
  await cluster.run();
  cluster.lose("n1");
  await cluster.run();
  cluster.scale("db", 1);
  cluster.setNodeState("n1", "ready");
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n1"]);
});

Deno.test("a crashing task stays beside its data, even if it never became healthy", async () => {
  for (const policy of POLICIES) {
    for (const source of ["data", "/srv/db"]) {
      const cluster = new DataCluster(THREE, policy);
      const nodes = new Set<string>();
      cluster.work = ({ NodeID }) => (nodes.add(NodeID!), "fails");
      cluster.create("db", [source]);
      for (let minute = 0; minute < 5; minute++) await cluster.run();
      assert.deepEqual([...nodes], ["n1"], `${source} under ${policy}`);
    }
  }
});

Deno.test("a task does not leave its data while a new leader waits for the node", async () => {
  const cluster = await withDatabase(undefined);
  cluster.setNodeState("n1", "unknown");
  cluster.change("db", forced);
  await cluster.run();
  cluster.setNodeState("n1", "ready");
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n1"]);
});

Deno.test("services that share new volumes get one node that suits them all", async () => {
  for (const policy of POLICIES) {
    const cluster = new DataCluster(THREE, policy);
    cluster.create("db", ["rows"], inStack);
    cluster.create("app", ["html"], inStack);
    await cluster.advance(1_000);
    cluster.create("backup", ["rows:ro", "html:ro"], { ...inStack, where: "==n3" });
    cluster.create("web", ["html:ro"], { ...inStack, ...replicas(2) });
    await cluster.run();
    const all = ["db", "app", "backup", "web"].flatMap((name) => cluster.places(name));
    assert.deepEqual(all, Array(5).fill("n3"));
  }
});

Deno.test("a volume or folder that was made just before the service is found", async () => {
  for (
    const [policy, source] of [["stay", "data"], [undefined, "data"], ["stay", "/srv/db"]] as const
  ) {
    const cluster = new DataCluster(THREE, policy);
    cluster.put("n1", source, { isEmpty: true });
    cluster.put("n3", source);
    cluster.create("db", [source]);
    await cluster.run();
    assert.deepEqual(cluster.places("db"), ["n3"]);
  }
});

Deno.test("a task that never started ties its slot to no node", async () => {
  const cluster = new DataCluster(THREE, "stay");
  cluster.work = () => "rejected";
  cluster.create("db", ["data"], { where: "==n1" });
  await cluster.run();
  cluster.work = () => "runs";
  cluster.change("db", (spec) => ({
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, Placement: { Constraints: ["node.hostname==n2"] } },
  }));
  await cluster.run();
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n2"]);
});

Deno.test("a folder is data under stay, unless it is the system's or shared", async () => {
  const afterLoss = async (
    policy: "stay" | undefined,
    source: string,
    more = {},
    isShared = false,
  ) => {
    const cluster = new DataCluster(THREE, policy);
    for (const id of isShared ? ["n1", "n3"] : []) cluster.put(id, source, { isShared });
    cluster.create("db", [source], more);
    await cluster.run();
    cluster.lose("n1");
    await cluster.run();
    return cluster.places("db")[0];
  };
  assert.match((await afterLoss("stay", "/srv/db/"))!, /^waits for \/srv\/db on n1/);
  assert.equal(await afterLoss(undefined, "/srv/db"), "n2");
  assert.equal(await afterLoss("stay", "/srv/db:ro"), "n2");
  assert.equal(await afterLoss("stay", "/var/run/docker.sock"), "n2");
  assert.equal(
    await afterLoss("stay", "/mnt/a", { Labels: { "fleet.volumes.shared": "/mnt/a" } }),
    "n2",
  );
  assert.equal(await afterLoss("stay", "/mnt/nas", {}, true), "n3", "n2 has not mounted it");
});

Deno.test("a task waits for the data of a removed node, and finds it when the machine rejoins", async () => {
  const cluster = await withDatabase("stay", ["data", "/srv/db"]);
  cluster.lose("n1");
  cluster.perform("node.remove", { id: "n1", force: true });
  await cluster.run();
  const [reason = ""] = cluster.places("db");
  assert.match(reason, /on n1, which was removed .* fleet volume reset data \/srv\/db$/);
  assert.match(cluster.advice("db"), /^join n1 to the cluster again/);
  cluster.join("other", new Map(), "n1");
  cluster.put("other", "data");
  await cluster.run();
  assert.deepEqual(
    cluster.places("db"),
    [reason.replace("start empty", "start with the data on n1")],
    "another machine with the same name",
  );
  cluster.join("new", cluster.disks.get("n1"));
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["new"]);
  assert.equal(cluster.note("db"), undefined);
});

Deno.test("a task waits if its data was emptied before its machine rejoined", async () => {
  const cluster = await withDatabase("stay");
  cluster.lose("n1");
  cluster.perform("node.remove", { id: "n1", force: true });
  cluster.put("n1", "data", { ...cluster.disks.get("n1")!.get("data"), isEmpty: true });
  cluster.join("new", cluster.disks.get("n1"), "n1");
  await cluster.run();
  assert.match(cluster.places("db")[0]!, /on n1, where it is missing since/);
});

Deno.test("a rejoined machine's data does not move while its old node has the slots", async () => {
  const cluster = await withDatabase("stay");
  cluster.lose("n1");
  cluster.join("new", cluster.disks.get("n1"));
  await cluster.run();
  const move = () => cluster.perform("volume.move", { name: "data", from: "new", to: "n2" });
  assert.throws(move, /joined again: first run fleet node rm --force n1/);
});

Deno.test("a service waits for its deleted volume, but a new service starts afresh", async () => {
  const cluster = await withDatabase("stay");
  cluster.scale("db", 0);
  await cluster.run();
  cluster.disks.get("n1")!.delete("data");
  cluster.scale("db", 1);
  await cluster.run();
  assert.match(cluster.places("db")[0]!, /on n1, where it is missing since/);
  cluster.perform("service.remove", { id: cluster.store.byName("service", "db")!.ID });
  cluster.create("db", ["data"]);
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n1"]);
});

Deno.test("a task waits until the disk with its folder is mounted again", async () => {
  const cluster = await withDatabase("stay", ["/mnt/db"]);
  const mounted = cluster.disks.get("n1")!.get("/mnt/db")!;
  cluster.scale("db", 0);
  await cluster.run();
  cluster.put("n1", "/mnt/db", { isEmpty: true });
  cluster.scale("db", 1);
  await cluster.run();
  assert.match(cluster.advice("db"), /^mount the disk/);
  cluster.disks.get("n1")!.set("/mnt/db", mounted);
  await cluster.run();
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n1"]);
  assert.equal(cluster.note("db"), undefined);
});

Deno.test("other data that no node vouches for needs consent, and does not continue its copy", async () => {
  const cluster = await withDatabase("stay");
  cluster.perform("volume.update", { name: "data", plan: { Count: 2 } });
  copyAll(cluster);
  cluster.put("n1", "data");
  await cluster.run();
  assert.match(cluster.note("db")!, /^volume data was replaced .*: fleet volume reset data$/);
  cluster.scale("db", 0);
  await cluster.run();
  cluster.scale("db", 1);
  await cluster.run();
  assert.match(cluster.places("db")[0]!, /other data has taken its place; .* use-copy data; start/);
  assert.deepEqual(dueFailovers(cluster.store, cluster.nowMs), []);
  cluster.perform("volume.reset", { name: "data" });
  await cluster.run();
  assert.deepEqual([cluster.places("db"), cluster.note("db")], [["n1"], undefined]);
  assert.deepEqual(cluster.store.get("volume", "data")!.Copies!.map(({ From }) => From), ["n2"]);
});

Deno.test("a copy covers all data of a task, and replaces all of it if a volume is gone", async () => {
  const cluster = await withDatabase("stay", ["data", "cache", "/srv/wal"]);
  cluster.perform("volume.update", { name: "data", plan: { Count: 2 } });
  const [due] = dueCopies(cluster.store, cluster.nowMs);
  assert.deepEqual(due?.names, ["/srv/wal", "cache", "data"]);
  copyAll(cluster);
  cluster.scale("db", 0);
  await cluster.run();
  cluster.disks.get("n1")!.delete("cache");
  cluster.scale("db", 1);
  await cluster.run();
  assert.match(cluster.places("db")[0]!, /start empty: fleet volume reset cache$/);
  const failovers = dueFailovers(cluster.store, cluster.nowMs);
  assert.deepEqual(failovers.map(({ set }) => set.names), [due.names]);
});

Deno.test("the volumes of a stopped service move together", async () => {
  const cluster = await withDatabase("stay", ["data", "wal"]);
  cluster.scale("db", 0);
  await cluster.run();
  cluster.perform("volume.move", { name: "data", to: "n2" });
  assert.equal(moveOf(cluster.store, "wal")?.To, "n2");
});

Deno.test("a move gives no replica the data of another", async () => {
  const cluster = new DataCluster(THREE, "stay");
  cluster.create("db", ["data"], replicas(2));
  await cluster.run();
  assert.throws(
    () => cluster.perform("volume.move", { name: "data", from: "n1", to: "n2" }),
    /n2 has the data of db.2, and two replicas would write to volume data/,
  );
});

Deno.test("no advice moves data that began empty over the original", async () => {
  const cluster = await withDatabase(undefined, ["data"], ["n1", "n2"]);
  cluster.lose("n1");
  await cluster.run();
  cluster.setNodeState("n1", "ready");
  await cluster.run();
  assert.match(cluster.note("db")!, /fleet volume move --from n1 data n2$/);
  cluster.lose("n2");
  await cluster.run();
  cluster.setNodeState("n2", "ready");
  await cluster.run();
  assert.deepEqual([cluster.places("db"), cluster.note("db")], [["n1"], undefined]);
});

Deno.test("the advice for a lost node names its backup, and never an empty start", async () => {
  const cluster = await withDatabase("stay");
  const advice = async () => (await cluster.run(), cluster.advice("db"));
  cluster.lose("n1");
  assert.equal(await advice(), "start n1 and its agent again; there is no usable copy or backup");
  cluster.perform("repository.set", { url: "/nas", password: "a long password", env: {} });
  const LastBackup = { ID: "b", NodeID: "n1", At: timeText(cluster.nowMs) };
  cluster.write((tx) => tx.update("volume", { ...tx.get("volume", "data")!, LastBackup }));
  assert.match(
    await advice(),
    /lost for good, restore the backup of .*: fleet volume restore data$/,
  );
});

Deno.test("a drained database is told where it can move, and starts empty only after a reset", async () => {
  const cluster = await withDatabase("stay");
  cluster.updateNode("n1", (node) => ({ ...node, Spec: { ...node.Spec, Availability: "drain" } }));
  await cluster.run();
  assert.equal(cluster.advice("db"), "fleet volume move data n2");
  cluster.perform("volume.reset", { name: "data" });
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n2"]);
});

Deno.test("data that a task has left behind comes back together", async () => {
  const leaving: Record<string, (cluster: DataCluster) => void> = {
    anywhere: () => {},
    reset(cluster) {
      for (const name of ["data", "wal"]) cluster.perform("volume.reset", { name });
    },
  };
  for (const [how, leave] of Object.entries(leaving)) {
    const cluster = await withDatabase(how === "reset" ? "stay" : undefined, ["data", "wal"]);
    cluster.lose("n1");
    await cluster.run();
    leave(cluster);
    await cluster.run();
    assert.deepEqual(cluster.places("db"), ["n2"], how);
    cluster.setNodeState("n1", "ready");
    await cluster.run();
    cluster.perform("volume.move", { name: "data", from: "n1", to: "n2" });
    assert.equal(moveOf(cluster.store, "wal")?.From, "n1", how);
  }
});

Deno.test("data that no task has used moves alone", async () => {
  const cluster = await withDatabase("stay", ["data", "uploads"]);
  for (const name of ["data", "uploads"]) cluster.put("n2", name);
  await cluster.run();
  cluster.perform("volume.move", { name: "uploads", from: "n2", to: "n1" });
  assert.equal(moveOf(cluster.store, "data"), undefined);
});

Deno.test("a task names the ways out if the node of its copy is lost during the take-over", async () => {
  const cluster = await withDatabase("stay");
  cluster.perform("volume.update", { name: "data", plan: { Count: 2 } });
  copyAll(cluster);
  cluster.lose("n1");
  await cluster.run();
  cluster.perform("volume.take-over", { name: "data", nodeId: "n2" });
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["waits for the copy of volume data"]);
  cluster.lose("n2");
  await cluster.run();
  assert.match(cluster.places("db")[0]!, /^waits for volume data on n2, which is down.*: fleet /);
});

Deno.test("the advice to share a volume keeps the volumes that are shared already", async () => {
  const cluster = new DataCluster(["n1"], "stay");
  cluster.create("db", ["data", "wal"], { Labels: { "fleet.volumes.shared": "data" } });
  await cluster.run();
  cluster.scale("db", 2);
  await cluster.run();
  assert.match(cluster.places("db")[1]!, /--label-add '?io.fleet.volumes.shared=data,wal'? db$/);
});
