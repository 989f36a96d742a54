/** Whose data backups save, and where restores put it, with the orchestrator and the scheduler. */
import assert from "node:assert/strict";
import { doubtVolumes } from "@/src/features/backups/recovery/core/doubt_volumes.ts";
import { dueBackups } from "@/src/features/backups/schedules/core/due_backups.ts";
import { dueCopies } from "@/src/features/volumes/standby/core/due_copies.ts";
import { slotsOn } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { planAsideRestore } from "@/src/features/backups/restore/core/aside_plan.ts";
import {
  planRestores,
  type RestorePlan,
  type VolumeRestoreRequest,
} from "@/src/features/backups/restore/core/restore_plan.ts";
import { dueFailovers } from "@/src/core/data/failover/failovers.ts";
import { timeText } from "@/src/model/meta.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { PlannedRestore, Snapshot } from "@/src/features/backups/records/model/snapshot.ts";
import { DataCluster } from "../../support/data_cluster.ts";
import { dropJobs } from "@/src/features/volumes/jobs/core/drop_jobs.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";
import { findDataJob } from "@/src/features/backups/records/model/data_job.ts";

const DAY_MS = 24 * 3_600_000;
const THREE = ["n1", "n2", "n3"];
const replicas = (Replicas: number): ServiceSpec => ({ Mode: { Replicated: { Replicas } } });

/** A cluster with a repository. Each snapshot's id is the number of its backup and of its node. */
class Cluster extends DataCluster {
  snapshots: Snapshot[] = [];

  static async with(
    nodes: string[],
    sources: string[],
    more: ServiceSpec & { where?: string } = {},
  ) {
    const cluster = new Cluster(nodes, "stay");
    cluster.perform("repository.set", { url: "/nas", password: "a long password", env: {} });
    cluster.create("db", sources, more);
    await cluster.run();
    return cluster;
  }

  volume = (name = "data") => this.store.get("volume", name)!;

  backUp(wish: { name?: string; nodeId?: string; scheduled?: boolean } = {}): void {
    const { name = "data" } = wish;
    const { id } = this.perform("volume.start-job", { ...wish, name, kind: "backup" });
    const parts = findDataJob(this.store, id)?.Parts;
    if (!parts) return;
    const Node = parts[0]!.NodeID;
    const Names = parts.map(({ Name }) => Name);
    const ID = `${String(this.snapshots.length).padStart(7, "0")}${Node.at(-1)}`;
    this.snapshots.unshift(...Names.map((Volume) => ({
      ...{ ID, Volume, Node, Time: timeText(this.nowMs) },
      With: Names.filter((other) => other !== Volume),
      Slots: slotsOn(this.store, Volume, Node),
    })));
    this.perform("job.ended", { id, result: { Backup: ID } });
  }

  /** Lets a day pass, and returns the nodes whose data the schedule has saved. */
  night(): string[] {
    this.nowMs += DAY_MS;
    const before = new Set(this.snapshots);
    for (let name; (name = dueBackups(this.store, this.nowMs)[0]) !== undefined;) {
      this.backUp({ name, scheduled: true });
    }
    const made = this.snapshots.filter((each) => !before.has(each));
    return [...new Map(made.map(({ ID, Node }) => [ID, Node!])).values()].sort();
  }

  schedule(name = "data"): void {
    this.perform("volume.plan-backups", { name, plan: { Schedule: "@daily" } });
  }

  /** Makes the snapshots look like those of an older version. */
  withoutTags(): void {
    this.snapshots = this.snapshots.map(({ With: _, Slots: __, ...snapshot }, i) => (
      { ...snapshot, ID: `${i}${snapshot.ID.slice(1)}` }
    ));
  }

  plan = (wish: VolumeRestoreRequest = { names: ["data"] }) =>
    planRestores(this.store, this.snapshots, wish);

  begin({ NodeID: nodeId, Parts: parts }: PlannedRestore): { name: string; id: string } {
    const { Name: name } = parts[0]!;
    return { name, ...this.perform("volume.start-job", { name, kind: "restore", nodeId, parts }) };
  }

