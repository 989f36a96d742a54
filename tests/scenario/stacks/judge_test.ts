/** The leader's verdict on deployments, and how long clients wait for it, in virtual time. */
import assert from "node:assert/strict";
import { advance } from "@/src/features/stacks/deploy/core/deployment_step.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { DeployRequest } from "@/src/features/stacks/request/request.model.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { StackWorld } from "../../sim/control/stacks/world.ts";
import { StartError } from "@/src/core/task/controller.ts";

const file = (services: Record<string, object>, rules = "compose") =>
  JSON.stringify({ "x-fleet-rules": rules, services });
const web = (image: string, deploy: object = {}) =>
  file({ web: { image, restart: "always", deploy } });

/** The goals of `fleet up -d` and `fleet up`. All other clients wait until the tasks are stable. */
const DETACHED = { Goal: "started" } as const;
const UP = { Goal: "healthy" } as const;
const TAKEOVER: Partial<DeployRequest> = {
  Takeover: {
    Containers: [{ Service: "shop_web", Image: "app:1", ImageID: "sha256:1" }],
    ...{ Networks: [], Subnets: [], Volumes: {} },
  },
};

const succeeds = (seconds: number) => ({ ok: true, seconds });
const fails = (seconds: number) => ({ ok: false, seconds });

async function run(world: StackWorld, File: string, more: Partial<DeployRequest> = {}) {
  return await world.follow(await world.deploy(File, more));
}

/** The results in the history of `shop`, oldest first. */
async function history({ client }: StackWorld): Promise<string[]> {
  const all = await client.ask<{ Result: string }[]>("GET", "/fleet/stacks/shop/versions");
  return all.map(({ Result }) => Result).reverse();
}

const reason = (world: StackWorld, number = 1) => world.record({ ID: `shop.${number}` }).Reason!;

/** Collects the states of all records from now on. */
function writes({ store }: StackWorld): Deployment[] {
  const all: Deployment[] = [];
  store.onApply((changes) => {
    for (const { table, object } of changes) if (table === "deployment") all.push(object);
  });
  return all;
}

Deno.test("judge: fleet up returns after a second, and the verdict follows after five", async () => {
  await using world = await StackWorld.start();
  assert.deepEqual(await run(world, web("app:1"), UP), succeeds(1));
  await world.pass(4);
  assert.deepEqual(await history(world), ["deploying"]);
  await world.pass(1);
  assert.deepEqual(await history(world), ["converged"]);
  assert.deepEqual(await run(world, web("app:2"), DETACHED), succeeds(1));
  assert.deepEqual(await run(world, web("app:3")), succeeds(5));
  assert.deepEqual(world.running("shop_web"), ["app:3"]);
});

Deno.test("judge: a timeout of 30 minutes is not over at minute 10", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ pull: 15 * 60 });
  world.programs["app:2"] = () => ({ pull: 3600 });
  const TimeoutMs = 30 * 60_000;
  assert.deepEqual(await run(world, web("app:1"), { TimeoutMs }), succeeds(15 * 60 + 5));
  assert.deepEqual(await run(world, web("app:2"), { TimeoutMs }), fails(30 * 60));
  assert.equal(reason(world, 2), "shop_web: did not converge within 1800 s");
});

for (const ends of [3, 8]) {
  Deno.test(`judge: a version that crashes after ${ends} s fails after fleet up has returned`, async () => {
    await using world = await StackWorld.start();
    await run(world, web("app:1"));
    world.programs["app:2"] = () => ({ ends });
    assert.deepEqual(await run(world, web("app:2"), UP), succeeds(1));
    await world.pass(ends);
    assert.deepEqual(await history(world), ["converged", "failed"]);
    assert.match(reason(world, 2), /^shop_web: .*non-zero exit \(1\)/);
    await world.pass(600);
    assert.deepEqual(await history(world), ["converged", "failed"]);
  });
}

