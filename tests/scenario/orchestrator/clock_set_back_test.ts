/** A slot's newest task stays the newest after the cluster's clock was set back. */
import assert from "node:assert/strict";
import { isLive } from "@/src/core/orchestrator/slots.ts";
import { DataCluster } from "../../support/data_cluster.ts";

const HOUR_MS = 3_600_000;

async function afterFailureAndStep(): Promise<DataCluster> {
  const cluster = new DataCluster(["n1"]);
  const RestartPolicy = { Condition: "on-failure" } as const;
  cluster.addService({
    Name: "import",
    TaskTemplate: { ContainerSpec: { Image: "good:1" }, RestartPolicy },
  });
  await cluster.run();
  cluster.nowMs -= HOUR_MS;
  await endProgram(cluster, "failed");
  return cluster;
}

async function endProgram(cluster: DataCluster, State: "failed" | "complete"): Promise<void> {
  cluster.report(cluster.tasks().find(isLive)!.ID, { State });
  await cluster.run();
}

Deno.test("a program that has done its work after the step does not run again", async () => {
  const cluster = await afterFailureAndStep();
  await endProgram(cluster, "complete");
  assert.deepEqual(cluster.tasks().filter(isLive), []);
});

Deno.test("the history keeps the tasks from after the step, in their order", async () => {
  const cluster = await afterFailureAndStep();
  const ids: string[] = [];
  for (let i = 0; i < 5; i++) {
    await endProgram(cluster, "failed");
    ids.push(cluster.tasks().find(isLive)!.ID);
  }
  const oldestFirst = cluster.tasks().sort((a, b) => a.CreatedAt < b.CreatedAt ? -1 : 1);
  assert.deepEqual(oldestFirst.map(({ ID }) => ID), ids);
});

Deno.test("a node that returns keeps its task, although the slot was elsewhere before the step", async () => {
  const cluster = new DataCluster(["n1"]);
  cluster.create("web", []);
  await cluster.run();
  cluster.join("n2");
  cluster.updateNode("n1", (node) => ({ ...node, Spec: { ...node.Spec, Availability: "drain" } }));
  await cluster.run();
  const { ID } = cluster.tasks().find(isLive)!;
  cluster.nowMs -= HOUR_MS;
  await cluster.run();
  cluster.lose("n2");
  // The leader's next pass comes a moment later.
  cluster.nowMs += 50;
  await cluster.run();
  cluster.setNodeState("n2", "ready");
  await cluster.run();
  assert.deepEqual(cluster.tasks().filter(isLive).map(({ ID }) => ID), [ID]);
});
