/** After a loss, the advice ranks all sources by how little they lose, and its commands work. */
import assert from "node:assert/strict";
import { recoveries } from "@/src/core/problems/recoveries.ts";
import { STACK_LABEL } from "@/src/core/data/location/task_data.ts";
import { planAsideRestore } from "@/src/features/backups/restore/core/aside_plan.ts";
import { timeText } from "@/src/model/meta.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { AsideData } from "@/src/model/data/volume.ts";
import { DataCluster } from "../../support/data_cluster.ts";

const BOTH = ["data", "wal"];

class Cluster extends DataCluster {
  /** A database on n1, with its data and its log. */
  static async with(spec: ServiceSpec = {}): Promise<Cluster> {
    const cluster = new Cluster(["n1", "n2", "n3"], "stay");
    cluster.perform("repository.set", { url: "/nas", password: "a long password", env: {} });
    cluster.create("db", BOTH, spec);
    await cluster.run();
    return cluster;
  }

  /** Lets a minute pass, and returns the time. */
  async later(): Promise<string> {
    await this.run();
    return timeText(this.nowMs);
  }

  backUp(): void {
    const { id } = this.perform("volume.start-job", { name: "data", kind: "backup", nodeId: "n1" });
    this.perform("job.ended", { id, result: { Backup: "11111111" } });
  }

  setAside(Time: string, more: Partial<AsideData> = {}, names = BOTH): void {
    const aside = [{ NodeID: "n2", Time, At: Time, Kind: "moved", ...more } as const];
    this.perform("volume.aside", { lists: names.map((name) => ({ name, aside })) });
  }

  async kinds(): Promise<unknown[]> {
    await this.run();
    return [...this.store.waitingTasks()][0]!.Wait!.Ways!.map(({ Kind }) => Kind);
  }
}

Deno.test("set-aside data on another node comes before an older backup, and its command works", async () => {
  const cluster = await Cluster.with();
  cluster.backUp();
  const time = await cluster.later();
  cluster.lose("n1");
  cluster.setAside(time);
  assert.deepEqual(await cluster.kinds(), ["aside", "backup", "reset"]);
  assert.ok(cluster.advice("db").endsWith(`on n2: fleet volume restore --node n2 data@${time}`));
  const wish = { name: "data", time, nodeId: "n2", names: BOTH };
  const { NodeID: nodeId, Parts: parts } = planAsideRestore(cluster.store, wish).restores[0]!;
  const job = cluster.perform("volume.start-job", { name: "data", kind: "restore", nodeId, parts });
  for (const name of BOTH) cluster.put("n2", name);
  cluster.perform("job.ended", { id: job.id, result: {} });
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n2"]);
});

Deno.test("sources are ranked by their last write, and not by when they were set aside", async () => {
  const cluster = await Cluster.with();
  const written = await cluster.later();
  cluster.perform("volume.update", { name: "data", plan: { Count: 2, TakeOverMs: 0 } });
  const copy = { NodeID: "n3", From: "n1", At: await cluster.later(), Bytes: 1 };
  for (const name of BOTH) cluster.perform("volume.copied", { name, copy });
  await cluster.later();
  cluster.backUp();
  cluster.setAside(await cluster.later(), { At: written, Kind: "replaced" });
  cluster.lose("n1");
  assert.deepEqual(await cluster.kinds(), ["backup", "copy", "aside", "reset"]);
});

Deno.test("no source is advised that is partial, out of reach, or may be another replica's", async () => {
  const cluster = await Cluster.with();
  cluster.backUp();
  cluster.perform("repository.remove", {});
  const time = await cluster.later();
  cluster.lose("n1");
  cluster.setAside(time, {}, ["data"]);
  assert.deepEqual(await cluster.kinds(), ["reset"]);
  cluster.setAside(time);
  cluster.lose("n2");
  assert.deepEqual(await cluster.kinds(), ["reset"]);

  const two = await Cluster.with({ Mode: { Replicated: { Replicas: 2 } } });
  two.setAside(time, { NodeID: "n3" });
  two.lose("n1");
  assert.deepEqual(await two.kinds(), ["reset"]);
});

Deno.test("a backup that no node can take says what to do first", async () => {
  const cluster = await Cluster.with();
  cluster.backUp();
  for (const id of ["n1", "n2", "n3"]) cluster.lose(id);
  await cluster.run();
  assert.match(cluster.advice("db"), /add a node with restic .*, and restore the backup of /);
});

Deno.test("an app has one way out, which starts empty only what has no source", async () => {
  const Labels = { [STACK_LABEL]: "shop" };
  const cluster = await Cluster.with({ Labels });
  cluster.create("dump", ["data:ro"], { Labels });
  cluster.create("files", ["media"], { Labels, where: "==n1" });
  cluster.create("wiki", ["pages"], { where: "==n1" });
  await cluster.run();
  cluster.backUp();
  cluster.lose("n1");
  await cluster.run();
  const found = recoveries(cluster.store, cluster.nowMs);
  assert.deepEqual(
    found.map(({ ID, Steps }) => [ID, ...Steps.map(({ Kind, Names }) => `${Kind} ${Names}`)]),
    [["stack/shop", "backup data,wal", "reset media"], ["service/wiki", "reset pages"]],
  );
});