Deno.test("judge: a client that waits for stable tasks never accepts a crash loop", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ ends: 3 });
  assert.deepEqual(await run(world, web("app:1"), { TimeoutMs: 30_000 }), fails(30));
  assert.match(reason(world), /within 30 s, with the error "non-zero exit/);
});

Deno.test("judge: an app that crashes until its database answers converges", async () => {
  for (const goal of [UP, {}]) {
    await using world = await StackWorld.start();
    world.programs["db:1"] = () => ({ pull: 20 });
    world.programs["app:1"] = () => world.running("shop_db").length > 0 ? {} : { ends: 2 };
    const all = writes(world);
    const File = file({ web: { image: "app:1", restart: "always" }, db: { image: "db:1" } });
    assert.ok((await run(world, File, goal)).ok);
    await world.pass(90);
    assert.deepEqual(await history(world), ["converged"]);
    if (goal !== UP) assert.ok(all.every(({ Result }) => Result !== "failed"));
  }
});

const APP = { image: "app:1", restart: "unless-stopped" };
const CHECKED_DB = { image: "db:1", healthcheck: { test: "true" } };

Deno.test("judge: a crash loop fails once the app has nothing to wait for", async () => {
  const front = { image: "front:1", depends_on: ["web"] };
  for (
    const [others, limit] of [
      [{}, 20],
      [{ worker: APP }, 20],
      [{ front, edge: { ...front, depends_on: ["front"] } }, 20],
      [{ db: CHECKED_DB }, 30],
      [{ db: { image: "db:1" } }, 240],
    ] as const
  ) {
    await using world = await StackWorld.start();
    world.programs["app:1"] = () => ({ ends: 0.1 });
    const File = file({ web: APP, ...others });
    const { ok, seconds } = await run(world, File, UP);
    assert(!ok && seconds < limit, `${File}: ${ok} after ${seconds} s`);
    assert.match(reason(world), /^shop_web: its tasks keep failing, with the error "non-zero exit/);
    world.programs["app:1"] = () => ({});
    assert((await run(world, File, UP)).ok, "earlier crashes do not count");
  }
});

Deno.test("judge: a crash loop decides nothing while a slow database starts", async () => {
  for (
    const [db, program, seconds] of [
      [{ image: "db:1" }, {}, 170],
      [{ image: "db:1" }, { pull: 300 }, 400],
      [CHECKED_DB, { health: "starting" }, 400],
    ] as const
  ) {
    await using world = await StackWorld.start();
    world.programs["db:1"] = () => program;
    world.programs["app:1"] = () => ({ ends: 0.1 });
    const record = await world.deploy(file({ web: APP, db }), UP);
    await world.pass(seconds);
    assert.deepEqual(await history(world), ["deploying"]);
    world.programs["app:1"] = () => ({});
    if (db === CHECKED_DB) await world.setHealth("started");
    assert((await world.follow(record)).ok);
  }
});

Deno.test("judge: a version that has crashed once recovers after a minute", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => world.seconds < 5 ? { ends: 8 } : {};
  await run(world, web("app:1"), UP);
  await world.pass(60);
  assert.deepEqual(await history(world), ["failed"]);
  await world.pass(30);
  assert.deepEqual([await history(world), reason(world)], [["converged"], undefined]);
});

Deno.test("judge: a crash long after the deployment, or after a change, leaves the verdict", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ ends: 400 });
  await run(world, web("app:1"));
  await world.pass(410);
  await run(world, web("app:2"));
  world.programs["app:3"] = () => ({ ends: 2 });
  const { ID: id, Version, Spec } = world.store.byName("service", "shop_web")!;
  const spec = { ...Spec, TaskTemplate: { ContainerSpec: { Image: "app:3" } } };
  await world.passWhile(
    world.managers.call("service.update", { id, version: Version.Index, spec }),
  );
  await world.pass(30);
  assert.deepEqual(await history(world), ["converged", "converged"]);
});

