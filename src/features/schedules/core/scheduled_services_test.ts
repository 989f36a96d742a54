import assert from "node:assert/strict";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { forced } from "@/src/model/services/service.ts";
import { resumedSpec, stoppedSpec } from "@/src/model/services/stopped.ts";

const TASK = { ContainerSpec: { Image: "app:1" } };
const RANGE = { "fleet.replicas.max": "10", "fleet.target.cpu": "60%" };

function created(spec: ServiceSpec): TestCluster {
  const cluster = new TestCluster();
  cluster.addService({ Name: "app", TaskTemplate: TASK, ...spec });
  return cluster;
}

function update(cluster: TestCluster, change: (spec: ServiceSpec) => ServiceSpec): string[] {
  const { Version, Spec } = cluster.service("app");
  const args = { id: "app", version: Version.Index, spec: change(Spec) };
  return cluster.perform("service.update", args).warnings;
}

const replicas = (cluster: TestCluster) => cluster.service("app").Spec.Mode?.Replicated?.Replicas;

Deno.test("Docker's client cannot reset the replicas of a service that scales by its load, and gets a warning", () => {
  const cluster = created({ Labels: RANGE, Mode: { Replicated: { Replicas: 4 } } });
  // This is the spec that `docker stack deploy` sends if the compose file does not set `replicas`.
  const warnings = update(cluster, (spec) => ({ ...spec, Mode: { Replicated: {} } }));
  assert.equal(replicas(cluster), 4);
  assert.deepEqual(warnings, [
    "app keeps its 4 replicas: its load decides, from 1 to 10",
  ]);
  update(cluster, (spec) => ({ ...spec, TaskTemplate: { ContainerSpec: { Image: "app:2" } } }));
  update(cluster, (spec) => ({ ...spec, Labels: { ...RANGE, "fleet.replicas.min": "6" } }));
  assert.equal(replicas(cluster), 6);
  cluster.rollBack("app");
  assert.equal(replicas(cluster), 6);
  update(cluster, (spec) => ({ ...spec, Mode: { Replicated: { Replicas: 0 } } }));
  assert.equal(replicas(cluster), 0);
});

Deno.test("a deployment does not end a run that labels of swarm-cronjob have started", async () => {
  const cron = { "swarm.cronjob.enable": "true", "swarm.cronjob.schedule": "* * * * *" };
  const none = { Replicated: { Replicas: 0 } };
  const restart = { ...TASK, RestartPolicy: { Condition: "none" } };
  const cluster = created({ Labels: cron, Mode: none, TaskTemplate: restart });
  cluster.addNode("n1");
  await cluster.advance(60_000);
  assert.equal(replicas(cluster), 1);
  update(cluster, (spec) => ({ ...spec, Mode: none }));
  assert.equal(replicas(cluster), 1);
});

Deno.test("a service with swarm-cronjob's labels does not run while it is stopped", async () => {
  const cron = { "swarm.cronjob.enable": "true", "swarm.cronjob.schedule": "* * * * *" };
  const restart = { ...TASK, RestartPolicy: { Condition: "none" } };
  const Mode = { Replicated: { Replicas: 0 } };
  const cluster = created({ Labels: cron, Mode, TaskTemplate: restart });
  cluster.addNode("n1");
  const runs = () => cluster.service("app").Schedule?.Runs.map(({ State }) => State);
  const pass = () => cluster.advance(60_000, () => cluster.settleWithAgents(() => "completes"));
  // The first iteration stops the service while it has 0 replicas. The second stops it after a run
  // has raised the replica count.
  for (const expected of [["skipped"], ["skipped", "complete", "skipped"]]) {
    update(cluster, (spec) => stoppedSpec(spec)!);
    assert.equal(stoppedSpec(cluster.service("app").Spec), undefined);
    await pass();
    assert.equal(replicas(cluster), 0);
    assert.deepEqual(runs(), expected);
    assert.equal(cluster.service("app").Schedule?.Runs.at(-1)?.Err, "it was stopped");
    update(cluster, (spec) => resumedSpec(spec)!);
    assert.equal(replicas(cluster), 0, "the job runs only when it is due");
    await pass();
    assert.equal(runs()?.at(-1), "complete");
  }
});

