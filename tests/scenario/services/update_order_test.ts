/**
 * Tests overriding a service's update order for a single update, for example with start-first. The
 * managers keep using the override until the update ends, even if the client disconnects.
 */
import assert from "node:assert/strict";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { TestCluster } from "../../support/test_cluster.ts";

const SPEC: ServiceSpec = {
  Name: "web",
  Labels: {},
  TaskTemplate: { ContainerSpec: { Image: "nginx" } },
  Mode: { Replicated: { Replicas: 3 } },
  UpdateConfig: { Parallelism: 1, Order: "stop-first", Delay: 0 },
};

function update(cluster: TestCluster, order?: "start-first"): void {
  const { ID, Version, Spec } = cluster.service("web");
  const ForceUpdate = (Spec.TaskTemplate?.ForceUpdate ?? 0) + 1;
  cluster.perform("service.update", {
    id: ID,
    version: Version.Index,
    spec: { ...Spec, TaskTemplate: { ...Spec.TaskTemplate, ForceUpdate } },
    ...(order ? { order } : {}),
  });
}

/**
 * Runs the cluster until the update completes. Returns the lowest number of running tasks seen
 * during the update.
 */
async function fewestRunning(cluster: TestCluster): Promise<number> {
  let fewest = Infinity;
  for (let step = 0; step < 500; step++) {
    cluster.settle();
    const running = cluster.tasks("web").filter(({ Status }) => Status.State === "running");
    fewest = Math.min(fewest, running.length);
    const { UpdateStatus: status } = cluster.service("web");
    if (status?.State === "completed") return fewest;
    let moved = false;
    for (const { ID } of cluster.tasks("web")) moved ||= await cluster.agentStep(ID);
    if (!moved) await cluster.advance(1_000, () => cluster.settle());
  }
  throw new Error("the update did not end");
}

Deno.test("an update's own order applies until its end, even after a change of leader", async () => {
  const cluster = new TestCluster();
  for (const id of ["n1", "n2"]) cluster.addNode(id);
  cluster.addService(SPEC);
  await cluster.settleWithAgents();
  update(cluster, "start-first");
  cluster.changeLeader();
  assert.equal(await fewestRunning(cluster), 3);
  const { Spec, PreviousSpec, UpdateStatus } = cluster.service("web");
  assert.deepEqual(Spec.UpdateConfig, SPEC.UpdateConfig);
  assert.deepEqual(PreviousSpec?.UpdateConfig, SPEC.UpdateConfig);
  assert.equal(UpdateStatus?.Order, undefined);
  update(cluster);
  assert.equal(await fewestRunning(cluster), 2, "the next update follows the spec again");
});

Deno.test("an update with an order and nothing to replace ends at once", async () => {
  const cluster = new TestCluster();
  cluster.addNode("n1");
  cluster.addService({ ...SPEC, Mode: { Replicated: { Replicas: 0 } } });
  update(cluster, "start-first");
  await cluster.settleWithAgents();
  assert.equal(cluster.service("web").UpdateStatus?.State, "completed");
});