Deno.test("judge: fleet up waits for health, and fleet up -d does not", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = world.programs["app:2"] = () => ({ health: "starting" });
  assert.deepEqual(await run(world, web("app:1"), DETACHED), succeeds(1));
  const first = await world.deploy(web("app:2"), UP);
  await world.pass(30);
  assert.equal(world.record(first).ReachedAt, undefined);
  await world.setHealth("started");
  assert.deepEqual(await world.follow(first), succeeds(0));
  await world.pass(1);
  assert.deepEqual(await history(world), ["replaced", "converged"]);
});

Deno.test("judge: an unhealthy task fails the version, but not fleet up -d", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = world.programs["app:2"] = () => ({ health: "unhealthy" });
  assert.deepEqual(await run(world, web("app:1"), UP), fails(0));
  assert.match(reason(world), /^shop_web: it runs, but is unhealthy/);
  assert.deepEqual(await run(world, web("app:2"), DETACHED), succeeds(1));
  await world.pass(1);
  assert.deepEqual(await history(world), ["failed", "failed"]);
});

Deno.test("judge: fleet up -d fails if a service waits for an unhealthy one", async () => {
  await using world = await StackWorld.start();
  world.programs["db:1"] = () => ({ health: "starting" });
  const File = file({
    app: { image: "app:1", depends_on: { db: { condition: "service_healthy" } } },
    db: { image: "db:1", healthcheck: { test: "true" } },
  });
  const first = await world.deploy(File, DETACHED);
  await world.pass(20);
  await world.setHealth("unhealthy");
  assert.deepEqual(await world.follow(first), fails(0));
  assert.match(reason(world), /shop_app: it waits for shop_db, which has failed/);
  assert.doesNotMatch(reason(world), /waiting for/);
});

Deno.test("judge: others wait for a migration, and fail with it", async () => {
  await using world = await StackWorld.start();
  world.programs["migrate:1"] = () => ({ ends: 20, code: 0 });
  world.programs["migrate:2"] = () => ({ ends: 20 });
  const after = (name: string, condition: string) => ({ depends_on: { [name]: { condition } } });
  const version = (n: number) =>
    file({
      a: { image: `app:${n}`, ...after("b", "service_started") },
      b: { image: `app:${n}`, ...after("migrate", "service_completed_successfully") },
      migrate: { image: `migrate:${n}` },
    });
  assert.deepEqual(await run(world, version(1), UP), succeeds(21));
  assert.deepEqual(await run(world, version(1), UP), succeeds(0));
  await world.follow((await world.client.down("shop"))!);
  assert.deepEqual(await run(world, version(2), UP), fails(20));
  assert.match(reason(world, 2), /^shop_migrate: .*allows no other try/);
  assert.match(reason(world, 2), /shop_a: it waits for shop_b, which has failed/);
  world.programs["migrate:2"] = () => ({ ends: 2, code: 0 });
  assert.deepEqual(await run(world, version(2), UP), succeeds(2), "the same file tries again");
});

Deno.test("judge: a failed migration ends the wait for an update of its dependents", async () => {
  await using world = await StackWorld.start();
  world.programs["migrate:1"] = () => ({ ends: 1, code: 0 });
  world.programs["migrate:2"] = () => ({ ends: 20 });
  const depends_on = { migrate: { condition: "service_completed_successfully" } };
  const version = (n: number) =>
    file({ app: { image: `app:${n}`, depends_on }, migrate: { image: `migrate:${n}` } });
  await run(world, version(1));
  assert.deepEqual(await run(world, version(2), UP), fails(20));
});

