/**
 * Checks that random rollouts never stop more tasks than the settings allow, and that the services
 * reach the desired state.
 */
import assert from "node:assert/strict";
import fc from "fast-check";
import { isDirty } from "@/src/core/orchestrator/dirty.ts";
import type { ServiceSpec, TaskSpec } from "@/src/model/services/service_spec.ts";
import { compareStates, isTerminal } from "@/src/model/tasks/task_state.ts";
import {
  clusterWith,
  giveRoom,
  HEAL_MS,
  NODES,
  service,
  takeTurns,
  updateConfig,
  workOf,
} from "../../support/random_orchestration.ts";

Deno.test("an update replaces no more tasks at once than its parallelism, and with start-first all replicas keep running", async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.integer({ min: 1, max: 6 }),
      updateConfig,
      fc.array(fc.nat({ max: 1000 }), { minLength: 50, maxLength: 300 }),
      async (replicas, config, picks) => {
        const cluster = clusterWith([{
          Mode: { Replicated: { Replicas: replicas } },
          TaskTemplate: { ContainerSpec: { Image: "good:1" } },
          UpdateConfig: config,
        }]);
        await cluster.settleWithAgents();
        cluster.updateService("s0", (spec) => ({
          ...spec,
          TaskTemplate: { ContainerSpec: { Image: "good:2" } },
        }));
        const limit = config.Parallelism === 0 ? replicas : config.Parallelism;
        const floor = config.Order === "start-first" ? replicas : Math.max(0, replicas - limit);
        const check = () => {
          const tasks = cluster.tasks("s0");
          const running = tasks.filter(({ Status }) => Status.State === "running").length;
          assert.ok(running >= floor, `${running} of ${replicas} running`);
          const underWay =
            tasks.filter((task) =>
              task.Replaces && compareStates(task.DesiredState, "running") <= 0 &&
              compareStates(task.Status.State, "running") < 0
            ).length;
          assert.ok(underWay <= limit, `${underWay} replaced at once, ${limit} allowed`);
        };
        cluster.store.onApply(check);
        await takeTurns(cluster, picks);
        await cluster.advance(60_000);
        const { UpdateStatus, SpecVersion } = cluster.service("s0");
        assert.equal(UpdateStatus?.State, "completed");
        const live = cluster.tasks("s0").filter(({ Status }) => !isTerminal(Status.State));
        assert.deepEqual(live.map((task) => task.SpecVersion), live.map(() => SpecVersion));
      },
    ),
    { numRuns: 150 },
  );
});

Deno.test("an image that cannot be pulled for a while stops no more tasks than the update's parallelism, also afterwards", async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.integer({ min: 1, max: 6 }),
      fc.boolean(),
      updateConfig.filter(({ Parallelism }) => Parallelism > 0),
      fc.integer({ min: 0, max: 40 }),
      fc.array(fc.nat({ max: 1000 }), { minLength: 50, maxLength: 300 }),
      async (replicas, global, config, outageSeconds, picks) => {
        const cluster = clusterWith([{
          Mode: global ? { Global: {} } : { Replicated: { Replicas: replicas } },
          TaskTemplate: { ContainerSpec: { Image: "good:1" } },
          UpdateConfig: { ...config, FailureAction: "continue" },
        }]);
        await cluster.settleWithAgents();
        const whole = cluster.tasks("s0").length;
        const startFirst = config.Order === "start-first";
        cluster.store.onApply(() => {
          const running = cluster.tasks("s0").filter(({ Status }) => Status.State === "running");
          const staying = running.filter(({ DesiredState }) => DesiredState === "running");
          const [least, most] = startFirst
            ? [whole, whole + config.Parallelism]
            : [Math.max(0, whole - config.Parallelism), whole];
          assert.ok(
            running.length >= least && staying.length <= most,
            `${running.length} tasks run, ${staying.length} of them stay; expected ${least} to ${most}`,
          );
        });
        const to = (Image: string) =>
          cluster.updateService("s0", (spec) => ({
            ...spec,
            TaskTemplate: { ContainerSpec: { Image } },
          }));
        to("bad:1");
        await cluster.advance(outageSeconds * 1000, () => cluster.settleWithAgents(workOf));
        // The registry answers again; from now on, agents and managers take turns at random.
        await takeTurns(cluster, picks);
        await cluster.advance(HEAL_MS);
        const { UpdateStatus, SpecVersion } = cluster.service("s0");
        assert.equal(UpdateStatus?.State, "completed");
        const live = cluster.tasks("s0").filter(({ Status }) => !isTerminal(Status.State));
        assert.deepEqual(live.map((task) => task.SpecVersion), live.map(() => SpecVersion));
      },
    ),
    { numRuns: 150 },
  );
});

