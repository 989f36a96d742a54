import assert from "node:assert/strict";
import { LiveWorld } from "./live_world.ts";

Deno.test("a deployment back to one replica waits until that replica is with its project", async () => {
  const db = { image: "app:1", restart: "always" };
  const web = (replicas: number, constraints: string[] = []) => ({
    ...db,
    deploy: { replicas, placement: { constraints } },
  });
  await using world = await LiveWorld.start({ db, web: web(1) }, 3);
  const { sim } = world;
  const tasksOf = (name: string) =>
    [...sim.store.tasksOfService(sim.store.byName("service", name)!.ID)]
      .filter(({ DesiredState }) => ["ready", "running"].includes(DesiredState));
  const home = tasksOf("shop_db")[0]!.NodeID!;
  await world.deploy({ db, web: web(2, [`node.id != ${home}`]) });
  await world.deploy({ db, web: web(2) });
  assert.ok(tasksOf("shop_web").every(({ NodeID }) => NodeID !== home));

  const file = JSON.stringify({ "x-fleet-rules": "compose", services: { db, web: web(1) } });
  const { ok } = await sim.follow(await sim.deploy(file, { Goal: "healthy" }));
  assert.ok(ok);
  const tasks = tasksOf("shop_web").map(({ NodeID, Status }) => `${NodeID} ${Status.State}`);
  assert.deepEqual(tasks, [`${home} running`]);
});
