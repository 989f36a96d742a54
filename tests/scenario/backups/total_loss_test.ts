/** A cluster comes back on a new machine after the loss of all others. */
import assert from "node:assert/strict";
import { backupTrouble, goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { stackStatus } from "@/src/features/backups/schedules/core/stack_backup_status.ts";
import { doubtVolumes } from "@/src/features/backups/recovery/core/doubt_volumes.ts";
import { slotsOn } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { planRecovery } from "@/src/features/backups/recovery/core/recovery_plan.ts";
import { beginAfterLoss } from "@/src/features/backups/recovery/core/total_loss.ts";
import type { PlannedRestore, Snapshot } from "@/src/features/backups/records/model/snapshot.ts";
import { timeText } from "@/src/model/meta.ts";
import type { NodeData, VolumePolicy } from "@/src/model/data/volume.ts";
import { DataCluster } from "../../support/data_cluster.ts";
import {
  formerLinks,
  formerMounts,
  unsavedPaths,
} from "@/src/features/backups/recovery/core/former_paths.ts";
import { dropJobs } from "@/src/features/volumes/jobs/core/drop_jobs.ts";

/** `n1` is the manager. Each snapshot's id ends with the number of its node. */
class Cluster extends DataCluster {
  snapshots: Snapshot[] = [];

  constructor(policy: VolumePolicy = "stay") {
    super(["n1", "n2"], policy);
    this.perform("repository.set", { url: "/nas", password: "a long password", env: {} });
  }

  backUp(Volume: string, Node: string): void {
    const ID = `${String(this.snapshots.length).padStart(7, "0")}${Node.at(-1)}`;
    const Slots = slotsOn(this.store, Volume, Node);
    this.snapshots.unshift({ ID, Volume, Node, Time: timeText(this.nowMs), Slots });
  }

  async loseAll(disk = new Map<string, NodeData>()): Promise<void> {
    this.write((tx) => {
      dropJobs(tx);
      doubtVolumes(tx);
      beginAfterLoss(tx, "n1", { snapshots: this.snapshots, files: [] });
    });
    this.disks.clear();
    this.disks.set("n1", disk);
    this.updateNode("n1", (node) => ({ ...node, Status: { State: "ready" } }));
    this.changeLeader();
    await this.run();
  }

  plan = () => planRecovery(this.store, this.snapshots);

  begin({ NodeID: nodeId, Parts: parts }: PlannedRestore): { name: string; id: string } {
    const { Name: name } = parts[0]!;
    return { name, ...this.perform("volume.start-job", { name, kind: "restore", nodeId, parts }) };
  }

  /** Runs the planned restores, and says which node's snapshot went where. */
  async recover(): Promise<string[]> {
    const { Restores } = this.plan();
    for (const restore of Restores) {
      const job = this.begin(restore);
      for (const { Name } of restore.Parts) this.put(restore.NodeID, Name);
      this.perform("job.ended", { id: job.id, result: {} });
    }
    await this.run();
    return Restores.map(({ Node, Parts: [part] }) =>
      `${part!.Name} of n${part!.Snapshot!.at(-1)} to ${Node}`
    );
  }

  /** The data that tasks or restores have made on all machines. */
  made = () => [...this.disks.values()].flatMap((disk) => [...disk.keys()]).sort();
}

for (const policy of ["stay", "anywhere"] as const) {
  Deno.test(`no task starts before its data is back, under the policy ${policy}`, async () => {
    const cluster = new Cluster(policy);
    cluster.create("a", ["one"], { where: "==n1" });
    cluster.create("b", ["/srv/two"], { where: "==n1" });
    cluster.create("c", ["three"], { where: "!=n1" });
    cluster.create("web", []);
    await cluster.run();
    for (const name of ["one", "/srv/two"]) cluster.backUp(name, "n1");
    cluster.backUp("three", "n2");
    await cluster.loseAll();
    assert.deepEqual([cluster.made(), cluster.places("web")], [[], ["n1"]]);
    assert.equal(cluster.advice("a"), "fleet volume restore one");
    assert.deepEqual(cluster.plan().Waiting, [
      "volume three of c.1 needs an active node with node.hostname!=n1",
    ]);
    assert.deepEqual(await cluster.recover(), ["/srv/two of n1 to n1", "one of n1 to n1"]);
    assert.deepEqual([cluster.places("a"), cluster.places("b")], [["n1"], ["n1"]]);

    cluster.join("n3");
    await cluster.run();
    assert.deepEqual(cluster.made(), ["/srv/two", "one"]);
    assert.deepEqual(await cluster.recover(), ["three of n2 to n3"]);
    assert.deepEqual(cluster.places("c"), ["n3"]);
    assert.deepEqual(cluster.plan(), {
      Restores: [],
      Stacks: [],
      Notes: [],
      Running: [],
      Waiting: [],
      Lost: [],
    });
  });
}

Deno.test("a global service waits on each node with an old name, and gets that node's data", async () => {
  const cluster = new Cluster();
  cluster.create("log", ["data"], { Mode: { Global: {} } });
  await cluster.run();
  for (const node of ["n1", "n2"]) cluster.backUp("data", node);
  await cluster.loseAll();
  assert.deepEqual(cluster.made(), []);
  assert.deepEqual(cluster.plan().Waiting, ["volume data of n2 needs a node with the name n2"]);
  assert.deepEqual(await cluster.recover(), ["data of n1 to n1"]);
  cluster.join("n9", new Map(), "n2");
  await cluster.run();
  assert.deepEqual(cluster.made(), ["data"]);
  assert.deepEqual(await cluster.recover(), ["data of n2 to n2"]);
  assert.deepEqual(await cluster.recover(), []);
});

Deno.test("an app with more paths than one job takes comes back, and starts with the last", async () => {
  const cluster = new Cluster();
  const names = Array.from({ length: 130 }, (_, i) => `/srv/${"long".repeat(20)}/${i}`);
  cluster.create("app", names, { where: "==n1" });
  await cluster.run();
  for (const name of names) cluster.backUp(name, "n1");
  await cluster.loseAll();
  const [first] = cluster.plan().Restores;
  const job = cluster.begin(first!);
  for (const { Name } of first!.Parts) cluster.put("n1", Name);
  cluster.perform("job.ended", { id: job.id, result: {} });
  await cluster.run();
  assert.equal(cluster.made().length, first!.Parts.length);
  await cluster.recover();
  assert.deepEqual([cluster.made(), cluster.places("app")], [names.toSorted(), ["n1"]]);
});

Deno.test("a repeated recovery follows a running restore, and keeps each restored replica", async () => {
  const cluster = new Cluster();
  cluster.create("db", ["data"], { Mode: { Replicated: { Replicas: 2 } } });
  await cluster.run();
  for (const node of ["n1", "n2"]) cluster.backUp("data", node);
  await cluster.loseAll();
  const job = cluster.begin(cluster.plan().Restores[0]!);
  assert.deepEqual(cluster.plan().Running, [{ ID: job.id, Name: "data" }]);
  assert.deepEqual(cluster.plan().Restores, []);
  cluster.perform("job.ended", { id: job.id, result: { Problem: "the disk is full" } });
  assert.deepEqual(await cluster.recover(), ["data of n1 to n1"]);
  assert.match(
    cluster.plan().Waiting.join(),
    /^volume data of db.\d needs an active node of its own$/,
  );
  cluster.join("n3");
  assert.deepEqual(await cluster.recover(), ["data of n2 to n3"]);
  assert.deepEqual(cluster.places("db").sort(), ["n1", "n3"]);
});

Deno.test("a stack's data comes from one moment, also if a part waits for another machine", async () => {
  const cluster = new Cluster();
  cluster.create("a", ["one"], { where: "==n1" });
  cluster.create("b", ["two"], { where: "!=n1" });
  await cluster.run();
  cluster.backUp("one", "n1");
  cluster.backUp("two", "n2");
  cluster.snapshots = cluster.snapshots.map((each) => ({ ...each, Stack: "shop", Moment: "m1" }));
  await cluster.run();
  cluster.backUp("two", "n2");
  await cluster.loseAll();
  await cluster.recover();
  cluster.join("n3");
  assert.equal(cluster.plan().Restores[0]!.Parts[0]!.Snapshot, "00000012");
});

Deno.test("a second loss in the middle of a recovery forgets no data", async () => {
  const cluster = new Cluster("anywhere");
  cluster.create("db", ["data"], { Mode: { Replicated: { Replicas: 2 } } });
  await cluster.run();
  for (const node of ["n1", "n2"]) cluster.backUp("data", node);
  await cluster.loseAll();
  await cluster.recover();
  await cluster.loseAll();
  cluster.join("n3");
  await cluster.run();
  assert.deepEqual(cluster.made(), []);
  assert.deepEqual((await cluster.recover()).sort(), ["data of n1 to n1", "data of n2 to n3"]);
});

Deno.test("data without a backup waits for a reset, unless its service may start anywhere", async () => {
  const cluster = new Cluster();
  cluster.create("db", ["data"], { where: "==n1" });
  cluster.create("cache", ["cache"], { Labels: { "io.fleet.volumes": "anywhere" } });
  await cluster.run();
  cluster.snapshots.push({ ID: "00000009", Volume: "data", Time: "2026-01-01", Foreign: true });
  const foreign = cluster.snapshots.splice(0);
  await cluster.loseAll();
  cluster.snapshots = foreign;
  assert.deepEqual(cluster.made(), ["cache"]);
  assert.deepEqual(cluster.plan().Restores, []);
  assert.deepEqual(cluster.plan().Lost, [
    "volume data of db.1 has no backup: to start without it, run fleet volume reset data",
  ]);
  cluster.perform("volume.reset", { name: "data" });
  await cluster.run();
  assert.deepEqual([cluster.places("db"), cluster.plan().Lost], [["n1"], []]);
});

Deno.test("data that has survived on its disk is used, and not replaced by its backup", async () => {
  const cluster = new Cluster();
  cluster.create("a", ["one"], { where: "==n1" });
  cluster.create("b", ["two"], { where: "==n2" });
  cluster.create("c", ["/srv/cloned"], { where: "==n1" });
  await cluster.run();
  for (const name of ["one", "/srv/cloned"]) cluster.backUp(name, "n1");
  cluster.backUp("two", "n2");
  cluster.put("n1", "/srv/cloned");
  const [first, second] = [cluster.disks.get("n1")!, cluster.disks.get("n2")!];
  await cluster.loseAll(first);
  cluster.join("n9", second, "n2");
  await cluster.run();
  await cluster.run();
  assert.deepEqual([cluster.places("a"), cluster.places("b")], [["n1"], ["n9"]]);
  assert.match(cluster.places("c")[0]!, /^waits for \/srv\/cloned, which was lost with n1/);
  assert.deepEqual(await cluster.recover(), ["/srv/cloned of n1 to n1"]);
});

Deno.test("a reset accepts other data that a person has put in place", async () => {
  const cluster = new Cluster();
  cluster.create("db", ["/srv/db"], { where: "==n1" });
  await cluster.run();
  await cluster.loseAll();
  cluster.put("n1", "/srv/db");
  await cluster.run();
  cluster.perform("volume.reset", { name: "/srv/db" });
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n1"]);
});

Deno.test("a deployment that may start empty ends the wait, too", async () => {
  const cluster = new Cluster();
  cluster.create("db", ["data"], { where: "==n1" });
  await cluster.run();
  await cluster.loseAll();
  cluster.perform("volume.reset", { name: "data", nodeId: "n1" });
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n1"]);
});

Deno.test("services that need another machine or a path of the host are named", async () => {
  const cluster = new Cluster();
  cluster.create("web", ["/srv/media:ro"], { where: "==n2" });
  await cluster.run();
  await cluster.loseAll();
  assert.deepEqual(cluster.plan().Waiting, [
    "service web needs an active node with node.hostname==n2",
  ]);
  assert.deepEqual([...unsavedPaths(cluster.store)], [["/srv/media", ["web"]]]);
});

for (const Name of ["/srv/tank/a", "/home/ann/link"]) {
  const Path = "/srv/tank/a";
  Deno.test(`a recovery knows the disk and the link of a worker's lost folder ${Name}`, async () => {
    const cluster = new Cluster();
    cluster.create("a", [Name], { where: "!=n1" });
    await cluster.run();
    cluster.backUp(Name, "n2");
    cluster.write((tx) => {
      const volume = tx.get("volume", Name)!;
      const Traits = { Path, Mounts: ["/srv/tank", "/mnt/behind"] };
      tx.update("volume", { ...volume, Places: volume.Places.map((one) => ({ ...one, Traits })) });
    });
    await cluster.loseAll();
    cluster.join("n3");
    assert.deepEqual(formerMounts(cluster.store, cluster.plan().Restores[0]!), ["/srv/tank"]);
    assert.deepEqual(
      formerLinks(cluster.store, cluster.plan().Restores[0]!),
      Name === Path ? [] : [{ Name, Path }],
    );
  });
}

for (const Stack of [undefined, "shop"]) {
  Deno.test(`a recovered cluster knows the newest backup of a ${Stack ? "stack" : "volume"}`, async () => {
    const cluster = new Cluster();
    cluster.create("shop_db", ["data"], { Labels: { [STACK_LABEL]: "shop" } });
    await cluster.run();
    for (const Moment of ["aaaaaaaa", "bbbbbbbb"]) {
      cluster.backUp("data", cluster.places("shop_db")[0]!);
      if (Stack) cluster.snapshots[0] = { ...cluster.snapshots[0]!, Stack, Moment };
      cluster.nowMs += 1_000;
    }
    await cluster.loseAll();
    await cluster.recover();
    const volume = () => cluster.store.get("volume", "data")!;
    const status = () => stackStatus(cluster.store, "shop", cluster.nowMs);
    const trouble = () =>
      Stack ? status().Problem : backupTrouble(cluster.store, volume(), cluster.nowMs);
    assert.equal(goodBackup(volume())?.Snapshot, cluster.snapshots[0]!.ID);
    assert.equal(status().GoodBackup?.Backup, Stack && "bbbbbbbb");
    assert.equal(trouble(), undefined);
    cluster.perform("repository.set", { url: "/usb", password: "another password", env: {} });
    assert.match(trouble()!, /no backup since the repository was changed/);
  });
}
