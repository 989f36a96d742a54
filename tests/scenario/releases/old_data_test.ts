/** Data that is lost twice, lost in part, or split: no task gets other data by surprise. */
import assert from "node:assert/strict";
import { timeText } from "@/src/model/meta.ts";
import { DataCluster } from "../../support/data_cluster.ts";
import { leftTimes } from "@/src/features/volumes/inventory/leader/left_times.ts";

const replicas = (Replicas: number) => ({ Mode: { Replicated: { Replicas } } });

/** A database on n1 whose volumes have a copy on n2. */
async function copied(nodes: string[], sources = ["data"]): Promise<DataCluster> {
  const cluster = new DataCluster(nodes, "stay");
  cluster.create("db", sources);
  await cluster.run();
  cluster.perform("volume.update", { name: "data", plan: { Count: 2, TakeOverMs: 0 } });
  const copy = { NodeID: "n2", From: "n1", At: timeText(cluster.nowMs), Bytes: 1 };
  for (const name of sources) cluster.perform("volume.copied", { name, copy });
  return cluster;
}

/** A database that a copy has taken from n1 to n2. n1 is back with the old data, and n2 is lost. */
async function lostTwice(nodes: string[]): Promise<DataCluster> {
  const cluster = await copied(nodes);
  cluster.lose("n1");
  await cluster.run();
  cluster.perform("volume.take-over", { name: "data", nodeId: "n2" });
  cluster.put("n2", "data");
  cluster.perform("volume.taken-over", { names: ["data"], nodeId: "n2" });
  cluster.setNodeState("n1", "ready");
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n2"]);
  cluster.lose("n2");
  await cluster.run();
  return cluster;
}

Deno.test("after a reset, a task starts empty, and not with data from before a take-over", async () => {
  const cluster = await lostTwice(["n1", "n2", "n3"]);
  assert.deepEqual(cluster.places("db")[0]!.split("; ").slice(1), [
    "start with older data from n1, left at 00:02 UTC: fleet volume move --from n1 data n3",
    "start empty: fleet volume reset data",
  ]);
  cluster.perform("volume.reset", { name: "data" });
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n3"]);
});

Deno.test("a task promises no empty start if only nodes with older data are left", async () => {
  const cluster = await lostTwice(["n1", "n2"]);
  const [reason = ""] = cluster.places("db");
  assert.match(reason, /; start with older data from n1, left at .*: fleet volume reset data$/);
  assert.match(cluster.advice("db"), /lost for good, start with older data from n1/);
  cluster.perform("volume.reset", { name: "data" });
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n1"]);
  assert.match(cluster.note("db")!, /^started with older data of volume data/);
});

Deno.test("a task promises no empty start if a node has data that fleet does not know", async () => {
  const cluster = await lostTwice(["n1", "n2", "n3", "n4"]);
  cluster.put("n4", "data");
  await cluster.run();
  await cluster.run();
  assert.match(cluster.places("db")[0]!, /; start with the data on n4: fleet volume reset data$/);
  cluster.perform("volume.reset", { name: "data" });
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n4"]);
});

Deno.test("a task returns to the original if its copy's node is removed during the take-over", async () => {
  const cluster = await copied(["n1", "n2"]);
  cluster.lose("n1");
  await cluster.run();
  cluster.perform("volume.take-over", { name: "data", nodeId: "n2" });
  cluster.lose("n2");
  for (const id of ["n1", "n2"]) cluster.perform("node.remove", { id, force: true });
  cluster.join("new", cluster.disks.get("n1"), "n1");
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["new"]);
});

Deno.test("a machine that rejoins without a part of the data gets the copy of all of it", async () => {
  const cluster = await copied(["n1", "n2"], ["data", "wal"]);
  cluster.lose("n1");
  cluster.disks.get("n1")!.delete("wal");
  cluster.perform("node.remove", { id: "n1", force: true });
  cluster.join("new", cluster.disks.get("n1"), "n1");
  await cluster.run();
  assert.match(cluster.places("db")[0]!, /^waits for volume wal on n1, where it is missing/);
  cluster.perform("volume.take-over", { name: "wal", nodeId: "n2" });
  assert(cluster.store.get("volume", "data")!.Places.some(({ Adopting }) => Adopting));
});

