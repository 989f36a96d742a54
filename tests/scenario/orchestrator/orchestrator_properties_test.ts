/** Checks the orchestrator's invariants, using random services and events. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { DEFAULT_MOVES_PER_MINUTE, relocate } from "@/src/core/orchestrator/relocate.ts";
import { planRebalance } from "@/src/core/scheduler/rebalance.ts";
import { Scheduler } from "@/src/core/scheduler/scheduler.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import { deviations, OrchestrationChecker } from "../../support/orchestration_checker.ts";
import {
  clusterWith,
  event,
  giveRoom,
  HEAL_MS,
  healed,
  image,
  NODES,
  play,
  service,
} from "../../support/random_orchestration.ts";
import { TestCluster } from "../../support/test_cluster.ts";

/** Returns the scheduler's view of each node: its free resources, tasks and host port usage. */
function loads(scheduler: Scheduler): unknown {
  return [...scheduler.nodes().values()].map((info) => [
    info.node.ID,
    info.active,
    info.freeNanoCpus,
    info.freeMemory,
    info.freeGeneric("gpu"),
    [...info.tasks()].map(({ ID }) => ID).sort(),
    ["s0", "s1", "s2"].map((id) => info.countOf(id)),
    info.usesHostPort("8080/tcp"),
  ]);
}

function fresh(cluster: TestCluster): Scheduler {
  const scheduler = new Scheduler();
  scheduler.resync(cluster.store);
  return scheduler;
}

Deno.test("after any events, task states only rise, no slot is filled twice, no node is overbooked, and services converge", async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(service, { minLength: 1, maxLength: 3 }),
      fc.array(event, { maxLength: 120, size: "max" }),
      async (services, events) => {
        const cluster = clusterWith(services);
        for (const happening of events) await play(cluster, happening);
        assert.deepEqual(loads(cluster.scheduler), loads(fresh(cluster)));
        for (const name of NODES) {
          giveRoom(cluster, name);
          cluster.updateNode(name, (node) => ({
            ...node,
            Spec: { Labels: { zone: "a" }, Role: "worker", Availability: "active" },
            Status: { State: "ready" },
          }));
        }
        // Remove all constraints and ports, because unsatisfiable ones would keep the cluster from
        // converging.
        for (const { ID } of [...cluster.store.all("service")]) {
          cluster.updateService(ID, ({ EndpointSpec: _, ...spec }) => ({
            ...spec,
            TaskTemplate: { ...spec.TaskTemplate, Placement: {} },
          }));
        }
        await cluster.advance(HEAL_MS, () => cluster.settleWithAgents(healed(cluster)));
        const wrong = [...cluster.store.all("service")].flatMap((s) =>
          deviations(cluster.store, s)
        );
        assert.deepEqual(wrong, []);
      },
    ),
    { numRuns: 300 },
  );
});

Deno.test("a task that is moved twice before its successor runs leaves one task in its slot", async () => {
  const cluster = clusterWith([{
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: { ContainerSpec: { Image: "crash:1" } },
  }]);
  cluster.look();
  await play(cluster, { do: "relocate", pick: 0 });
  cluster.look();
  await play(cluster, { do: "availability", pick: NODES.indexOf("n2"), to: "drain" });
  cluster.look();
  await play(cluster, { do: "step", pick: 0 });
  await play(cluster, { do: "steps", count: 4 });
  await cluster.advance(HEAL_MS, () => cluster.settleWithAgents(healed(cluster)));
  assert.deepEqual(deviations(cluster.store, cluster.service("s0")), []);
});

