/** Under Compose's rules a container outlives its task, with real agents in virtual time. */
import assert from "node:assert/strict";
import { isLive } from "@/src/core/orchestrator/slots.ts";
import { timeText } from "@/src/model/meta.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { SHARING_LABELS } from "@/src/model/services/sharing.ts";
import { resumedSpec, withStop } from "@/src/model/services/stopped.ts";
import { REJECTED_BY_ENFORCER, type Task } from "@/src/model/tasks/task.ts";
import { StackWorld } from "../../sim/control/stacks/world.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";

const file = (web: object = {}, more: object = {}, rules = "compose"): string =>
  JSON.stringify({
    "x-fleet-rules": rules,
    services: { web: { image: "app:1", ...web }, ...more },
    volumes: { data: {} },
  });
const UP = { Selection: { Services: [], Inactive: [], Start: true } };

const service = ({ store }: StackWorld, name = "web") => store.byName("service", `shop_${name}`)!;
const tasks = (world: StackWorld, name = "web"): Task[] =>
  [...world.store.tasksOfService(service(world, name).ID)].sort((a, b) => a.Slot! - b.Slot!);
const programOf = (world: StackWorld, { ID, NodeID }: Task) =>
  world.nodes.find(({ id }) => id === NodeID)?.executor.programs.get(ID);

/** The node, id and address of each container that runs. */
const running = (world: StackWorld, name = "web"): string[] =>
  tasks(world, name).filter((task) =>
    isLive(task) && task.Status.State === "running" &&
    programOf(world, task)?.state === "running"
  ).map(({ NodeID, ID, NetworksAttachments }) =>
    `${NodeID} ${ID} ${NetworksAttachments?.[0]?.Addresses}`
  );

async function change(
  world: StackWorld,
  next: (spec: ServiceSpec) => ServiceSpec,
  { name = "web", query = "", seconds = 30 } = {},
): Promise<void> {
  const { ID, Version, Spec } = service(world, name);
  await world.client.ask(
    "POST",
    `/services/${ID}/update?version=${Version.Index}${query}`,
    next(Spec),
  );
  await world.pass(seconds);
}

const forced = ({ TaskTemplate = {}, ...spec }: ServiceSpec): ServiceSpec => (
  { ...spec, TaskTemplate: { ...TaskTemplate, ForceUpdate: (TaskTemplate.ForceUpdate ?? 0) + 1 } }
);
const stop = (world: StackWorld, name = "web") => change(world, withStop, { name });
const start = (world: StackWorld, name = "web") =>
  change(world, (spec) => resumedSpec(spec)!, { name });
const restart = (world: StackWorld, name = "web") =>
  change(world, forced, { name, query: "&order=stop-first" });

async function deployed(text: string, nodes = 1): Promise<[StackWorld, string[]]> {
  const world = await StackWorld.start(nodes);
  await world.follow(await world.deploy(text, UP));
  return [world, running(world)];
}

Deno.test("stop, start and restart keep each replica's container, node and address", async () => {
  const [started, before] = await deployed(file({ deploy: { replicas: 3 } }), 2);
  await using world = started;
  assert.equal(before.length, 3);
  for (let round = 0; round < 2; round++) {
    await stop(world);
    assert.deepEqual(tasks(world).map((task) => programOf(world, task)?.state), [
      "ended",
      "ended",
      "ended",
    ]);
    await start(world);
    assert.deepEqual(running(world), before);
    await restart(world);
    assert.deepEqual(running(world), before);
    assert.equal(service(world).UpdateStatus?.State, "completed");
  }
  assert.deepEqual(tasks(world).map((task) => programOf(world, task)?.starts), [5, 5, 5]);
});

Deno.test("a start during the stop waits for the container", async () => {
  const [started, before] = await deployed(file());
  await using world = started;
  world.programs["app:1"] = () => ({ stop: 8 });
  await change(world, withStop, { seconds: 1 });
  await start(world);
  assert.deepEqual(running(world), before);
  assert.equal(programOf(world, tasks(world)[0]!)!.starts, 2);
});

Deno.test("a stopped container survives pruning, a new leader and a reboot, and stays stopped", async () => {
  const [started, before] = await deployed(file({ volumes: ["data:/data"], restart: "always" }));
  await using world = started;
  await world.passWhile(world.managers.write((tx) => {
    const cluster = tx.get("cluster", "cluster")!;
    const Orchestration = { TaskHistoryRetentionLimit: 0 };
    tx.update("cluster", { ...cluster, Spec: { ...cluster.Spec, Orchestration } });
  }));
  await stop(world);
  await world.passWhile(world.managers.elect(true));
  world.nodes[0]!.stop(true);
  await world.pass(300);
  world.nodes[0]!.start();
  await world.pass(60);
  assert.deepEqual(world.nodes[0]!.executor.running(), []);
  await start(world);
  assert.deepEqual(running(world), before);
});