Deno.test("judge: a migration must complete, even if its dependents have not changed", async () => {
  for (const goal of [DETACHED, UP, {}]) {
    await using world = await StackWorld.start();
    world.programs["migrate:1"] = () => ({ ends: 1, code: 0 });
    world.programs["migrate:2"] = () => ({ ends: 20 });
    world.programs["migrate:3"] = () => ({ ends: 20, code: 0 });
    const depends_on = { migrate: { condition: "service_completed_successfully" } };
    const version = (n: number) =>
      file({ app: { image: "app:1", depends_on }, migrate: { image: `migrate:${n}` } });
    await run(world, version(1));
    assert.deepEqual(await run(world, version(2), goal), fails(20));
    assert.deepEqual(await run(world, version(3), goal), succeeds(20));
    assert.deepEqual(world.running("shop_app"), ["app:1"]);
  }
});

Deno.test("judge: a job must complete, each time that it changes", async () => {
  for (const mode of ["replicated-job", "global-job"]) {
    await using world = await StackWorld.start(2);
    const restart_policy = { condition: "none" };
    const job = (image: string) =>
      file({ job: { image, deploy: { mode, restart_policy } } }, "swarm");
    const slowOn = (task: { NodeID?: string }) =>
      mode === "global-job" && task.NodeID === "n1" ? 3 : 12;
    world.programs["job:1"] = world.programs["job:2"] = (task) => ({ ends: slowOn(task), code: 0 });
    world.programs["job:3"] = () => ({ ends: 7 });
    assert.deepEqual(await run(world, job("job:1")), succeeds(12), mode);
    assert.deepEqual(await run(world, job("job:1")), succeeds(0), mode);
    assert.deepEqual(await run(world, job("job:2")), succeeds(12), mode);
    assert.deepEqual(await run(world, job("job:3")), fails(7), mode);
  }
});

Deno.test("judge: nobody waits for the run of a schedule, and its failure is not the version's", async () => {
  for (const mode of ["replicated-job", "replicated"]) {
    await using world = await StackWorld.start();
    world.programs["job:1"] = world.programs["job:2"] = () => ({ ends: 2 });
    const labels = { "fleet.schedule": "* * * * *" };
    const deploy = { mode, labels, restart_policy: { condition: "none" } };
    for (const image of ["job:1", "job:2"]) {
      const { ok, seconds } = await run(world, file({ job: { image, deploy } }, "swarm"));
      assert.ok(ok && seconds <= 5, `${mode} ${image}: ${seconds} s`);
      await world.pass(130);
    }
    assert.deepEqual(await history(world), ["converged", "converged"], mode);
  }
});

Deno.test("judge: a global service needs every node that is up", async () => {
  await using world = await StackWorld.start(3);
  const slow = ({ NodeID }: { NodeID?: string }) => ({ pull: NodeID === "n2" ? 20 : 0 });
  world.programs["app:1"] = world.programs["app:2"] = slow;
  assert.deepEqual(await run(world, web("app:1", { mode: "global" }), UP), succeeds(21));
  world.nodes[2]!.stop(true);
  await world.pass(60);
  assert.ok((await run(world, web("app:2", { mode: "global" }))).ok);
  assert.deepEqual(world.running("shop_web").filter((one) => one === "app:2").length, 2);
});

Deno.test("judge: a service without replicas converges at once", async () => {
  await using world = await StackWorld.start();
  assert.deepEqual(await run(world, web("app:1", { replicas: 0 })), succeeds(0));
});

Deno.test("judge: update_config sets the wait, but its delay does not follow the last task", async () => {
  for (const goal of [UP, {}]) {
    await using world = await StackWorld.start();
    const deploy = { replicas: 2, update_config: { monitor: "10s", delay: "30s" } };
    assert.deepEqual(await run(world, web("app:1", deploy), goal), succeeds(10));
    const first = await world.deploy(web("app:2", deploy), goal);
    await world.pass(120, () => world.running("shop_web").join() === "app:2,app:2");
    assert.deepEqual(await world.follow(first), succeeds(11));
  }
});