  async restore({ restores }: RestorePlan): Promise<void> {
    for (const restore of restores) {
      const job = this.begin(restore);
      this.perform("job.progress", { id: job.id, change: { Phase: "stop" } });
      // This cluster runs the enforcer, which stops the tasks, only for a new leader.
      this.changeLeader();
      await this.run();
      for (const { Name } of restore.Parts) this.put(restore.NodeID, Name);
      this.perform("job.ended", { id: job.id, result: {} });
    }
    await this.run();
  }

  /** Replaces all machines, as `fleet restore` on a new one does. */
  async rebuild(hosts: Readonly<Record<string, string>>): Promise<void> {
    this.write(dropJobs);
    this.write(doubtVolumes);
    for (const { ID: id } of [...this.store.all("node")]) {
      this.lose(id);
      this.perform("node.remove", { id, force: true });
    }
    for (const [id, name] of Object.entries(hosts)) this.join(id, new Map(), name);
    await this.run();
  }
}

/** `SLOTS: NAMES from the snapshot of NODE to NODE` for each restore, and then the problems. */
const told = ({ restores, problems }: RestorePlan) => [
  ...restores.map(({ NodeID, Parts }) =>
    `${Parts[0]!.Slots}: ${Parts.map(({ Name }) => Name)} of n${
      Parts[0]!.Snapshot?.at(-1)
    } to ${NodeID}`
  ),
  ...problems.map(({ message }) => message),
];

Deno.test("the advised restore gives a waiting replica all its own data, on a free node", async () => {
  const inStack = { ...replicas(2), Labels: { "com.docker.stack.namespace": "shop" } };
  const cluster = await Cluster.with([...THREE, "n4"], ["data", "/srv/wal"], {
    ...inStack,
    where: "!=n3",
  });
  for (const nodeId of ["n1", "n2"]) cluster.backUp({ nodeId });
  assert.deepEqual(told(cluster.plan()), [
    "volume data has different data on n1, n2: name one with --node",
  ]);
  cluster.lose("n1");
  await cluster.run();
  assert.match(cluster.places("db")[0]!, /: fleet volume restore data;/);
  assert.deepEqual(told(cluster.plan()), ["db.1: /srv/wal,data of n1 to n4"]);
  const parts = cluster.plan().restores[0]!;
  assert.throws(() => cluster.begin({ ...parts, NodeID: "n2" }), /on n2 has the data of db.2/);
  const other = cluster.tasks().find(({ NodeID }) => NodeID === "n2")!.ID;
  await cluster.restore(cluster.plan());
  cluster.setNodeState("n1", "ready");
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n4", "n2"]);
  assert.equal(cluster.store.get("task", other)?.Status.State, "running");
  const { Stack, Replicas } = cluster.volume().Places.find(({ NodeID }) => NodeID === "n4")!
    .Users![0]!;
  assert.deepEqual([Stack, Replicas, cluster.note("db")], ["shop", 2, undefined]);
});

Deno.test("the restore of a folder names the other data inside it, which stays", async () => {
  const cluster = await Cluster.with(["n1"], ["/srv/apps"]);
  cluster.backUp({ name: "/srv/apps" });
  const Users = [{ Slot: "wiki.1", At: timeText(cluster.nowMs) }];
  cluster.write((tx) =>
    tx.create("volume", { ID: "/srv/apps/wiki", Places: [{ NodeID: "n1", Filled: true, Users }] })
  );
  assert.deepEqual(cluster.plan({ names: ["/srv/apps"] }).restores[0]!.Warnings, [
    "/srv/apps/wiki belongs to wiki, and stays as it is",
  ]);
});

Deno.test("a replica without a backup does not get another replica's", async () => {
  const cluster = await Cluster.with(THREE, ["data"], replicas(2));
  cluster.backUp({ nodeId: "n2" });
  cluster.lose("n1");
  await cluster.run();
  assert.match(told(cluster.plan()).join(), /^the repository has no backup of volume data of db.1/);
  assert.doesNotMatch(cluster.places("db")[0]!, /fleet volume restore/);
});

