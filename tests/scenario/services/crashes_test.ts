/** What the managers make of containers that their nodes restart, with real agents in virtual time. */
import assert from "node:assert/strict";
import { taskEndpoint } from "@/src/core/dispatcher/network_assignments.ts";
import { serviceChecks } from "@/src/core/problems/services.ts";
import { replicaCount } from "@/src/model/services/service_status.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { errorWithRestarts } from "@/src/model/tasks/task_restarts.ts";
import { StackWorld } from "../../sim/control/stacks/world.ts";

const file = (web: object, more: object = {}) =>
  JSON.stringify({
    "x-fleet-rules": "compose",
    services: { web: { image: "app:1", restart: "unless-stopped", ...web }, ...more },
  });

const service = ({ store }: StackWorld, name = "web") => store.byName("service", `shop_${name}`)!;
const tasks = (
  world: StackWorld,
  name = "web",
): Task[] => [...world.store.tasksOfService(service(world, name).ID)];
const problems = (world: StackWorld): string =>
  JSON.stringify([...serviceChecks(world.store, service(world), world.time.now())]);
const crash = (world: StackWorld) => world.nodes[0]!.executor.end(tasks(world)[0]!.ID, { code: 3 });

Deno.test("a crash loop stays one task, and is a problem until the program runs steadily", async () => {
  await using world = await StackWorld.start();
  await world.follow(await world.deploy(file({})));
  world.programs["app:1"] = () => ({ ends: 1 });
  crash(world);
  await world.pass(40);
  for (let seconds = 0; seconds < 120; seconds += 2) {
    assert.match(
      problems(world),
      /"tasks-fail".*non-zero exit \(1\)|non-zero exit \(1\).*"tasks-fail"/,
    );
    await world.pass(2);
  }
  const [task, ...others] = tasks(world);
  assert.deepEqual(others, []);
  assert.equal(replicaCount(world.store, service(world)).running, 0);
  assert.match(JSON.stringify(taskEndpoint(world.store, task!, () => true)), /"serving":false/);
  world.programs["app:1"] = () => ({});
  await world.pass(75);
  assert.doesNotMatch(problems(world), /tasks-fail/);
  assert.equal(
    errorWithRestarts(tasks(world)[0]!.Status),
    "11 restarts; last: non-zero exit (1)",
  );
});

Deno.test("a slow crash loop is a problem between its crashes, too", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ ends: 40 });
  await world.deploy(file({}));
  await world.pass(150);
  assert.match(problems(world), /tasks-fail/);
  world.programs["app:1"] = () => ({});
  await world.pass(100);
  assert.doesNotMatch(problems(world), /tasks-fail/);
});

Deno.test("a loop of exits with 0 is a problem, unless a delay makes it a timer", async () => {
  await using world = await StackWorld.start();
  world.programs["app:1"] = () => ({ ends: 1, code: 0 });
  await world.deploy(file({}));
  await world.pass(60);
  assert.match(problems(world), /keeps ending with exit code 0.*"tasks-fail"/);
  await world.deploy(file({ deploy: { restart_policy: { delay: "5s" } } }));
  await world.pass(120);
  assert.doesNotMatch(problems(world), /tasks-fail/);
});

Deno.test("an update whose container crashes is rolled back", async () => {
  await using world = await StackWorld.start();
  const deploy = { update_config: { failure_action: "rollback" } };
  await world.follow(await world.deploy(file({ deploy })));
  world.programs["app:2"] = () => ({ ends: 2 });
  const record = await world.deploy(file({ deploy, image: "app:2" }));
  assert.equal((await world.follow(record)).ok, false);
  assert.match(world.record(record).Reason!, /rollback completed.*non-zero exit \(1\)/);
  assert.deepEqual(world.running("shop_web"), ["app:1"]);
});

Deno.test("on-failure:2 runs three times, and the manager adds no attempt", async () => {
  await using world = await StackWorld.start();
  let runs = 0;
  world.programs["app:1"] = () => ({ ends: 1 });
  const { executor } = world.nodes[0]!;
  executor.onEnd = () => void runs++;
  const record = await world.deploy(file({ restart: "on-failure:2" }));
  assert.equal((await world.follow(record)).ok, false);
  await world.pass(60);
  assert.deepEqual([runs, tasks(world).map(({ Status }) => Status.State)], [3, ["failed"]]);
});

Deno.test("a changed restart key reaches the running task", async () => {
  await using world = await StackWorld.start();
  const deploy = async (restart: string) => {
    await world.deploy(file({ restart }));
    await world.pass(6);
  };
  await deploy("no");
  await deploy("always");
  crash(world);
  await world.pass(1);
  assert.deepEqual(tasks(world).map(({ Status }) => Status.Restarts?.Count), [1]);
  await deploy("no");
  crash(world);
  await world.pass(10);
  assert.deepEqual(tasks(world).map(({ Status }) => Status.State), ["failed"]);
});

Deno.test("a member gets a new task for each new namespace of its owner", async () => {
  await using world = await StackWorld.start();
  const client = { image: "client:1", pid: "service:web" };
  await world.follow(await world.deploy(file({}, { client })));
  crash(world);
  await world.pass(3);
  const members = tasks(world, "client").filter(({ Status }) => Status.State === "running");
  assert.deepEqual(
    members.map(({ Joins }) => Joins![0]!.PID),
    tasks(world).map(({ Status }) => Status.ContainerStatus!.PID),
  );
});

Deno.test("scaling down removes the replica that crashes", async () => {
  await using world = await StackWorld.start(2);
  await world.follow(await world.deploy(file({ deploy: { replicas: 2 } })));
  const first = tasks(world).find(({ Slot }) => Slot === 1)!;
  world.programs["app:1"] = ({ Slot }) => Slot === 1 ? { ends: 1 } : {};
  world.nodes.find(({ id }) => id === first.NodeID)!.executor.end(first.ID, { code: 1 });
  await world.pass(140);
  await world.deploy(file({ deploy: { replicas: 1 } }));
  await world.pass(20);
  assert.deepEqual(tasks(world).map(({ Slot }) => Slot), [2]);
});

Deno.test("a dependency that ends at once and restarts counts as started", async () => {
  await using world = await StackWorld.start();
  world.programs["init:1"] = () => ({ ends: 0.02, code: 0 });
  await world.deploy(
    file({ depends_on: ["init"] }, { init: { image: "init:1", restart: "always" } }),
  );
  await world.pass(30);
  assert.equal(world.running("shop_web").length, 1);
});