/**
 * A random action. It either advances one task by a step, or interrupts an update or a drain, for
 * example by switching the service to a missing image.
 */
const interruption = fc.oneof(
  {
    weight: 20,
    arbitrary: fc.record({ do: fc.constant("step" as const), pick: fc.nat({ max: 1000 }) }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant("image" as const),
      to: fc.constantFrom("good:1", "good:2", "good:3", "bad:1"),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant("wait" as const),
      ms: fc.integer({ min: 100, max: 6000 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant("node" as const),
      // The last node stays active, so that there is always a node to run tasks on.
      name: fc.constantFrom(...NODES.slice(0, -1)),
      availability: fc.constantFrom("drain" as const, "active" as const),
    }),
  },
  { weight: 1, arbitrary: fc.constant({ do: "force" as const }) },
  { weight: 1, arbitrary: fc.constant({ do: "leader" as const }) },
);

Deno.test("whatever interrupts an update or a drain, no more tasks are missing than the parallelism allows", async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.integer({ min: 1, max: 6 }),
      updateConfig.filter(({ Parallelism }) => Parallelism > 0),
      fc.array(interruption, { minLength: 60, maxLength: 300 }),
      async (replicas, config, events) => {
        const cluster = clusterWith([{
          Mode: { Replicated: { Replicas: replicas } },
          TaskTemplate: { ContainerSpec: { Image: "good:1" } },
          UpdateConfig: config,
          RollbackConfig: { ...config, FailureAction: "pause" },
        }]);
        await cluster.settleWithAgents();
        const least = config.Order === "start-first"
          ? replicas
          : Math.max(0, replicas - config.Parallelism);
        cluster.store.onApply(() => {
          const running = cluster.tasks("s0").filter(({ Status }) => Status.State === "running");
          assert.ok(running.length >= least, `${running.length} run, ${least} should`);
        });
        const change = (more: (template: TaskSpec) => TaskSpec) =>
          cluster.updateService("s0", (spec) => ({
            ...spec,
            TaskTemplate: more(spec.TaskTemplate ?? {}),
          }));
        const use = (Image: string) =>
          change((template) => ({ ...template, ContainerSpec: { Image } }));
        let forced = 0;
        for (const event of events) {
          if (event.do === "image") use(event.to);
          else if (event.do === "force") {
            change((template) => ({ ...template, ForceUpdate: ++forced }));
          } else if (event.do === "leader") cluster.changeLeader();
          else if (event.do === "wait") cluster.nowMs += event.ms;
          else if (event.do === "node") {
            cluster.updateNode(event.name, (node) => ({
              ...node,
              Spec: { ...node.Spec, Availability: event.availability },
            }));
          } else {
            const tasks = cluster.tasks();
            const task = tasks[event.pick % tasks.length];
            if (task) await cluster.agentStep(task.ID, workOf);
            cluster.look();
          }
        }
        use("good:4");
        await cluster.advance(HEAL_MS);
        assert.equal(cluster.service("s0").UpdateStatus?.State, "completed");
        for (const { NodeID, Status } of cluster.tasks("s0")) {
          if (Status.State !== "running") continue;
          assert.equal(cluster.store.get("node", NodeID!)?.Spec.Availability, "active");
        }
      },
    ),
    { numRuns: 60 },
  );
});

Deno.test("a successor from an earlier update stops no task out of turn when its spec returns", async () => {
  const cluster = clusterWith([{
    Mode: { Replicated: { Replicas: 3 } },
    TaskTemplate: { ContainerSpec: { Image: "good:1" } },
  }]);
  await cluster.settleWithAgents();
  const use = (Image: string) =>
    cluster.updateService(
      "s0",
      (spec) => ({ ...spec, TaskTemplate: { ContainerSpec: { Image } } }),
    );
  const prepareAll = () => {
    for (const { ID, DesiredState } of cluster.tasks()) {
      if (DesiredState === "ready") cluster.report(ID, { State: "ready" });
    }
    cluster.settle();
  };
  // The last slot gets a successor, and loses its turn to the first when the image changes.
  cluster.updateNode("n3", (node) => ({ ...node, Spec: { ...node.Spec, Availability: "drain" } }));
  cluster.settle();
  use("good:2");
  cluster.settle();
  prepareAll();
  use("good:1");
  prepareAll();
  const serving = () =>
    cluster.tasks().filter(({ Status, DesiredState }) =>
      Status.State === "running" && DesiredState === "running"
    );
  assert.equal(serving().length, 2);
  await cluster.advance(HEAL_MS);
  assert.equal(serving().filter(({ NodeID }) => NodeID !== "n3").length, 3);
});