Deno.test("a forced update, a new spec and restored data each get a new container", async () => {
  const [started] = await deployed(file({ volumes: ["data:/data"] }));
  await using world = started;
  const restore = () =>
    world.passWhile(world.managers.write((tx) => {
      const volume = tx.get("volume", "shop_data")!;
      const Places = volume.Places.map((place) => (
        { ...place, Users: place.Users!.map((user) => ({ ...user, At: timeText(tx.nowMs) })) }
      ));
      tx.update("volume", { ...volume, Places });
    }));
  const changes = [
    () => change(world, forced),
    () => world.deploy(file({ volumes: ["data:/data"], image: "app:2" })),
    restore,
  ];
  for (const act of changes) {
    await restart(world);
    const before = running(world);
    await stop(world);
    await act();
    await start(world);
    assert.equal(running(world).length, 1);
    assert.notDeepEqual(running(world), before, String(act));
    assert.equal(tasks(world).filter(({ Kept }) => Kept).length, 1);
  }
});

Deno.test("a removed volume gets a new container, and other services keep theirs", async () => {
  const [started, before] = await deployed(
    file({ volumes: ["data:/data"] }, { cache: { image: "cache:1" } }),
  );
  await using world = started;
  const cache = running(world, "cache");
  for (const name of ["web", "cache"]) await stop(world, name);
  await world.passWhile(world.managers.call("volume.forget", { name: "shop_data", nodeId: "n1" }));
  for (const name of ["web", "cache"]) await start(world, name);
  assert.equal(running(world).length, 1);
  assert.notDeepEqual(running(world), before);
  assert.deepEqual(running(world, "cache"), cache);
});

Deno.test("Swarm's rules remove the container", async () => {
  await using world = await StackWorld.start(2);
  const deploy = { placement: { constraints: ["node.id==n1"] } };
  await world.follow(await world.deploy(file({ deploy }, {}, "swarm")));
  const before = running(world);
  await restart(world);
  assert.equal(running(world).length, 1);
  assert.notDeepEqual(running(world), before);
  await stop(world);
  assert.deepEqual([tasks(world), world.nodes[0]!.executor.programs.size], [[], 0]);
  await start(world);
  assert.equal(running(world).length, 1);
});

Deno.test("a node of another version starts its kept container again", async () => {
  await using world = await StackWorld.start(2);
  const deploy = { placement: { constraints: ["node.id==n1"] } };
  await world.follow(await world.deploy(file({ deploy }, {}, "compose")));
  const before = running(world);
  const { executor } = world.nodes[0]!;
  executor.description = { ...executor.description, Levels: levelsFor(FORMAT - 1) };
  await world.pass(60);
  for (let round = 0; round < 2; round++) {
    await restart(world);
    assert.deepEqual(running(world), before);
  }
});

Deno.test("fewer replicas and the removal of the service remove the containers", async () => {
  const [started] = await deployed(file({ deploy: { replicas: 2 } }));
  await using world = started;
  const { programs } = world.nodes[0]!.executor;
  await change(world, (spec) => ({ ...spec, Mode: { Replicated: { Replicas: 1 } } }));
  assert.equal(programs.size, 1);
  await stop(world);
  await world.client.down("shop");
  await world.pass(30);
  assert.deepEqual([programs.size, world.store.count("task")], [0, 0]);
  assert.equal(world.store.byName("network", "shop_default"), undefined);
});

Deno.test("a stopped container on a drained node gives way to one elsewhere", async () => {
  const [started] = await deployed(file(), 2);
  await using world = started;
  const { NodeID } = tasks(world)[0]!;
  await stop(world);
  await world.passWhile(world.managers.write((tx) => {
    const node = tx.get("node", NodeID!)!;
    tx.update("node", { ...node, Spec: { ...node.Spec, Availability: "drain" } });
  }));
  await start(world);
  assert.deepEqual(tasks(world).map((task) => [task.NodeID === NodeID, task.Status.State]), [[
    false,
    "running",
  ]]);
});

Deno.test("up runs a finished or failed program in its container, and keeps the record of a failure", async () => {
  for (const code of [0, 3]) {
    const [started, before] = await deployed(file());
    await using world = started;
    world.nodes[0]!.executor.end(tasks(world)[0]!.ID, { code });
    await world.pass(10);
    assert.ok((await world.follow(await world.deploy(file(), UP))).ok);
    assert.deepEqual(running(world), before);
    assert.deepEqual(
      tasks(world).flatMap(({ Status }) => Status.Err ?? []),
      code ? ["task: non-zero exit (3)"] : [],
    );
    const { executor } = world.nodes[0]!;
    executor.end(tasks(world).find(({ Kept }) => Kept)!.ID, { code: 0 });
    await world.pass(10);
    assert.deepEqual(running(world), [], "the finished program must not run again");
  }
});

