/** What the managers make of a stop at the engine, with real agents in virtual time. */
import assert from "node:assert/strict";
import { readinessOf } from "@/src/core/orchestrator/readiness.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { isLive } from "@/src/core/orchestrator/slots.ts";
import { serviceChecks } from "@/src/core/problems/services.ts";
import { isStoppedAtEngine } from "@/src/model/containers/engine_stop.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { StackWorld } from "../../sim/control/stacks/world.ts";

const file = (web: object = {}): string =>
  JSON.stringify({
    "x-fleet-rules": "compose",
    services: { web: { image: "app:1", restart: "unless-stopped", ...web } },
  });
const UP = { Selection: { Services: [], Inactive: [] } };

const service = ({ store }: StackWorld) => store.byName("service", "shop_web")!;
const task = (world: StackWorld): Task =>
  [...world.store.tasksOfService(service(world).ID)].find(isLive)!;
const engine = (world: StackWorld) =>
  world.nodes.find(({ id }) => id === task(world).NodeID)!.executor;
const running = ({ nodes }: StackWorld): string[] =>
  nodes.flatMap(({ executor }) => executor.running());

async function dockerStop(world: StackWorld, seconds = 60): Promise<void> {
  engine(world).end(task(world).ID, { code: 143, interrupted: true, byPerson: true });
  await world.pass(seconds);
  assert.ok(isStoppedAtEngine(task(world)));
}

Deno.test("a stop at the engine is a notice, also after a crash, and only fleet up deploys past it", async () => {
  await using world = await StackWorld.start();
  await world.follow(await world.deploy(file(), UP));
  const before = running(world);
  engine(world).end(task(world).ID, { code: 1 });
  await world.pass(2);
  await dockerStop(world);
  const checks = JSON.stringify([...serviceChecks(world.store, service(world), world.time.now())]);
  assert.match(checks, /"notice".*"fleet start shop_web".*"tasks-stopped"/);
  assert.ok((await world.follow(await world.deploy(file()))).ok);
  assert.deepEqual(running(world), []);
  assert.ok((await world.follow(await world.deploy(file(), UP))).ok);
  assert.deepEqual(running(world), before);
});

Deno.test("a stop right after an update fails neither the update nor the deployment", async () => {
  await using world = await StackWorld.start();
  await world.follow(await world.deploy(file(), UP));
  const update = await world.deploy(file({ image: "app:2" }), { ...UP, Goal: "started" });
  await world.follow(update);
  await dockerStop(world);
  assert.equal(service(world).UpdateStatus?.State, "completed");
  assert.equal(world.record(update).Result, "converged");
});

Deno.test("a prune and a drain give a stopped container, and an updater's removal a running one", async () => {
  await using world = await StackWorld.start(2);
  await world.follow(await world.deploy(file(), UP));
  await dockerStop(world, 2);
  engine(world).remove(task(world).ID);
  await world.pass(30);
  assert.equal(running(world).length, 1);
  await dockerStop(world);
  engine(world).remove(task(world).ID);
  await world.pass(30);
  assert.deepEqual([running(world), isStoppedAtEngine(task(world))], [[], true]);
  const { ID, Version, Spec } = world.store.get("node", task(world).NodeID!)!;
  const drained = { ...Spec, Availability: "drain" };
  await world.client.ask("POST", `/nodes/${ID}/update?version=${Version.Index}`, drained);
  await world.pass(30);
  assert.notEqual(task(world).NodeID, ID);
  assert.deepEqual([running(world), isStoppedAtEngine(task(world))], [[], true]);
  engine(world).startByHand(task(world).ID);
  await world.pass(5);
  assert.equal(task(world).Status.Message, "started");
});

Deno.test("a program that has ended at once is not called restarting before its node says so", async () => {
  await using world = await StackWorld.start();
  await world.follow(await world.deploy(file({ restart: "no" }), UP));
  const [tx, ran] = [new Transaction(world.store, world.time.now()), task(world)];
  const ContainerStatus = { ContainerID: "c", PID: 0, ExitCode: 3 };
  tx.update("task", { ...ran, Status: { ...ran.Status, ContainerStatus } });
  assert.equal(readinessOf(tx, service(world)).State, "starting");
});