Deno.test("missing data is left out of a backup, and comes back on its node with its companions", async () => {
  const cluster = await Cluster.with(THREE, ["data", "wal"]);
  cluster.schedule();
  cluster.schedule("wal");
  assert.deepEqual(cluster.night(), ["n1"]);
  cluster.scale("db", 0);
  await cluster.run();
  cluster.disks.get("n1")!.delete("wal");
  cluster.scale("db", 1);
  await cluster.run();
  const saved = cluster.snapshots.length;
  assert.deepEqual(cluster.night(), ["n1"]);
  assert.deepEqual(cluster.snapshots.slice(0, -saved).map(({ Volume }) => Volume), ["data"]);
  // The fake repository does not mark a backup as partial, which a restore would pass over.
  cluster.snapshots = cluster.snapshots.slice(-saved);
  assert.deepEqual(told(cluster.plan({ names: ["wal"] })), ["db.1: data,wal of n1 to n1"]);
  await cluster.restore(cluster.plan());
  assert.deepEqual([cluster.places("db"), cluster.note("db")], [["n1"], undefined]);
  assert.deepEqual(cluster.night(), ["n1"]);
});

Deno.test("a schedule saves each replica, also while stopped, and after a new start", async () => {
  const cluster = await Cluster.with([...THREE, "n4"], ["data"], replicas(3));
  cluster.schedule();
  cluster.scale("db", 0);
  await cluster.run();
  assert.deepEqual(cluster.night(), THREE);
  cluster.scale("db", 3);
  cluster.put("n2", "data");
  cluster.lose("n3");
  await cluster.run();
  cluster.perform("volume.reset", { name: "data" });
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n1", "n2", "n4"]);
  assert.deepEqual(cluster.night(), ["n1", "n2", "n4"]);
});

Deno.test("after the loss of all machines, each replica gets its own data on its own node", async () => {
  for (const isOld of [false, true]) {
    const cluster = await Cluster.with(THREE, ["data", "wal"], replicas(3));
    cluster.perform("volume.update", { name: "data", plan: { Count: 2 } });
    for (const { from, to } of dueCopies(cluster.store, cluster.nowMs)) {
      const copy = { NodeID: to, From: from, At: timeText(cluster.nowMs), Bytes: 1 };
      cluster.perform("volume.copied", { name: "data", copy, others: { wal: 1 } });
    }
    for (const nodeId of THREE) cluster.backUp({ nodeId });
    if (isOld) cluster.withoutTags();
    await cluster.rebuild({ a: "new", b: "n2" });
    const [first, second, problem] = told(cluster.plan({}));
    assert.deepEqual([first, second], ["db.1: data,wal of n1 to a", "db.2: data,wal of n2 to b"]);
    assert.match(problem!, /^too few nodes for volume data of db.3: .* fleet volume restore data$/);
    assert.equal(cluster.plan({}).restores[0]!.Warnings.length, Number(isOld));
    await cluster.restore(cluster.plan({}));
    cluster.join("c");
    await cluster.restore(cluster.plan({ names: isOld ? ["data", "wal"] : ["data"] }));
    assert.deepEqual(cluster.places("db"), ["a", "b", "c"]);
  }
});