Deno.test("starts that fail lose no container", async () => {
  const [started, before] = await deployed(file({ restart: "always" }));
  await using world = started;
  const { executor } = world.nodes[0]!;
  await stop(world);
  executor.beforeStart = () => {
    throw new Error("port is already allocated");
  };
  await start(world);
  assert.ok(tasks(world).filter(({ Status }) => Status.State === "failed").length > 1);
  executor.beforeStart = () => {};
  await world.pass(120);
  assert.deepEqual(running(world), before);
  assert.equal(executor.programs.size, 1);
});

Deno.test("a member of a container outside fleet gets a new container once its own does not start", async () => {
  const [started, before] = await deployed(file({ restart: "always" }));
  await using world = started;
  await stop(world);
  const { executor } = world.nodes[0]!;
  executor.beforeStart = () => {
    executor.beforeStart = () => {};
    throw new Error("No such container");
  };
  await world.passWhile(world.managers.write((tx) => {
    const [task] = tasks(world);
    const joining = ({ ContainerSpec, ...spec }: Task["Spec"] = {}) => {
      const Labels = { ...ContainerSpec?.Labels, [SHARING_LABELS.pid]: "container:vpn" };
      return { ...spec, ContainerSpec: { ...ContainerSpec, Labels } };
    };
    const [rest, Spec] = [service(world), resumedSpec(service(world).Spec)!];
    tx.update("task", { ...task!, Spec: joining(task!.Spec) });
    tx.update("service", { ...rest, Spec: { ...Spec, TaskTemplate: joining(Spec.TaskTemplate) } });
  }));
  await world.pass(30);
  assert.equal(running(world).length, 1);
  assert.notDeepEqual(running(world), before);
});

Deno.test("a service that restarts with a replaced dependency keeps its container", async () => {
  const web = { depends_on: { db: { condition: "service_started", restart: true } } };
  const [started, before] = await deployed(file(web, { db: { image: "db:1" } }));
  await using world = started;
  assert.ok((await world.follow(await world.deploy(file(web, { db: { image: "db:2" } }), UP))).ok);
  assert.deepEqual(running(world), before);
  assert.equal(programOf(world, tasks(world)[0]!)!.starts, 2);
});

Deno.test("a start waits for the dependencies again, and a member follows its owner in its container", async () => {
  await using world = await StackWorld.start();
  await world.passWhile(world.managers.write((tx) => {
    tx.create("network", { ID: "none", Spec: { Name: "none", Driver: { Name: "null" } } });
  }));
  await world.follow(
    await world.deploy(file({ network_mode: "service:db" }, { db: { image: "db:1" } })),
  );
  const before = running(world);
  assert.equal(before.length, 1);
  await stop(world);
  await stop(world, "db");
  await start(world);
  assert.deepEqual(running(world), []);
  await start(world, "db");
  assert.deepEqual(running(world), before);
  await restart(world, "db");
  assert.deepEqual(running(world), before);
  assert.equal(programOf(world, tasks(world)[0]!)!.starts, 3);
});

Deno.test("a service that is only created has its container before its first start", async () => {
  await using world = await StackWorld.start();
  const text = file({ depends_on: ["db"] }, { db: { image: "db:1" } });
  await world.follow(await world.deploy(text, { Selection: { ...UP.Selection, Start: false } }));
  await world.pass(30);
  const [created] = tasks(world);
  assert.ok(created!.Status.ContainerStatus?.ContainerID);
  assert.equal(programOf(world, created!)!.state, "created");
  assert.ok((await world.follow(await world.deploy(text, UP))).ok);
  assert.deepEqual(tasks(world).map(({ ID, Status }) => [ID, Status.State]), [[
    created!.ID,
    "running",
  ]]);
});

Deno.test("the stop of a safe update or a backup keeps the container, even if it is still stopping", async () => {
  const [started, before] = await deployed(file({ volumes: ["data:/data"] }));
  await using world = started;
  const hold = (isHeld: boolean) =>
    world.passWhile(world.managers.write((tx) => {
      const { Hold: _, ...free } = tx.get("service", service(world).ID)!;
      tx.update("service", isHeld ? { ...free, Hold: "stopped" } : free);
    }));
  await hold(true);
  await world.pass(30);
  assert.deepEqual(world.nodes[0]!.executor.running(), []);
  await hold(false);
  await world.pass(30);
  assert.deepEqual(running(world), before);
  world.programs["app:1"] = () => ({ stop: 8 });
  await world.passWhile(world.managers.write((tx) => {
    const task = tx.get("task", tasks(world)[0]!.ID)!;
    const Status = { ...task.Status, State: "rejected", Message: REJECTED_BY_ENFORCER } as const;
    tx.update("task", { ...task, Status });
  }));
  await world.pass(30);
  assert.deepEqual(running(world), before);
  assert.equal(programOf(world, tasks(world)[0]!)!.starts, 3);
});