Deno.test("a failed update is rolled back to exactly the previous spec", async () => {
  await fc.assert(
    fc.asyncProperty(
      service.filter(({ Mode }) => Mode?.Replicated !== undefined || Mode?.Global !== undefined),
      fc.constantFrom("bad:1", "crash:1"),
      fc.array(fc.nat({ max: 1000 }), { maxLength: 100 }),
      async (spec, broken, picks) => {
        const before: ServiceSpec = {
          ...spec,
          Name: "s0",
          TaskTemplate: {
            ...spec.TaskTemplate,
            ContainerSpec: { Image: "good:1" },
            Placement: {},
          },
          UpdateConfig: { ...spec.UpdateConfig, FailureAction: "rollback", MaxFailureRatio: 0 },
        };
        const { EndpointSpec: _, ...plain } = before;
        const cluster = clusterWith([]);
        for (const name of NODES) giveRoom(cluster, name);
        cluster.addService(plain);
        await cluster.settleWithAgents(workOf);
        const stored = cluster.service("s0").Spec;
        const count = cluster.tasks("s0").length;
        // An update to a missing image must not stop any running task.
        if (broken === "bad:1") {
          cluster.store.onApply(() => {
            const running = cluster.tasks("s0").filter(({ Status }) => Status.State === "running");
            assert.ok(running.length >= count, `${running.length} of ${count} running`);
          });
        }
        cluster.updateService("s0", (old) => ({
          ...old,
          TaskTemplate: { ...old.TaskTemplate, ContainerSpec: { Image: broken } },
        }));
        for (const at of picks) {
          const tasks = cluster.tasks();
          const task = tasks[at % Math.max(1, tasks.length)];
          if (task) await cluster.agentStep(task.ID, workOf);
          if (at % 3 === 0) cluster.look();
        }
        await cluster.advance(10 * 60_000, () => cluster.settleWithAgents(workOf));
        const after = cluster.service("s0");
        assert.deepEqual(after.Spec, count === 0 ? after.Spec : stored);
        if (count === 0) return;
        assert.equal(after.UpdateStatus?.State, "rollback_completed");
        assert.equal(after.PreviousSpec, undefined);
        const live = cluster.tasks("s0").filter(({ Status }) => !isTerminal(Status.State));
        assert.equal(live.length, count);
        for (const task of live) {
          assert.equal(isDirty(after, task, cluster.store.get("node", task.NodeID!)), false);
          assert.equal(task.Status.State, "running");
        }
      },
    ),
    { numRuns: 100 },
  );
});

for (
  const [event, Mode] of [
    ["the only task fails", { Replicated: { Replicas: 1 } }],
    ["the only task's node goes down", { Replicated: { Replicas: 1 } }],
    ["all global tasks fail", { Global: {} }],
  ] as const
) {
  Deno.test(`a broken update is rolled back if it arrives just when ${event}`, async () => {
    const cluster = clusterWith([{
      Mode,
      TaskTemplate: { ContainerSpec: { Image: "good:1" } },
      UpdateConfig: { FailureAction: "rollback" },
    }]);
    await cluster.settleWithAgents();
    for (const { ID, NodeID } of cluster.tasks()) {
      if (event.endsWith("down")) {
        cluster.updateNode(
          NodeID!,
          (node) => ({ ...node, Status: { ...node.Status, State: "down" } }),
        );
      } else cluster.report(ID, { State: "failed" });
    }
    cluster.updateService(
      "s0",
      (spec) => ({ ...spec, TaskTemplate: { ContainerSpec: { Image: "bad:1" } } }),
    );
    await cluster.advance(HEAL_MS, () => cluster.settleWithAgents(workOf));
    const { Spec, UpdateStatus } = cluster.service("s0");
    assert.equal(Spec.TaskTemplate?.ContainerSpec?.Image, "good:1");
    assert.equal(UpdateStatus?.State, "rollback_completed");
  });
}

Deno.test("a task that fails after a change of the replica count starts no update", async () => {
  const cluster = clusterWith([{
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: { ContainerSpec: { Image: "good:1" } },
  }]);
  await cluster.settleWithAgents();
  cluster.report(cluster.tasks()[0]!.ID, { State: "failed" });
  cluster.updateService("s0", (spec) => ({ ...spec, Mode: { Replicated: { Replicas: 2 } } }));
  await cluster.advance(HEAL_MS);
  assert.equal(cluster.service("s0").UpdateStatus, undefined);
});