Deno.test("a stop ends the run of a scheduled job, and skips its runs until the start", async () => {
  for (const Mode of [{ ReplicatedJob: {} }, { GlobalJob: {} }]) {
    const cluster = created({ Labels: { "fleet.schedule": "@hourly" }, Mode });
    cluster.addNode("n1");
    const runs = () => cluster.service("app").Schedule?.Runs.map(({ State }) => State);
    const wanted = () =>
      [...cluster.store.all("task")].filter(({ DesiredState }) => DesiredState === "complete");
    await cluster.advance(3_600_000);
    assert.equal(wanted().length, 1);
    update(cluster, (spec) => stoppedSpec(spec)!);
    await cluster.advance(3_600_000);
    assert.deepEqual([runs(), wanted()], [["replaced", "skipped"], []]);
    update(cluster, forced);
    cluster.settle();
    assert.deepEqual([runs(), wanted()], [["replaced", "skipped"], []]);
    update(cluster, (spec) => resumedSpec(spec)!);
    cluster.settle();
    assert.deepEqual(wanted(), []);
    await cluster.advance(3_600_000);
    assert.equal(runs()?.at(-1), "running");
  }
});

Deno.test("an impossible schedule is refused, but only causes a warning in labels of swarm-cronjob", () => {
  const job = { ReplicatedJob: {} };
  assert.throws(
    () => created({ Labels: { "fleet.schedule": "0 0 31 2 *" }, Mode: job }),
    /"0 0 31 2 \* UTC": no such time will ever come/,
  );
  const cluster = new TestCluster();
  const Labels = { "swarm.cronjob.enable": "true", "swarm.cronjob.schedule": "often" };
  const { warnings } = cluster.perform("service.create", {
    spec: { Name: "app", TaskTemplate: TASK, Labels },
  });
  assert.match(warnings.join(), /^the schedule is ignored; schedule "often": write five fields/);
});

Deno.test("a scheduled restart keeps the spec for a rollback, and does not wait for updates", async () => {
  const Labels = { "fleet.schedule": "@every 1h" };
  const cluster = created({ Labels, Mode: { Replicated: { Replicas: 1 } } });
  cluster.addNode("n1");
  await cluster.advance(60_000);
  update(cluster, (spec) => ({ ...spec, TaskTemplate: { ContainerSpec: { Image: "app:2" } } }));
  await cluster.advance(3_700_000);
  assert.equal(cluster.service("app").Schedule?.Runs.at(-1)?.State, "complete");
  cluster.rollBack("app");
  assert.equal(cluster.service("app").Spec.TaskTemplate?.ContainerSpec?.Image, "app:1");
});

Deno.test("an update that drops a schedule or a range causes a warning", () => {
  const cluster = created({ Labels: RANGE, Mode: { Replicated: { Replicas: 4 } } });
  const warnings = update(cluster, (spec) => ({ ...spec, Labels: {} }));
  assert.match(warnings.join(), /app no longer has its scaling by load/);
});

Deno.test("a schedule that allows no late runs still starts those that the leader decides a moment later", async () => {
  const Labels = { "fleet.schedule": "0 * * * *", "fleet.schedule.late": "0s" };
  const cluster = created({ Labels, Mode: { ReplicatedJob: {} } });
  const lastRun = () => cluster.service("app").Schedule?.Runs.at(-1)?.State;
  cluster.settle();
  cluster.nowMs += 3_600_000 + 200;
  cluster.settle();
  assert.equal(lastRun(), "running");
  cluster.nowMs += 3_600_000 + 60_000;
  cluster.settle();
  assert.equal(lastRun(), "missed");
});

Deno.test("a scheduled run that would start nothing is skipped, not complete", async () => {
  const Labels = { "fleet.schedule": "@hourly" };
  const cluster = created({ Labels, Mode: { Replicated: { Replicas: 0 } } });
  cluster.addNode("n1");
  await cluster.advance(3_600_000);
  const run = cluster.service("app").Schedule?.Runs.at(-1);
  assert.deepEqual([run?.State, run?.Err], ["skipped", "it has no replicas"]);
});

Deno.test("a rollback does not end a stop, and keeps the replicas that the load chose", () => {
  const cluster = created({ Labels: RANGE, Mode: { Replicated: { Replicas: 4 } } });
  update(cluster, (spec) => stoppedSpec(spec)!);
  cluster.rollBack("app");
  assert.equal(replicas(cluster), 0);
  update(cluster, (spec) => resumedSpec(spec)!);
  assert.equal(replicas(cluster), 4);
});