Deno.test("a copy can replace missing data while another service uses the rest", async () => {
  const cluster = await copied(["n1", "n2"], ["data", "logs"]);
  cluster.create("shipper", ["logs"]);
  cluster.scale("db", 0);
  await cluster.run();
  cluster.disks.get("n1")!.delete("data");
  cluster.scale("db", 1);
  await cluster.run();
  assert.match(cluster.places("db")[0]!, /fleet volume use-copy data;/);
  cluster.perform("volume.take-over", { name: "data", nodeId: "n2" });
  for (const name of ["data", "logs"]) cluster.put("n2", name);
  cluster.perform("volume.taken-over", { names: ["data", "logs"], nodeId: "n2" });
  await cluster.run();
  assert.deepEqual(["db", "shipper"].flatMap((name) => cluster.places(name)), ["n2", "n2"]);
});

Deno.test("a new replica does not make the missing data of the others anew", async () => {
  const cluster = new DataCluster(["n1"], "stay");
  cluster.create("db", ["data"], replicas(2));
  await cluster.run();
  cluster.scale("db", 0);
  await cluster.run();
  cluster.disks.get("n1")!.delete("data");
  cluster.scale("db", 3);
  await cluster.run();
  const isWaiting = (place: string) => place.includes("where it is missing");
  assert.deepEqual(cluster.places("db").map(isWaiting), [true, true, true]);
});

Deno.test("a replica whose node is drained before it starts joins no other replica", async () => {
  const cluster = new DataCluster(["n1", "n2"], "stay");
  cluster.lose("n2");
  cluster.create("db", ["data"], replicas(2));
  await cluster.run();
  cluster.updateNode("n2", (node) => ({ ...node, Spec: { ...node.Spec, Availability: "drain" } }));
  await cluster.run();
  assert.match(cluster.places("db")[1]!, /^waits for a node of its own/);
});

Deno.test("the advice for split volumes names a move that is allowed", async () => {
  const cluster = new DataCluster(["n1", "n2"], "stay");
  cluster.create("a", ["one"], { where: "==n1" });
  cluster.create("b", ["two"], { where: "==n2" });
  await cluster.run();
  cluster.create("both", ["one", "two"]);
  await cluster.run();
  assert.match(cluster.places("both")[0]!, /, and neither can move to the other's node$/);
  cluster.change(
    "a",
    (spec) => ({ ...spec, TaskTemplate: { ...spec.TaskTemplate, Placement: {} } }),
  );
  await cluster.run();
  assert.match(cluster.places("both")[0]!, /: fleet volume move one n2$/);
});

Deno.test("a task stays with its data when it mounts a folder around it or inside it", async () => {
  for (const [before, after] of [["/srv/app/db", "/srv/app"], ["/srv/app", "/srv/app/db"]]) {
    const cluster = new DataCluster(["n1", "n2"], "stay");
    cluster.create("db", [before!], { where: "==n2" });
    await cluster.run();
    const Mounts = [{ Type: "bind" as const, Source: after!, Target: "/m" }];
    cluster.change("db", (spec) => ({
      ...spec,
      TaskTemplate: { ContainerSpec: { Image: "good:1", Mounts } },
    }));
    cluster.put("n1", after!);
    await cluster.run();
    assert.deepEqual(cluster.places("db"), ["n2"], after);
  }
});

Deno.test("older data keeps its age when the newer data moves on, and says so once it is in use", async () => {
  const cluster = await lostTwice(["n1", "n2", "n3", "n4"]);
  const move = async (from: string, to: string) => {
    const { id } = cluster.perform("volume.move", { name: "data", from, to });
    cluster.put(to, "data");
    cluster.perform("volume.moved", { id, result: {} });
    await cluster.run();
  };
  cluster.setNodeState("n2", "ready");
  await cluster.run();
  // A person has read the note on the failover, which has its time too.
  cluster.commit(leftTimes.reconcile(cluster.store, "data", cluster.nowMs).changes);
  cluster.perform("volume.reset", { name: "data" });
  await move("n2", "n3");
  cluster.lose("n3");
  await cluster.run();
  assert.match(cluster.places("db")[0]!, /older data from n1, left at 00:02 UTC/);
  await move("n1", "n4");
  assert.match(cluster.note("db")!, /started with older data of volume data/);
});
