/** A volume that has no files yet fails over like any other. */
import assert from "node:assert/strict";
import { timeText } from "@/src/model/meta.ts";
import { DataCluster } from "../../support/data_cluster.ts";

Deno.test("a task starts on the copy of its empty volume, and does not wait for the lost one", async () => {
  const cluster = new DataCluster(["n1"], "stay");
  cluster.create("db", ["data"]);
  await cluster.run();
  cluster.join("n2");
  const CopyPlan = { Count: 2, EveryMs: 60_000, TakeOverMs: 0 };
  const Copies = [{ NodeID: "n2", From: "n1", At: timeText(cluster.nowMs), Bytes: 0 }];
  cluster.write((tx) => tx.update("volume", { ...tx.get("volume", "data")!, CopyPlan, Copies }));
  cluster.lose("n1");
  await cluster.run();

  cluster.perform("volume.take-over", { name: "data", nodeId: "n2" });
  cluster.perform("volume.taken-over", { names: ["data"], nodeId: "n2" });
  // The node reports the volume before the task has a node.
  cluster.put("n2", "data", { isEmpty: true });
  const exact = { data: [...cluster.disks.get("n2")!.values()], folders: [] };
  cluster.perform("volume.report", { nodeId: "n2", volumes: [], exact });
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n2"]);
});