Deno.test("judge: an update that pauses or rolls back fails", async () => {
  for (const [failure_action, State] of [["pause", "failed"], ["rollback", "rolled-back"]]) {
    await using world = await StackWorld.start();
    const deploy = { replicas: 2, update_config: { failure_action } };
    await run(world, web("app:1", deploy));
    world.programs["app:2"] = () => ({ ends: 3 });
    const first = await world.deploy(web("app:2", deploy), UP);
    const { ok, seconds } = await world.follow(first);
    assert.ok(!ok && seconds < 15, `${failure_action}: ${seconds} s`);
    assert.equal(world.record(first).Services[0]!.State, State);
    assert.match(reason(world, 2), /non-zero exit/);
    await world.pass(400);
    assert.deepEqual(
      await history(world),
      ["converged", "failed"],
      "the old tasks are no recovery",
    );
    assert.ok((await run(world, web("app:1", deploy))).ok);
  }
});

Deno.test("judge: after a paused update, the same file succeeds once the tasks run", async () => {
  await using world = await StackWorld.start();
  const deploy = { update_config: { failure_action: "pause" } };
  await run(world, web("app:1", deploy));
  world.programs["app:2"] = () => world.seconds < 8 ? { ends: 3 } : {};
  assert.deepEqual(await run(world, web("app:2", deploy)), fails(3));
  await world.pass(30);
  assert.deepEqual(await run(world, web("app:2", deploy)), succeeds(0));
});

Deno.test("judge: a service that is removed meanwhile fails the deployment", async () => {
  await using world = await StackWorld.start();
  const first = await world.deploy(web("app:1"));
  await world.client.ask("DELETE", "/services/shop_web");
  assert.deepEqual(await world.follow(first), fails(0));
  assert.equal(reason(world), "shop_web: the service was removed");
});

Deno.test("judge: a takeover holds its service on the node until it is stable", async () => {
  await using world = await StackWorld.start(2);
  const constraints = () =>
    world.store.byName("service", "shop_web")!.Spec.TaskTemplate!.Placement?.Constraints ?? [];
  const first = await world.deploy(web("app:1"), { ...TAKEOVER, ...UP });
  assert.deepEqual(constraints(), ["node.id==n1"]);
  assert.deepEqual(await world.follow(first), succeeds(5));
  await world.pass(30);
  assert.deepEqual(constraints(), []);
  assert.deepEqual([...world.store.all("task")].map(({ NodeID }) => NodeID), ["n1"]);
  assert.deepEqual(await run(world, web("app:1"), UP), succeeds(0));
  assert.deepEqual(await history(world), ["converged"]);
});

Deno.test("judge: a takeover by fleet up -d ends without health, and holds nothing then", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ health: "unhealthy" });
  assert.deepEqual(await run(world, web("app:1"), { ...TAKEOVER, ...DETACHED }), succeeds(5));
  const { Placement } = world.store.byName("service", "shop_web")!.Spec.TaskTemplate!;
  assert.deepEqual(Placement?.Constraints ?? [], []);
});

Deno.test("judge: a takeover gives up on a crash loop, without waiting for other services", async () => {
  for (const goal of [UP, DETACHED]) {
    await using world = await StackWorld.start();
    world.programs["app:1"] = () => ({ ends: 3 });
    world.programs["db:1"] = () => ({ pull: 500 });
    const others = goal === UP ? { db: { image: "db:1" } } : {};
    const File = file({ web: { image: "app:1", restart: "always" }, ...others });
    const { ok, seconds } = await run(world, File, { ...TAKEOVER, ...goal });
    assert.ok(!ok && seconds < 60, `${ok} after ${seconds} s`);
    assert.match(reason(world), /^shop_web: its tasks keep failing/);
  }
});

Deno.test("judge: a cancelled update stands still, and the same file continues it", async () => {
  await using world = await StackWorld.start();
  const deploy = { replicas: 3, update_config: { delay: "20s" } };
  const cancel = () => world.client.cancel("shop");
  await run(world, web("app:1", deploy));
  await assert.rejects(cancel(), /404 .*deployment or removal of shop is running/);
  const first = await world.deploy(web("app:2", deploy));
  await world.pass(10);
  await cancel();
  assert.deepEqual(await world.follow(first), fails(0));
  await world.pass(120);
  assert.deepEqual(world.running("shop_web"), ["app:1", "app:1", "app:2"]);
  assert.ok((await run(world, web("app:2", deploy))).ok);
  assert.deepEqual(world.running("shop_web"), ["app:2", "app:2", "app:2"]);
  await world.pass(20);
  assert.deepEqual(await history(world), ["converged", "cancelled", "converged"]);
});