Deno.test("an update that pauses while successors wait beside their tasks leaves one task in each slot", async () => {
  const GenericResources = [{ DiscreteResourceSpec: { Kind: "gpu", Value: 2 } }];
  const cluster = clusterWith([{
    Mode: { Global: {} },
    TaskTemplate: {
      ContainerSpec: { Image: "good:1" },
      RestartPolicy: { Condition: "any", Delay: 0 },
      Resources: { Reservations: { GenericResources } },
    },
    UpdateConfig: { Parallelism: 0, FailureAction: "pause", Order: "start-first" },
  }]);
  await play(cluster, { do: "look" });
  await play(cluster, { do: "image", pick: 0, to: "bad:1" });
  await play(cluster, { do: "steps", count: 5 });
  // Let one of the old tasks fail. A task with the new image then takes over the freed resources,
  // and fails too.
  await play(cluster, { do: "end", pick: 0, state: "failed" });
  await play(cluster, { do: "steps", count: 4 });
  for (const name of NODES) giveRoom(cluster, name);
  await cluster.advance(HEAL_MS, () => cluster.settleWithAgents(healed(cluster)));
  assert.equal(cluster.service("s0").UpdateStatus?.State, "paused");
  assert.deepEqual(deviations(cluster.store, cluster.service("s0")), []);
});

Deno.test("an update that pauses also stops the successor from the update before it", async () => {
  const cluster = clusterWith([{
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: { ContainerSpec: { Image: "good:1" } },
    UpdateConfig: { FailureAction: "pause", Order: "start-first" },
  }]);
  await cluster.settleWithAgents();
  for (const to of ["good:2", "bad:1"] as const) {
    cluster.nowMs += 1_000;
    await play(cluster, { do: "image", pick: 0, to });
    cluster.settle();
  }
  cluster.report(cluster.tasks().at(-1)!.ID, { State: "rejected" });
  await cluster.advance(HEAL_MS);
  assert.equal(cluster.service("s0").UpdateStatus?.State, "paused");
  const running = cluster.tasks().filter(({ Status }) => Status.State === "running");
  assert.deepEqual(running.map(({ Spec }) => Spec.ContainerSpec?.Image), ["good:1"]);
});

Deno.test("a rollback that pauses beside a task that waits for its restart leaves one task in each slot", async () => {
  const cluster = clusterWith([{
    Mode: { Replicated: { Replicas: 3 } },
    TaskTemplate: { ContainerSpec: { Image: "bad:1" } },
    UpdateConfig: { FailureAction: "rollback", MaxFailureRatio: 0.4, Order: "start-first" },
    RollbackConfig: { FailureAction: "pause", MaxFailureRatio: 0.4, Order: "start-first" },
  }]);
  await play(cluster, { do: "look" });
  await play(cluster, { do: "image", pick: 0, to: "good:1" });
  await play(cluster, { do: "image", pick: 0, to: "crash:1" });
  await play(cluster, { do: "steps", count: 10 });
  await play(cluster, { do: "scale", pick: 0, to: 2 });
  await play(cluster, { do: "steps", count: 4 });
  // The rollback's first task fails, while slot 1 still has a task with the image that crashes.
  await play(cluster, { do: "end", pick: 0, state: "failed" });
  await cluster.advance(HEAL_MS, () => cluster.settleWithAgents(healed(cluster)));
  assert.deepEqual(deviations(cluster.store, cluster.service("s0")), []);
});

Deno.test("a job's slots complete once each, whatever fails or is lost", async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.record({
        TotalCompletions: fc.integer({ min: 1, max: 6 }),
        MaxConcurrent: fc.integer({ min: 1, max: 4 }),
      }),
      fc.array(event.filter((e) => !["image", "scale", "rollback"].includes(e.do)), {
        maxLength: 100,
        size: "max",
      }),
      image,
      async (job, events, Image) => {
        const cluster = clusterWith([{
          Mode: { ReplicatedJob: job },
          TaskTemplate: { ContainerSpec: { Image } },
        }]);
        const live = () =>
          cluster.tasks("s0").filter((task) =>
            task.DesiredState === "complete" && !isTerminal(task.Status.State)
          ).length;
        for (const happening of events) {
          await play(cluster, happening);
          assert.ok(live() <= job.MaxConcurrent, `${live()} at once`);
        }
        for (const name of NODES) {
          cluster.updateNode(name, (node) => ({
            ...node,
            Spec: { ...node.Spec, Availability: "active" },
            Status: { State: "ready" },
          }));
        }
        await cluster.advance(HEAL_MS, () => cluster.settleWithAgents(healed(cluster)));
        assert.deepEqual(deviations(cluster.store, cluster.service("s0")), []);
        const before = cluster.tasks("s0").length;
        await cluster.advance(HEAL_MS, () => cluster.settleWithAgents(healed(cluster)));
        assert.equal(cluster.tasks("s0").length, before, "a finished job was started again");
      },
    ),
    { numRuns: 150 },
  );
});

