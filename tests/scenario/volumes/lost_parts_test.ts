/** An app with a standby loses one volume, while the rest of its data is intact. */
import assert from "node:assert/strict";
import { dueFailovers } from "@/src/core/data/failover/failovers.ts";
import { withPlannedStops } from "@/src/core/data/failover/planned_stops.ts";
import { Cluster } from "./standby_cluster.ts";

const APP = { db: "volumes: [db:/d]", search: "volumes: [logs:/d]" };
const DAY_MS = 24 * 3_600_000;

const appWithCopy = async () => await (await new Cluster().up(APP)).withStandby();

/** Lets time pass, and stores the planned stops as the leader's loop does. */
async function settle(cluster: Cluster): Promise<void> {
  await cluster.run(10_000);
  cluster.write((tx) => {
    for (const volume of [...tx.all("volume")]) {
      tx.update("volume", withPlannedStops(tx, volume, cluster.nowMs));
    }
  });
  await cluster.run(10_000);
}

Deno.test("the lost volume of a stopped service leaves the running database alone", async () => {
  const cluster = await appWithCopy();
  cluster.scale("s_search", 0);
  await settle(cluster);
  cluster.disks.get("n1")!.delete("s_logs");
  await settle(cluster);
  assert.deepEqual(cluster.places("s_db"), ["n1"]);
  cluster.scale("s_search", 1);
  await settle(cluster);
  assert.deepEqual(cluster.places("s_db"), ["n1"]);
  assert.match(cluster.places("s_search")[0]!, /fleet volume reset s_logs/);
  assert.deepEqual(dueFailovers(cluster.store, cluster.nowMs), []);
});

Deno.test("only a recent copy replaces intact data without a person", async () => {
  const cluster = await appWithCopy();
  cluster.disks.get("n1")!.delete("s_logs");
  await settle(cluster);
  assert.deepEqual(cluster.places("s_db"), ["n1"], "no failover comes while search runs");
  const [search] = cluster.tasks(cluster.store.byName("service", "s_search")!.ID);
  const Status = { ...search!.Status, State: "failed" } as const;
  cluster.write((tx) => tx.update("task", { ...search!, Status }));
  await settle(cluster);
  assert.match(cluster.places("s_db")[0]!, /^waits, because volume s_logs is lost/);
  assert.equal(dueFailovers(cluster.store, cluster.nowMs).length, 1);
  assert.deepEqual(dueFailovers(cluster.store, cluster.nowMs + DAY_MS), []);
});
