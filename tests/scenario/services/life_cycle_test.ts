/** Services that end or are unhealthy, from the compose file to the verdict of a deployment. */
import assert from "node:assert/strict";
import { serviceChecks } from "@/src/core/problems/services.ts";
import { desiredStack } from "@/src/core/stack/convert/desired.ts";
import { load } from "@/src/core/stack/test_support.ts";
import { deploymentVerdict } from "@/src/features/stacks/verdict/core/deployment_verdict.ts";
import { DEFAULT_TIMEOUT_MS, type Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { HEALTH_MESSAGES } from "@/src/model/tasks/task_health.ts";
import { TestCluster, type Work } from "../../support/test_cluster.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

async function deployed(services: string, rules = "swarm") {
  const cluster = new TestCluster();
  for (const id of ["n1", "n2"]) {
    cluster.addNode(id);
    cluster.updateNode(
      id,
      (node) => ({ ...node, Description: { ...node.Description, Levels: OWN_LEVELS } }),
    );
  }
  const { file } = await load(`x-fleet-rules: ${rules}\nservices: {${services}}`);
  for (const spec of desiredStack("s", file).services) {
    cluster.addService({ ...spec, TaskTemplate: { ...spec.TaskTemplate, Networks: [] } });
  }
  return cluster;
}

/** What a deployment says of each service within 30 s. */
async function verdicts(cluster: TestCluster, work: (task: Task) => Work = () => "runs") {
  const now = timeText(cluster.nowMs);
  let record: Deployment = {
    ...{ ID: "s.1", Stack: "s", Version: { Index: 1 }, CreatedAt: now, UpdatedAt: now },
    ...{ Step: "judge", Result: "deploying", Goal: "stable", TimeoutMs: DEFAULT_TIMEOUT_MS },
    Until: timeText(cluster.nowMs + DEFAULT_TIMEOUT_MS),
    Services: [...cluster.store.all("service")].map(({ ID, Spec, SpecVersion }) => (
      { ID, Name: Spec.Name!, Changed: true, Spec: SpecVersion?.Index ?? 0, State: "waiting" }
    )),
  };
  for (let second = 0; second < 30; second++) {
    await cluster.advance(1_000, () => cluster.settleWithAgents(work));
    for (const task of cluster.tasks().filter(({ Status }) => Status.State === "running")) {
      if (work(task) === "fails") cluster.report(task.ID, { State: "failed" });
    }
    if (record.Result === "deploying") {
      record = deploymentVerdict(cluster.store, record, cluster.nowMs).next;
    }
  }
  return record.Services.map(({ State, Reason }) => State === "ready" ? "converged" : Reason)
    .join("\n");
}

const states = (cluster: TestCluster, id: string) =>
  cluster.tasks(id).map(({ Status }) => Status.State).join();
const checks = (cluster: TestCluster, id: string) =>
  JSON.stringify([...serviceChecks(cluster.store, cluster.service(id), cluster.nowMs)]);
const waiting = (condition: string) =>
  `a: {image: x}, b: {image: x, depends_on: {a: {condition: service_${condition}}}}`;

Deno.test("an awaited migration runs once, and the deployment succeeds", async () => {
  const cluster = await deployed(waiting("completed_successfully"));
  const said = await verdicts(cluster, (task) => task.ServiceID === "s_a" ? "completes" : "runs");
  assert.equal(said, "converged\nconverged");
  assert.deepEqual([states(cluster, "s_a"), states(cluster, "s_b")], ["complete", "running"]);
  assert.match(checks(cluster, "s_a"), /1 finished/);
});

Deno.test("a migration that fails late fails the services that wait for it", async () => {
  const cluster = await deployed(waiting("completed_successfully"));
  const endMs = cluster.nowMs + 15_000;
  const said = await verdicts(cluster, () => cluster.nowMs < endMs ? "runs" : "fails");
  assert.match(said, /allows no other try.*\nit waits for s_a, which has failed/);
});

for (
  const [deploy, work, expected] of [
    ["restart_policy: {condition: none}", "completes", /^converged$/],
    ["restart_policy: {condition: on-failure}, mode: global", "completes", /^converged$/],
    ["restart_policy: {max_attempts: 2}, mode: replicated-job", "fails", /no other try/],
    ["restart_policy: {condition: none}, mode: global-job", "fails", /no other try/],
    ["restart_policy: {condition: on-failure}", "fails", /^its tasks keep failing$/],
    ["replicas: 1", "completes", /^$/],
  ] as const
) {
  Deno.test(`the verdict on a task that ${work} with ${deploy}`, async () => {
    const cluster = await deployed(`a: {image: x, deploy: {${deploy}}}`);
    assert.match(await verdicts(cluster, () => work), expected);
  });
}

Deno.test("without restarts, a server survives a drain and a lost node, but not its own crash", async () => {
  const cluster = await deployed("a: {image: x}", "compose");
  const node = async () => {
    await cluster.advance(60_000, () => cluster.settleWithAgents());
    return cluster.tasks().find(({ DesiredState }) => DesiredState === "running")?.NodeID;
  };
  const first = (await node())!;
  const set = (Availability: "drain" | "active") =>
    cluster.updateNode(first, (node) => ({ ...node, Spec: { ...node.Spec, Availability } }));
  set("drain");
  const second = (await node())!;
  set("active");
  cluster.setNodeState(second, "down");
  assert.equal(await node(), first);
  await verdicts(cluster, () => "fails");
  assert.equal(await node(), undefined);
});

Deno.test("service_healthy waits for a running task to become healthy", async () => {
  const cluster = await deployed(waiting("healthy"), "compose");
  cluster.settle();
  const { ID } = cluster.tasks("s_a")[0]!;
  cluster.report(ID, { State: "running", Message: HEALTH_MESSAGES.starting });
  assert.equal(await verdicts(cluster), "\n");
  cluster.report(ID, { State: "running", Message: HEALTH_MESSAGES.unhealthy });
  assert.match(await verdicts(cluster), /is unhealthy.*\nit waits for s_a/);
  assert.match(checks(cluster, "s_a"), /Health check fails/);
  assert.match(checks(cluster, "s_a"), /fleet diagnose s_a/);
  cluster.report(ID, { State: "running", Message: "started" });
  assert.equal(await verdicts(cluster), "converged\nconverged");
});

Deno.test("a changed service waits for a dependency that starts, but not for a broken one", async () => {
  for (const end of ["started", HEALTH_MESSAGES.unhealthy]) {
    const cluster = await deployed(waiting("healthy"), "compose");
    await verdicts(cluster);
    for (const id of ["s_b", "s_a"]) {
      cluster.updateService(id, ({ TaskTemplate: task, ...spec }) => ({
        ...spec,
        TaskTemplate: { ...task, ContainerSpec: { ...task!.ContainerSpec, Image: "y" } },
      }));
    }
    const newest = (id: string) =>
      cluster.tasks(id).find(({ Spec }) => Spec.ContainerSpec?.Image === "y")!;
    const after = async (State: "ready" | "running", Message: string) => {
      cluster.settle();
      cluster.report(newest("s_a").ID, { State, Message });
      const work = (task: Task) => task.ID === newest("s_a").ID ? "stays" : "runs";
      await cluster.advance(10_000, () => cluster.settleWithAgents(work));
      return newest("s_b").Status.State;
    };
    assert.equal(await after("ready", "prepared"), "pending");
    assert.equal(await after("running", HEALTH_MESSAGES.starting), "pending");
    assert.equal(await after("running", end), "running");
  }
});

const CRONJOB =
  "replicas: 0, labels: {swarm.cronjob.enable: 'true', swarm.cronjob.schedule: '@hourly'}";
for (
  const deploy of [
    `${CRONJOB}, restart_policy: {condition: none}`,
    `${CRONJOB}, restart_policy: {condition: on-failure}`,
    "mode: replicated-job, labels: {fleet.schedule: '@hourly'}",
  ]
) {
  Deno.test(`a change neither ends nor repeats a scheduled run: ${deploy}`, async () => {
    const cluster = await deployed(`a: {image: "x:1", deploy: {${deploy}}}`);
    const runs = () =>
      cluster.tasks().map(({ Spec, Status }) => `${Spec.ContainerSpec?.Image} ${Status.State}`);
    const change = (Image: string) =>
      cluster.updateService(
        "s_a",
        (spec) => ({ ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { Image } } }),
      );
    await cluster.advance(3_660_000, () => cluster.settleWithAgents());
    change("x:2");
    assert.equal(await verdicts(cluster), "converged");
    assert.deepEqual(runs(), ["x:1 running"]);
    await cluster.settleWithAgents(() => "completes");
    change("x:3");
    assert.equal(await verdicts(cluster), "converged");
    assert.deepEqual(runs(), ["x:1 complete"]);
    await cluster.advance(3_600_000, () => cluster.settleWithAgents());
    assert.deepEqual(runs(), ["x:1 complete", "x:3 running"]);
  });
}

Deno.test("a plain depends_on waits until the container has started", async () => {
  const cluster = await deployed(waiting("started"), "compose");
  cluster.settle();
  const after = async (State: "starting" | "running") => {
    cluster.report(cluster.tasks("s_a")[0]!.ID, { State, Message: HEALTH_MESSAGES.starting });
    await cluster.advance(1_000, () => cluster.settle());
    return states(cluster, "s_b");
  };
  assert.deepEqual([await after("starting"), await after("running")], ["pending", "assigned"]);
});