Deno.test("judge: the next deployment replaces one without a verdict", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ pull: 500 });
  const first = await world.deploy(web("app:1"));
  await world.pass(10);
  const second = await world.deploy(web("app:2"));
  assert.deepEqual(await world.follow(first), fails(0));
  assert.deepEqual(await world.follow(second), succeeds(5));
  assert.deepEqual(await history(world), ["replaced", "converged"]);
});

Deno.test("judge: the same file joins the open deployment, and later returns at once", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ pull: 20 });
  const first = await world.deploy(web("app:1"), UP);
  await world.pass(10);
  assert.deepEqual(await run(world, web("app:1"), UP), succeeds(11));
  assert.deepEqual(await world.follow(first), succeeds(0));
  for (const seconds of [10, 600]) {
    await world.pass(seconds);
    for (const goal of [UP, DETACHED, {}]) {
      assert.equal((await world.deploy(web("app:1"), goal)).Result, "converged");
    }
  }
  assert.deepEqual(await history(world), ["converged"]);
});

Deno.test("judge: a client keeps its goal if one with a lower goal joins", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ health: "starting" });
  const first = await world.deploy(web("app:1"), { ...UP, TimeoutMs: 60_000 });
  assert.deepEqual(await run(world, web("app:1"), { ...DETACHED, TimeoutMs: 60_000 }), succeeds(1));
  assert.deepEqual(await world.follow(first), fails(59));
});

Deno.test("judge: deploying a crashing version again does not clear its record", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ ends: 8 });
  await run(world, web("app:1"), UP);
  await world.pass(400);
  assert.ok((await run(world, web("app:1"), UP)).ok);
  await world.pass(400);
  assert.deepEqual(await history(world), ["failed"]);
});

Deno.test("judge: down waits for the tasks, and then removes the network", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ stop: 8 });
  await run(world, web("app:1"));
  const first = (await world.client.down("shop"))!;
  await world.pass(3);
  const second = (await world.client.down("shop"))!;
  assert.ok(world.store.byName("network", "shop_default"));
  assert.deepEqual(await world.follow(second), succeeds(5));
  assert.deepEqual(await world.follow(first), succeeds(0));
  assert.equal(world.store.byName("network", "shop_default"), undefined);
  assert.equal(await world.client.down("shop"), undefined);
  assert.deepEqual(await history(world), ["converged"]);
});

Deno.test("judge: down does not wait for a node that is down", async () => {
  for (const isKnown of [true, false]) {
    await using world = await StackWorld.start(2);
    await run(world, web("app:1", { mode: "global" }));
    world.nodes[1]!.connected = false;
    if (isKnown) await world.pass(60);
    const first = (await world.client.down("shop"))!;
    const { ok, seconds } = await world.follow(first);
    assert.ok(ok && seconds <= (isKnown ? 0 : 30), `${ok} after ${seconds} s`);
    assert.deepEqual(world.record(first).Warnings, [
      "node n2 is down: it stops its tasks when it is back",
    ]);
  }
});

Deno.test("judge: a down before the verdict interrupts the deployment", async () => {
  await using world = await StackWorld.start();
  await world.deploy(web("app:1"), UP);
  await world.client.down("shop");
  await world.pass(300);
  assert.deepEqual(await history(world), ["interrupted"]);
});

