import assert from "node:assert/strict";
import { DataCluster } from "@/tests/support/data_cluster.ts";
import { assignmentsOf } from "@/src/core/dispatcher/assignments.ts";
import { findReach } from "@/src/core/dispatcher/reach.ts";
import type { Volume } from "@/src/model/data/volume.ts";

const FOLDER = "/srv/db";
const record = (change: Partial<Volume>) => (cluster: DataCluster) =>
  cluster.write((tx) => tx.update("volume", { ...tx.get("volume", FOLDER)!, ...change }));

const CHANGES: Record<string, (cluster: DataCluster) => void> = {
  "copies": record({ CopyPlan: { Count: 2, EveryMs: 60_000, TakeOverMs: 0 } }),
  "a move": record({ Move: { ID: "m", From: "a", To: "b", Phase: "copy", StartedAt: "" } }),
  "a network file system": record({ Places: [{ NodeID: "a", Shared: true }] }),
  "the label anywhere": (cluster) =>
    cluster.change("db", (spec) => ({ ...spec, Labels: { "fleet.volumes": "anywhere" } })),
  "the policy anywhere": (cluster) =>
    cluster.write((tx) =>
      tx.update("cluster", { ...tx.get("cluster", "cluster")!, Policy: { Volumes: "anywhere" } })
    ),
};

for (const [name, change] of Object.entries(CHANGES)) {
  Deno.test(`a node loses a task's anchor with ${name}`, async () => {
    const cluster = new DataCluster(["a"], "stay");
    const { store } = cluster;
    const anchors = () =>
      [...assignmentsOf(store, "a").values()].flatMap((item) =>
        item.kind === "anchor" ? [item.births] : []
      );
    cluster.put("a", FOLDER, { birth: "then" });
    cluster.create("db", [FOLDER, "rows"]);
    await cluster.run();
    let told = anchors();
    assert.deepEqual(told, [{ [FOLDER]: "then" }]);
    store.onApply((changes) =>
      findReach(store, changes, (_, part) => told = part ? told : anchors())
    );
    change(cluster);
    assert.deepEqual(told, []);
  });
}
