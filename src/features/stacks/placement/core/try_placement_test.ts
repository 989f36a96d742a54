import assert from "node:assert/strict";
import { DataCluster } from "@/tests/support/data_cluster.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import type { ServiceSpec, TaskSpec } from "@/src/model/services/service_spec.ts";
import { placementProblem } from "./try_placement.ts";

const spec = (Name: string, Replicas: number, task: TaskSpec = {}, port?: number): ServiceSpec => ({
  Name,
  Mode: { Replicated: { Replicas } },
  TaskTemplate: { ContainerSpec: { Image: "app:1" }, ...task },
  ...(port
    ? { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: port, PublishMode: "host" }] } }
    : {}),
});
const cpus = (count: number): TaskSpec => ({
  Resources: { Reservations: { NanoCPUs: count * 1e9 } },
});
const on = (name: string): TaskSpec => ({ Placement: { Constraints: [`node.hostname==${name}`] } });
const problemOf = ({ store }: TestCluster, name: string) =>
  placementProblem(store, store.byName("service", name)!);

/** Two nodes with four CPUs each. */
async function running(...specs: ServiceSpec[]): Promise<TestCluster> {
  const cluster = new TestCluster();
  for (const id of ["n1", "n2"]) cluster.addNode(id);
  for (const one of specs) cluster.addService(one);
  await cluster.settleWithAgents();
  return cluster;
}

Deno.test("a new service has a problem exactly if the scheduler leaves a task pending", async () => {
  const arm = { Placement: { Platforms: [{ OS: "linux", Architecture: "arm64" }] } };
  const cases: [ServiceSpec, RegExp?][] = [
    [spec("app", 9)],
    [spec("app", 0, on("n3"))],
    [spec("app", 1, on("n3")), /^service app cannot start task 1: no suitable node/],
    [spec("app", 1, arm), /unsupported platform/],
    [spec("app", 1, cpus(5)), /4 of 5 CPUs/],
    [spec("app", 3, cpus(2))],
    [spec("app", 4, cpus(2)), /task 4: .*CPUs/],
    [spec("app", 3, { Placement: { MaxReplicas: 1 } }), /task 3: .*max replicas/],
    [spec("app", 1, {}, 81)],
    [spec("app", 2, {}, 81), /task 2: .*port 81/],
    [{ ...spec("app", 1, on("n2"), 81), Mode: { Global: {} } }],
    [{ ...spec("app", 1, {}, 81), Mode: { Global: {} } }, /on n1: .*port 81/],
  ];
  for (const [app, expected] of cases) {
    const cluster = await running(spec("other", 1, { ...on("n1"), ...cpus(1) }, 81));
    cluster.addService(app);
    assert.match(problemOf(cluster, "app") ?? "", expected ?? /^$/);
    await cluster.settleWithAgents();
    assert.equal(cluster.tasks("app").some(({ Status }) => Status.State === "pending"), !!expected);
  }
});

Deno.test("a service's own tasks leave room for their successors, but not for more", async () => {
  const cluster = await running(spec("app", 2, cpus(3), 81));
  cluster.updateService("app", () => spec("app", 2, cpus(4), 81));
  assert.equal(problemOf(cluster, "app"), undefined);
  await cluster.advance(60_000);
  cluster.updateService("app", () => spec("app", 3, cpus(4), 81));
  assert.match(problemOf(cluster, "app")!, /task 3/);
});

Deno.test("a task that stays on a paused node needs no place", async () => {
  const cluster = await running(spec("app", 1, on("n1")));
  cluster.updateNode("n1", (node) => ({ ...node, Spec: { Availability: "pause" } }));
  assert.equal(problemOf(cluster, "app"), undefined);
});

Deno.test("ports and reservations that the deployment frees count as free", async () => {
  for (const next of [spec("old", 2), spec("old", 0, cpus(4), 81)]) {
    const cluster = await running(spec("old", 2, cpus(4), 81));
    cluster.addService(spec("app", 2, cpus(4), 81));
    assert.ok(problemOf(cluster, "app"));
    cluster.updateService("old", () => next);
    assert.equal(problemOf(cluster, "app"), undefined);
  }
});

Deno.test("a job's tasks need no room at the same time, and free their room", async () => {
  const Mode = { ReplicatedJob: { MaxConcurrent: 5, TotalCompletions: 5 } };
  const cluster = await running();
  cluster.addService({ ...spec("job", 1, cpus(4)), Mode });
  assert.equal(problemOf(cluster, "job"), undefined);
  await cluster.settleWithAgents();
  cluster.addService(spec("app", 2, cpus(4)));
  assert.equal(problemOf(cluster, "app"), undefined);
});

Deno.test("a node that has not reconnected yet may take the task", async () => {
  const cluster = await running();
  cluster.addService(spec("app", 1, on("n1")));
  cluster.setNodeState("n1", "unknown");
  assert.equal(problemOf(cluster, "app"), undefined);
});

Deno.test("the rules on data apply, except while the data moves", async () => {
  const cluster = new DataCluster(["h1", "h2"], "stay");
  cluster.put("h1", "data");
  await cluster.run();
  cluster.create("near", ["data"]);
  cluster.create("crowd", ["new"], { Mode: { Replicated: { Replicas: 3 } } });
  cluster.create("far", ["data"], { where: "==h2" });
  assert.deepEqual([problemOf(cluster, "near"), problemOf(cluster, "crowd")], [
    undefined,
    undefined,
  ]);
  assert.match(problemOf(cluster, "far")!, /waits for volume data on h1/);
  const Move = { ID: "m", From: "h1", To: "h2", Phase: "copy", StartedAt: "" } as const;
  cluster.write((tx) => tx.update("volume", { ...tx.get("volume", "data")!, Move }));
  assert.equal(problemOf(cluster, "far"), undefined);
});
