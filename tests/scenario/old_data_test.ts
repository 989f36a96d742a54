/** Data that tasks have left behind never comes back into use by surprise. */
import assert from "node:assert/strict";
import { dataAdvice } from "../../src/model/data_waits.ts";
import { timeText } from "../../src/model/meta.ts";
import { DataCluster } from "../support/data_cluster.ts";

/** A database that a copy has taken from n1 to n2. n1 is back with the old data, and n2 is lost. */
async function lostTwice(nodes: string[]): Promise<DataCluster> {
  const cluster = new DataCluster(nodes, "stay");
  cluster.create("db", ["data"]);
  await cluster.run();
  cluster.perform("volume.update", { name: "data", plan: { Count: 2, TakeOverMs: 0 } });
  const copy = { NodeID: "n2", From: "n1", At: timeText(cluster.nowMs), Bytes: 1 };
  cluster.perform("volume.copied", { name: "data", copy });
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
  assert.match(cluster.places("db")[0]!, /; start empty: fleet volume reset data$/);
  cluster.perform("volume.reset", { name: "data" });
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n3"]);
});

Deno.test("a task promises no empty start if only nodes with older data are left", async () => {
  const cluster = await lostTwice(["n1", "n2"]);
  const [reason = ""] = cluster.places("db");
  assert.match(reason, /; start with older data on n1: fleet volume reset data$/);
  assert.doesNotMatch(dataAdvice(reason)!.advice, /reset/);
  cluster.perform("volume.reset", { name: "data" });
  await cluster.run();
  assert.deepEqual(cluster.places("db"), ["n1"]);
});
