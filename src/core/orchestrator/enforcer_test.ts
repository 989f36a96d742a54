import assert from "node:assert/strict";
import { TestCluster } from "@/tests/support/test_cluster.ts";

Deno.test("a node's change does not reject a successor that waits for its predecessor's resources", async () => {
  const cluster = new TestCluster();
  cluster.addNode("n1");
  cluster.addService({
    Name: "web",
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: {
      ContainerSpec: { Image: "good:1" },
      Resources: { Reservations: { NanoCPUs: 3e9 } },
    },
  });
  await cluster.settleWithAgents();
  cluster.updateService("web", (spec) => ({
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { Image: "good:2" } },
  }));
  cluster.settle();
  const states = () => cluster.tasks("web").map(({ Status }) => Status.State);
  assert.deepEqual(states(), ["running", "assigned"]);
  cluster.updateNode("n1", (node) => ({ ...node, Spec: { ...node.Spec, Labels: { a: "b" } } }));
  cluster.settle();
  assert.deepEqual(states(), ["running", "assigned"]);
  // When the node's resources shrink below what a task needs, the task is rejected.
  cluster.updateNode("n1", (node) => ({
    ...node,
    Description: { ...node.Description, Resources: { NanoCPUs: 2e9 } },
  }));
  cluster.look();
  assert.equal(states()[0], "rejected");
});

Deno.test("a node loses unfit tasks even while another task leaves for a volume that moves", async () => {
  const cluster = new TestCluster();
  const Labels = { disk: "ssd" };
  cluster.addNode("n1", { Spec: { Labels, Role: "worker", Availability: "active" } });
  const Mounts = [{ Type: "volume" as const, Source: "data", Target: "/data" }];
  cluster.addService({ Name: "db", TaskTemplate: { ContainerSpec: { Image: "good:1", Mounts } } });
  const Placement = { Constraints: ["node.labels.disk==ssd"] };
  cluster.addService({
    Name: "web",
    TaskTemplate: { ContainerSpec: { Image: "good:1" }, Placement },
  });
  await cluster.settleWithAgents();
  const Move = { ID: "m", From: "n1", To: "n2", Phase: "switch", StartedAt: "" } as const;
  cluster.write((tx) => tx.update("volume", { ...tx.get("volume", "data")!, Move }));
  cluster.updateNode("n1", (node) => ({ ...node, Spec: { ...node.Spec, Labels: {} } }));
  cluster.look();
  assert.deepEqual(
    ["db", "web"].map((name) => cluster.tasks(name)[0]!.Status.State),
    ["rejected", "rejected"],
  );
});

Deno.test("a task that its node holds back for lost data does not end with talk of a move", async () => {
  const cluster = new TestCluster();
  cluster.addNode("n1");
  const Mounts = [{ Type: "volume" as const, Source: "data", Target: "/data" }];
  const TaskTemplate = { ContainerSpec: { Image: "good:1", Mounts } };
  cluster.addService({ Name: "db", Labels: { "fleet.volumes": "stay" }, TaskTemplate });
  await cluster.settleWithAgents();
  cluster.write((tx) => {
    const [task, volume] = [cluster.tasks("db")[0]!, tx.get("volume", "data")!];
    const Fault = { Wait: { Kind: "data-busy", Problem: "waits" } } as const;
    tx.update("task", { ...task, Status: { State: "starting", Fault } });
    tx.update("volume", { ...volume, Places: [{ ...volume.Places[0]!, GoneAt: task.CreatedAt }] });
  });
  cluster.look();
  assert.match(cluster.tasks("db")[0]!.Status.Err!, /^not started, .* is missing/);
});
