/** A restore is no fault of the version whose deployment was open at its time. */
import assert from "node:assert/strict";
import type { ControlContext } from "@/src/core/control/context.ts";
import { controlFeatures } from "@/src/core/control/feature.ts";
import { stackRestorer } from "@/src/features/stacks/deploy/core/restore_stack.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { timeText } from "@/src/model/meta.ts";
import { StackWorld } from "../../sim/control/stacks/world.ts";
import { putDeployment } from "@/src/features/stacks/records/core/deployment_job.ts";

const FILE = JSON.stringify({
  "x-fleet-rules": "compose",
  services: { db: { image: "db:1", restart: "always", volumes: ["db:/db"] } },
  volumes: { db: {} },
});

/** The cluster's first write after `fleet restore`. The data has yet to come back. */
const restoreCluster = (world: StackWorld, change: Partial<Deployment> = {}): Promise<void> =>
  world.passWhile(world.managers.write((tx) => {
    putDeployment(tx, { ...tx.get("deployment", "shop.1")!, ...change });
    for (const feature of controlFeatures(tx)) feature.afterRestore?.(tx);
    for (const { Unheard: _, ...node } of [...tx.all("node")]) tx.update("node", node);
    for (const { ID } of [...tx.all("task")]) tx.remove("task", ID);
    const At = timeText(tx.nowMs);
    const Users = [{ Slot: "shop_db.1", At, Stack: "shop", Lasting: true }];
    if (tx.get("volume", "shop_db")) tx.remove("volume", "shop_db");
    const Places = [{ NodeID: "lost", NodeName: "n2", Filled: true, UsedAt: At, Users }];
    tx.create("volume", { ID: "shop_db", Places, Awaited: [{ Node: "n2", Slots: ["shop_db.1"] }] });
  }));

Deno.test("a restored cluster keeps the verdict of its backup while the data is away", async () => {
  await using world = await StackWorld.start();
  const job = await world.deploy(FILE);
  await world.follow(job);
  await restoreCluster(world);
  await world.pass(400);
  assert.deepEqual([world.running("shop_db"), world.record(job).Result], [[], "converged"]);
});

Deno.test("a restored cluster gives no verdict on a deployment that had none", async () => {
  await using world = await StackWorld.start();
  world.programs["db:1"] = () => ({ pull: 30 });
  const job = await world.deploy(FILE);
  await world.pass(10);
  await restoreCluster(world, { Until: timeText(world.time.now()) });
  await world.pass(400);
  const { Result, Reason } = world.record(job);
  assert.deepEqual([Result, Reason], [
    "cancelled",
    "the cluster was restored from a backup that has no result of this deployment",
  ]);
});

Deno.test("the restore of a stack does not fail the version that it stops", async () => {
  await using world = await StackWorld.start();
  const job = await world.deploy(FILE);
  await world.follow(job);
  await world.passWhile(world.managers.write((tx) => {
    stackRestorer.stop({ tx, nowMs: tx.nowMs } as ControlContext, "shop");
  }));
  await world.pass(400);
  assert.deepEqual([world.running("shop_db"), world.record(job).Result], [[], "converged"]);
});
