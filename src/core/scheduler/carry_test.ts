import assert from "node:assert/strict";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { roomFor } from "./carry.ts";

Deno.test("there is room for as many more tasks as nodes have free GPUs, which have names", async () => {
  const cluster = new TestCluster();
  for (const [id, gpus] of [["n1", ["a", "b"]], ["n2", ["c"]]] as const) {
    const GenericResources = gpus.map((Value) => ({ NamedResourceSpec: { Kind: "gpu", Value } }));
    cluster.addNode(id, {
      Description: { Hostname: id, Resources: { NanoCPUs: 4e9, GenericResources } },
    });
  }
  const one = { DiscreteResourceSpec: { Kind: "gpu", Value: 1 } };
  cluster.addService({
    Name: "app",
    TaskTemplate: {
      ContainerSpec: { Image: "app:1" },
      Resources: { Reservations: { GenericResources: [one] } },
    },
  });
  await cluster.settleWithAgents();
  const [task] = cluster.tasks("app");
  assert.equal(task?.Status.State, "running");
  assert.equal(roomFor(cluster.store, task, 9, cluster.nowMs).more, 2);
});
