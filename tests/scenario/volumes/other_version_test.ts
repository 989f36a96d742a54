/** Data beside a node that runs another version of fleet. */
import assert from "node:assert/strict";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";
import { Cluster } from "./standby_cluster.ts";

Deno.test("no failover begins on a node that could not put its copy in place", async () => {
  const cluster = await (await new Cluster().up({ db: "volumes: [/srv/db:/db]" })).withStandby();
  const { Description } = cluster.store.get("node", "n2")!;
  cluster.set("n2", { Description: { ...Description, Levels: levelsFor(FORMAT - 1) } });
  cluster.lose("n1");
  await cluster.run();
  assert.throws(
    () => cluster.perform("volume.take-over", { name: "/srv/db", nodeId: "n2" }),
    /n2 has a version of fleet that is too old for a failover/,
  );
  assert(!cluster.store.get("volume", "/srv/db")!.Places.some(({ Adopting }) => Adopting));
});
