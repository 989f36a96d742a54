import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";

Deno.test("a pass sees the nodes that were added and removed since the last pass", () => {
  const cluster = new TestCluster();
  const { NodeID: _, ...pending } = makeTask("t1", { Status: { State: "pending" } });
  cluster.write((tx) => tx.create("task", pending));
  const chosen = () =>
    cluster.scheduler.schedule(cluster.store, cluster.nowMs).changes.map((change) =>
      change.op === "update" && change.table === "task" ? change.object.NodeID : undefined
    );
  cluster.addNode("b");
  assert.deepEqual(chosen(), ["b"]);
  cluster.addNode("a");
  assert.deepEqual(chosen(), ["a"]);
  cluster.write((tx) => tx.remove("node", "a"));
  assert.deepEqual(chosen(), ["b"]);
});