Deno.test("a restore of everything repeats no finished restore, also after a nightly backup", async () => {
  const cluster = await Cluster.with(THREE, ["data"], replicas(2));
  for (const nodeId of ["n1", "n2"]) cluster.backUp({ nodeId });
  await cluster.rebuild({ a: "n1" });
  await cluster.restore(cluster.plan({}));
  cluster.nowMs += DAY_MS;
  cluster.backUp({ nodeId: "a" });
  cluster.join("b");
  const rest = cluster.plan({});
  assert.deepEqual(told(rest), ["db.2: data of n2 to b"]);
  assert.match(rest.finished!.join(), /^volume data on n1 .* fleet volume restore --node n1 data/);
  await cluster.restore(rest);
  assert.deepEqual(told(cluster.plan({})), []);
  assert.deepEqual(told(cluster.plan({ names: ["data"], nodeId: "a" })), ["db.1: data of na to a"]);

  cluster.nowMs += 30 * DAY_MS;
  cluster.backUp({ nodeId: "a" });
  cluster.lose("b");
  cluster.join("c");
  assert.deepEqual(told(cluster.plan({})), ["db.1: data of na to a", "db.2: data of n2 to c"]);
});

Deno.test("another cluster gives each replica its own data before the service exists", async () => {
  const old = await Cluster.with(THREE, ["data"], replicas(3));
  for (const nodeId of THREE) old.backUp({ nodeId });
  const cluster = await Cluster.with(["a", "b", "c"], []);
  cluster.perform("service.remove", { id: cluster.store.byName("service", "db")!.ID });
  cluster.snapshots = old.snapshots.map((snapshot) => ({ ...snapshot, Foreign: true }));
  const plan = cluster.plan({});
  assert.deepEqual(told(plan), [
    "db.1: data of n1 to a",
    "db.2: data of n2 to b",
    "db.3: data of n3 to c",
  ]);
  await cluster.restore(plan);
  cluster.create("db", ["data"], replicas(3));
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["a", "b", "c"]);
});

Deno.test("a global service's data goes to the node with the same name", async () => {
  for (const isOld of [false, true]) {
    const cluster = await Cluster.with(["n1", "n2"], ["data"], { Mode: { Global: {} } });
    cluster.schedule();
    assert.deepEqual(cluster.night(), ["n1", "n2"]);
    if (isOld) cluster.withoutTags();
    await cluster.rebuild({ a: "new", b: "n1" });
    const [restore, problem, ...more] = told(cluster.plan({}));
    assert.deepEqual([restore, more], ["db.b: data of n1 to b", []]);
    assert.match(problem!, /^no ready node is named n2/);
    assert.deepEqual(cluster.night(), ["a"], "the empty volume on n1 is not saved");
  }
});

Deno.test("an old snapshot restores alone with a warning, and its companion follows it", async () => {
  const cluster = await Cluster.with(THREE, ["data", "wal"]);
  cluster.backUp();
  cluster.withoutTags();
  cluster.lose("n1");
  assert.match(
    cluster.plan().restores[0]!.Warnings.join(),
    /also use volume wal, which this restore leaves out/,
  );
  await cluster.restore(cluster.plan({ names: ["data"], nodeId: "n3" }));
  assert.match(cluster.places("db")[0]!, /fleet volume restore wal/);
  await cluster.restore(cluster.plan({ names: ["wal"] }));
  assert.deepEqual(cluster.places("db"), ["n3"]);
});

Deno.test("copies of data that a restore replaced neither take over nor count as its copies", async () => {
  const cluster = await Cluster.with(THREE, ["data"]);
  cluster.backUp();
  cluster.perform("volume.update", { name: "data", plan: { Count: 2, TakeOverMs: 1 } });
  const copy = { NodeID: "n2", From: "n1", At: timeText(cluster.nowMs), Bytes: 1 };
  cluster.perform("volume.copied", { name: "data", copy });
  await cluster.restore(cluster.plan());
  assert.deepEqual(cluster.volume().Copies, [{ ...copy, From: "n2" }]);
  cluster.lose("n1");
  assert.deepEqual(dueFailovers(cluster.store, cluster.nowMs + DAY_MS), []);
});