Deno.test("a rebalance comes to an end, evens the nodes out and stops nothing before its successor runs", async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.integer({ min: 1, max: 12 }),
      fc.integer({ min: 1, max: 3 }),
      fc.integer({ min: 1, max: 4 }),
      async (replicas, before, joining) => {
        const cluster = new TestCluster();
        new OrchestrationChecker(cluster.store);
        for (let i = 0; i < before; i++) cluster.addNode(`n${i}`);
        cluster.addService({
          Name: "s0",
          Mode: { Replicated: { Replicas: replicas } },
          TaskTemplate: { ContainerSpec: { Image: "good:1" } },
        });
        await cluster.settleWithAgents();
        for (let i = 0; i < joining; i++) cluster.addNode(`new${i}`);
        cluster.store.onApply(() => {
          const running = cluster.tasks("s0").filter(({ Status }) => Status.State === "running");
          assert.ok(running.length >= replicas);
        });
        const plan = () => planRebalance(cluster.store, { nowMs: cluster.nowMs });
        for (let minute = 0; plan().length > 0; minute++) {
          assert.ok(minute < 20, "the plan does not come to an end");
          const { changes } = relocate(cluster.store, plan(), { nowMs: cluster.nowMs });
          assert.ok(changes.length <= DEFAULT_MOVES_PER_MINUTE);
          cluster.commit(changes);
          await cluster.advance(60_000);
        }
        assert.deepEqual(deviations(cluster.store, cluster.service("s0")), []);
        const counts = [...cluster.store.all("node")].map(({ ID }) =>
          cluster.tasks("s0").filter((task) =>
            task.NodeID === ID && task.Status.State === "running"
          ).length
        );
        assert.ok(Math.max(...counts) - Math.min(...counts) <= 1, `${counts}`);
      },
    ),
    { numRuns: 60 },
  );
});

Deno.test("a task takes no host port from a task that runs until its successor is ready on another node", async () => {
  const policy = (Order: "start-first" | "stop-first") => ({ Parallelism: 0, Monitor: 0, Order });
  const publishing = (Replicas: number, order: "start-first" | "stop-first"): ServiceSpec => ({
    Mode: { Replicated: { Replicas } },
    TaskTemplate: {
      ContainerSpec: { Image: "good:1" },
      RestartPolicy: { Condition: "any", Delay: 0 },
    },
    UpdateConfig: policy(order),
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080, PublishMode: "host" }] },
  });
  for (const order of ["start-first", "stop-first"] as const) {
    // The cluster's `OrchestrationChecker` throws if two containers on a node publish the same
    // port.
    const cluster = clusterWith([publishing(0, "stop-first"), publishing(1, order)]);
    await play(cluster, { do: "scale", pick: 0, to: 2 });
    await play(cluster, { do: "look" });
    await play(cluster, { do: "scale", pick: 0, to: 0 });
    await play(cluster, { do: "look" });
    await play(cluster, { do: "scale", pick: 0, to: 2 });
    await play(cluster, { do: "image", pick: 1, to: "good:2" });
    for (let i = 0; i < 2; i++) await play(cluster, { do: "look" });
    for (let i = 0; i < 6; i++) await play(cluster, { do: "steps", count: 2 });
    await cluster.settleWithAgents(() => "runs");
    assert.equal(cluster.tasks("s0").filter(({ Status }) => Status.State === "running").length, 2);
  }
});