Deno.test("judge: down fails if a task does not stop, and a deployment replaces it", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ stop: 200 });
  await run(world, web("app:1"));
  assert.equal((await world.follow((await world.client.down("shop"))!)).ok, false);
  await run(world, web("app:1"));
  const down = (await world.client.down("shop"))!;
  assert.ok((await run(world, web("app:2"))).ok);
  await world.pass(300);
  assert.equal(world.record(down).Result, "replaced");
  assert.ok(world.store.byName("network", "shop_default"));
});

Deno.test("judge: a deployment writes its record only when it has news", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ pull: 200 });
  const all = writes(world);
  await run(world, web("app:1"), UP);
  await world.pass(900);
  assert.deepEqual(all.map(({ Step, Services }) => `${Step} ${Services[0]!.State}`), [
    "judge waiting",
    "judge ready",
    "watch ready",
    "done ready",
  ]);
});

Deno.test("judge: after its timeout, a version that has met its goal sleeps until it is stable", async () => {
  await using world = await StackWorld.start();
  const first = await world.deploy(web("app:1"), { ...UP, TimeoutMs: 2_000 });
  await world.pass(3);
  const nowMs = world.time.now();
  const wakeAtMs = advance(new Transaction(world.store, nowMs), first.ID)!;
  assert.equal(Math.round((wakeAtMs - nowMs) / 1000), 2);
  await world.pass(3);
  assert.deepEqual(await history(world), ["converged"]);
});

for (
  const [condition, program] of [
    ["service_healthy", { health: "unhealthy" }],
    ["service_healthy", { health: "starting", ends: 3 }],
    ["service_completed_successfully", { ends: 3 }],
  ] as const
) {
  const File = file({
    search: { image: "search:1", healthcheck: { test: "true" } },
    web: { image: "app:1", depends_on: { search: { condition, required: false } } },
  });
  Deno.test(`judge: a dependency that is not required may fail: ${JSON.stringify(program)}`, async () => {
    await using world = await StackWorld.start();
    world.programs["search:1"] = () => program;
    assert.deepEqual(await run(world, File, DETACHED), succeeds(("ends" in program ? 3 : 0) + 1));
    assert.deepEqual(world.running("shop_web"), ["app:1"]);
    assert.match(world.record({ ID: "shop.1" }).Warnings!.join(), /shop_search .* not required/);
    await world.pass(1);
    assert.match(reason(world), /^shop_search: [^\n]*$/);
  });
}

Deno.test("judge: a port that is taken on every node fails the deployment at once", async () => {
  await using world = await StackWorld.start(2);
  const taken = new Set(["n1"]);
  for (const { id, executor } of world.nodes) {
    executor.beforeStart = () => {
      if (taken.has(id)) throw new StartError("port 80 is in use on this node", { NodeOnly: true });
    };
  }
  const free = web("app:1", { placement: { max_replicas_per_node: 1 } });
  assert((await run(world, free, UP)).ok, "one node is enough, if the file allows any");
  await world.follow((await world.client.down("shop"))!);
  taken.add("n2");
  const { ok, seconds } = await run(world, web("app:2"), UP);
  assert(!ok && seconds < 20, `${seconds} s`);
  assert.match(reason(world, 2), /^shop_web: port 80 is in use on node n\d$/);
  taken.clear();
  assert((await run(world, web("app:2"), UP)).ok, "the same file succeeds once the port is free");
});

Deno.test("judge: fleet up does not wait for a host port that another service keeps", async () => {
  await using world = await StackWorld.start(2);
  const one = { image: "app:1", ports: [{ target: 80, published: 80, mode: "host" }] };
  const old = { ...one, deploy: { replicas: 2 } };
  assert((await run(world, file({ old }), UP)).ok);
  const { ok, seconds } = await run(world, file({ old, web: one }), UP);
  assert(!ok && seconds < 20, `${seconds} s`);
  assert.match(reason(world, 2), /^shop_web: no suitable node .*port 80/);
  const freed = file({ old: { ...old, ports: [] }, web: one });
  assert((await run(world, freed, UP)).ok, "the same deployment can free the port");
});