Deno.test("only a restore of all its data follows a restore that is stuck halfway", async () => {
  const cluster = await Cluster.with(THREE, ["data", "wal"]);
  cluster.backUp();
  const job = cluster.begin(cluster.plan().restores[0]!);
  const stuck = { Phase: "stop", Replacing: true, Problem: "node n1 is down" } as const;
  cluster.perform("job.progress", { id: job.id, change: stuck });
  cluster.changeLeader();
  await cluster.run();
  cluster.lose("n1");
  const [next] = cluster.plan().restores;
  assert.throws(() => cluster.begin({ ...next!, Parts: next!.Parts.slice(1) }), /runs already/);
  const { id } = cluster.begin(next!);
  assert.throws(
    () => cluster.perform("job.cancel", { name: "wal", job: id }),
    /has begun to replace/,
  );
  cluster.setNodeState("n1", "ready");
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["waits for the restore of volume data"]);
});

Deno.test("data that a move has set aside comes back with its companions, without a repository", async () => {
  const cluster = await Cluster.with(THREE, ["data", "wal"], replicas(2));
  cluster.create("wiki", ["pages"]);
  await cluster.run();
  cluster.perform("repository.remove", {});
  const { id } = cluster.perform("volume.move", { name: "data", from: "n2", to: "n3" });
  for (const name of ["data", "wal"]) cluster.put("n3", name);
  cluster.perform("volume.moved", { id, result: {} });
  const aside = {
    name: "wal",
    time: timeText(cluster.nowMs),
    nodeId: "n2",
    names: ["data", "pages", "wal"],
  };
  const plan = planAsideRestore(cluster.store, aside);
  assert.deepEqual(plan.restores[0]!.Parts.map(({ Name }) => Name), ["data", "wal"]);
  await cluster.restore(plan);
  assert.deepEqual(cluster.places("db"), ["n1", "n2"]);
});

Deno.test("a restore on a node of another version is refused", async () => {
  const cluster = await Cluster.with(["n1"], ["data", "wal"]);
  cluster.backUp();
  const [planned] = cluster.plan().restores;
  cluster.updateNode(
    "n1",
    (node) => ({ ...node, Description: { ...node.Description, Levels: levelsFor(FORMAT - 1) } }),
  );
  assert.match(told(cluster.plan()).join(), /^node n1 has a version .*: upgrade it first/);
  assert.throws(() => cluster.begin(planned!), /n1 has a version .*: upgrade it first/);
});

Deno.test("replicas that began on one node of a new cluster get their own data and nodes", async () => {
  const old = await Cluster.with(THREE, ["data", "wal"], replicas(3));
  for (const nodeId of THREE) old.backUp({ nodeId });
  const cluster = await Cluster.with(["a"], ["data", "wal"], replicas(3));
  assert.deepEqual(cluster.places("db"), ["a", "a", "a"]);
  cluster.snapshots = old.snapshots.map((snapshot) => ({ ...snapshot, Foreign: true }));
  assert.match(told(cluster.plan({})).join(), /too few nodes for volume data of db.2/);
  for (const id of ["b", "c"]) cluster.join(id);
  assert.deepEqual(told(cluster.plan({})), [
    "db.2: data,wal of n2 to b",
    "db.3: data,wal of n3 to c",
    "db.1: data,wal of n1 to a",
  ]);
  await cluster.restore(cluster.plan({}));
  assert.deepEqual(cluster.places("db"), ["a", "b", "c"]);
});

Deno.test("the schedule follows a replica whose copy has taken over", async () => {
  const cluster = await Cluster.with(THREE, ["data"], replicas(2));
  cluster.schedule();
  assert.deepEqual(cluster.night(), ["n1", "n2"]);
  cluster.perform("volume.update", { name: "data", plan: { Count: 2 } });
  const copy = { NodeID: "n3", From: "n1", At: timeText(cluster.nowMs), Bytes: 1 };
  cluster.perform("volume.copied", { name: "data", copy });
  cluster.lose("n1");
  await cluster.run();
  cluster.perform("volume.take-over", { name: "data", nodeId: "n3" });
  cluster.put("n3", "data");
  cluster.perform("volume.taken-over", { names: ["data"], nodeId: "n3" });
  await cluster.run();
  assert.deepEqual(cluster.night(), ["n2", "n3"]);
});
