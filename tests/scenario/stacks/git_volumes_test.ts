/** A push to Git keeps the data in anonymous volumes, under both sets of rules. */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { answerConnection, readAnswer } from "@/src/base/http/answer.ts";
import { hasVolume } from "@/src/core/access/uses.ts";
import { throughGate } from "@/src/core/control/gate_checks.ts";
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import { hasOldSpec, isDirty } from "@/src/core/orchestrator/dirty.ts";
import { newTask } from "@/src/core/orchestrator/new_task.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import { silentLogger } from "@/src/base/log.ts";
import { LooseVolumeCheck } from "@/src/features/stacks/data/keep_volumes.leader.ts";
import { keepVolumes } from "@/src/features/stacks/data/core/keep_volumes.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";
import { migrate } from "../../support/migration.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { type Files, World } from "./world.ts";

const PG = "/var/lib/pg";
const RANDOM_NAME = "ab".repeat(32);
const project = (value: number, head = "") => ({
  "compose.yaml": `${head}\nservices: {db: {image: "postgres:17", environment: {A: "${value}"}}}`,
});

/** An app under Swarm's rules, whose container has data in the image's volume. */
async function withLooseVolume(): Promise<World> {
  const world = new World();
  world.write(project(1));
  await world.fleet("stack deploy shop");
  return withContainer(world);
}

/** The same app, as Git has deployed it without naming the volume. */
async function fromGitWithLooseVolume(files: Files): Promise<World> {
  const world = new World();
  await world.commit(files);
  world.change((tx) => {
    const service = tx.byName("service", "shop_db")!;
    const Spec = withoutMounts(service.Spec);
    tx.update("service", { ...service, Spec, PreviousSpec: Spec });
    tx.update("stack", { ...tx.get("stack", "shop")!, Data: [] });
  });
  return withContainer(world);
}

function withoutMounts({ TaskTemplate: task, ...spec }: ServiceSpec): ServiceSpec {
  const { Mounts: _, ...ContainerSpec } = task!.ContainerSpec!;
  return { ...spec, TaskTemplate: { ...task, ContainerSpec } };
}

function withContainer(world: World): World {
  assert.equal(world.mount("db", PG), undefined);
  world.change((tx) => {
    const situation = { view: tx, nowMs: tx.nowMs, newId: () => "task1" };
    const Status = { State: "running", ContainerStatus: { ContainerID: "c1" } } as const;
    const task = newTask(
      situation,
      tx.byName("service", "shop_db")!,
      { slot: 1, nodeId: "node1" },
      { Status },
    );
    tx.create("task", task);
  });
  const { exchange } = world.backend;
  world.backend.exchange = async (request, signal) => {
    if (request.taskId !== "task1") return await exchange(request, signal);
    if (world.isSilent) throw new FleetError("unavailable", "no answer");
    const { body } = Response.json({ Mounts: [{ Name: RANDOM_NAME, Destination: PG }] });
    return answerConnection({ status: 200, contentType: "application/json", body: body! });
  };
  return world;
}

function checkOf(world: World): LooseVolumeCheck {
  const { signal } = new AbortController();
  return new LooseVolumeCheck({
    store: world.store,
    clock: new ManualClock(),
    logger: silentLogger,
    perform: (method, args) => world.backend.call(method, args),
    askTask: async (taskId, path) =>
      readAnswer(await world.backend.exchange({ taskId, path } as never, signal), signal),
  }, signal);
}

/** The volumes of each task, which must all go on running. */
function volumesOfTasks({ store }: World): string[][] {
  const service = store.byName("service", "shop_db")!;
  const tasks = [...store.tasksOfService(service.ID)];
  assert.deepEqual(tasks.filter((task) => isDirty(service, task, store.get("node", "node1"))), []);
  return tasks.map((task) => dataNames(task).toSorted());
}

Deno.test("a new app from Git gets Compose's rules, and keeps its volumes under Swarm's too", async () => {
  for (const head of ["", "x-fleet-rules: swarm"]) {
    await using world = new World();
    for (const value of [1, 2]) {
      await world.commit(project(value, head));
      assert.equal(followsCompose(world.spec("db").Labels), head === "");
      assert.equal(world.mount("db", PG)?.Source, "shop_db.var.lib.pg");
    }
  }
});

Deno.test("a push keeps the volume that the running container has", async () => {
  await using world = await withLooseVolume();
  await world.commit(project(2));
  assert.ok(!followsCompose(world.spec("db").Labels));
  assert.equal(world.mount("db", PG)?.Source, RANDOM_NAME);
  world.change((tx) => tx.remove("task", "task1"));
  await world.fleet("down");
  await world.commit(project(3));
  assert.equal(world.mount("db", PG)?.Source, RANDOM_NAME);
});

Deno.test("a change to Compose's rules keeps that volume, and waits for its node's answer", async () => {
  await using world = await withLooseVolume();
  world.isSilent = true;
  assert.match(await world.refused("up"), /h1 did not say which volumes shop_db has/);
  world.isSilent = false;
  await world.fleet("up");
  assert.equal(world.mount("db", PG)?.Source, RANDOM_NAME);
});

Deno.test("an app that Git has deployed earlier keeps its volume without a commit", async () => {
  await using world = await withLooseVolume();
  const check = checkOf(world);
  const sourceAfterCheck = () => check.run().then(() => world.mount("db", PG)?.Source);
  assert.equal(await sourceAfterCheck(), undefined);
  world.change((tx) => {
    const service = tx.byName("service", "shop_db")!;
    const Labels = { ...service.Spec.Labels, [REPO_LABEL]: "home" };
    tx.update("service", { ...service, Spec: { ...service.Spec, Labels } });
  });
  world.isSilent = true;
  assert.equal(await sourceAfterCheck(), undefined);
  world.isSilent = false;
  assert.equal(await sourceAfterCheck(), RANDOM_NAME);
  assert.equal(world.store.count("edit"), 0);
  world.change((tx) => tx.remove("task", "task1"));
  await world.commit(project(2));
  assert.equal(world.mount("db", PG)?.Source, RANDOM_NAME);
});

const UNDER_SWARM = "x-fleet-rules: swarm";

Deno.test("a container's volume becomes its app's data without a restart", async () => {
  await using world = await fromGitWithLooseVolume(project(1, UNDER_SWARM));
  await checkOf(world).run();
  assert.deepEqual(volumesOfTasks(world), [[RANDOM_NAME]]);
  assert.equal(placeOfSlot(world.store.get("volume", RANDOM_NAME), "shop_db.1")?.NodeID, "node1");
  // A rollback keeps it too.
  assert.equal(mountsOf(world.services()[0]!.PreviousSpec!)[0]?.Source, RANDOM_NAME);
});

Deno.test("a waiting task is made anew with the volumes, and a starting one is awaited", async () => {
  await using world = await fromGitWithLooseVolume(project(1, UNDER_SWARM));
  const setSecond = (State: "starting" | "pending") =>
    world.change((tx) => {
      if (tx.get("task", "task2")) tx.remove("task", "task2");
      tx.create("task", { ...tx.get("task", "task1")!, ID: "task2", Slot: 2, Status: { State } });
    });
  const check = checkOf(world);
  setSecond("starting");
  await check.run();
  assert.deepEqual(volumesOfTasks(world), [[], []]);
  setSecond("pending");
  await check.run();
  assert.deepEqual(volumesOfTasks(world), [[RANDOM_NAME]]);
});

Deno.test("a node of another version keeps its task as it is", async () => {
  await using world = await fromGitWithLooseVolume(project(1, UNDER_SWARM));
  migrate({ store: world.store, write: (run) => world.change(run) });
  world.change((tx) => {
    const Description = { Hostname: "w1", Levels: levelsFor(FORMAT - 1) };
    const worker = { ID: "w1", Spec: {}, Role: "worker", Status: { State: "ready" } } as const;
    tx.create("node", { ...worker, Description });
    tx.update("task", { ...tx.get("task", "task1")!, NodeID: "w1" });
  });
  const call = { id: world.services()[0]!.ID, taskIds: ["task1"], volumes: { [PG]: RANDOM_NAME } };
  const keep = () =>
    world.change((tx) => {
      const run = () => keepVolumes({ tx, nowMs: tx.nowMs } as ControlContext, call);
      return throughGate({ tx, before: world.store }, "stack.keep-volumes", run);
    });
  assert.throws(keep, /node w1 has a version of fleet that is too old/);
});

Deno.test("an untouched app from Git matches its files before its volume has a name", async () => {
  const files = project(1, UNDER_SWARM);
  await using world = await fromGitWithLooseVolume(files);
  const before = world.services();
  await world.commit(files);
  assert.deepEqual(world.services(), before);
});

Deno.test("a push that only restarts a service keeps its volume", async () => {
  const files = (value: number) => ({
    "compose.yaml": `services:
  cache: {image: "nginx", environment: {A: "${value}"}}
  db: {image: "postgres:17", depends_on: {cache: {condition: service_started, restart: true}}}`,
  });
  await using world = await fromGitWithLooseVolume(files(1));
  await world.commit(files(2));
  assert.equal(world.mount("db", PG)?.Source, RANDOM_NAME);
});

const PLACES = {
  "replicas: 2": [{ slot: 1, nodeId: "node1" }, { slot: 2, nodeId: "node1" }],
  "mode: global": [{ nodeId: "node1" }],
};

for (const [deploy, places] of Object.entries(PLACES)) {
  const several = (value: number) => ({
    "compose.yaml": `services:
  db: {image: "postgres:17", environment: {A: "${value}"}, volumes: [/own], deploy: {${deploy}}}`,
  });
  const nextTasks = ({ store: view }: World) =>
    places.map((place, i) => {
      const Status = { State: "running", ContainerStatus: { ContainerID: `c${i}` } } as const;
      const situation = { view, nowMs: 0, newId: () => `task${i}` };
      return newTask(situation, view.byName("service", "shop_db")!, place, { Status });
    });
  /** The volumes of the containers that the service would get now. */
  const sources = (world: World) =>
    nextTasks(world).map(({ Spec }) =>
      [PG, "/own"].map((path) => Spec.ContainerSpec!.Mounts!.find((m) => m.Target === path)?.Source)
    );
  const present = places.map((_, i) => [`a${i}`.repeat(32), `b${i}`.repeat(32)]);

  /** The service runs, and its spec names no volume. */
  const withLooseVolumes = async (): Promise<World> => {
    const world = new World();
    world.write(several(1));
    await world.fleet("up");
    assert.deepEqual(sources(world)[0], ["shop_db.var.lib.pg", "shop_db.own"]);
    world.change((tx) => {
      const service = tx.byName("service", "shop_db")!;
      const { Spec } = service;
      const { ContainerSpec } = Spec.TaskTemplate!;
      const Mounts = [{ Type: "volume", Target: "/own" } as const];
      const TaskTemplate = { ...Spec.TaskTemplate, ContainerSpec: { ...ContainerSpec, Mounts } };
      tx.update("service", { ...service, Spec: { ...Spec, TaskTemplate } });
      tx.update("stack", { ...tx.get("stack", "shop")!, Data: [] });
    });
    world.change((tx) => nextTasks(world).forEach((task) => tx.create("task", task)));
    const { exchange } = world.backend;
    world.backend.exchange = async (request, signal) => {
      const names = present[Number(request.taskId?.slice("task".length))];
      if (!names) return await exchange(request, signal);
      const Mounts = [PG, "/own"].map((Destination, i) => ({ Name: names[i], Destination }));
      const { body } = Response.json({ Mounts });
      return answerConnection({ status: 200, contentType: "application/json", body: body! });
    };
    return world;
  };

  Deno.test(`each container of a service with ${deploy} keeps its anonymous volumes`, async () => {
    await using world = await withLooseVolumes();
    await world.fleet("up");
    assert.equal(world.mount("db", PG), undefined);
    world.write(several(2));
    await world.fleet("up");
    assert.deepEqual(sources(world), present);
    world.change((tx) => [...tx.all("task")].forEach(({ ID }) => tx.remove("task", ID)));
    const { SpecVersion } = world.services()[0]!;
    await world.fleet("up");
    assert.deepEqual(world.services()[0]!.SpecVersion, SpecVersion);
    await world.fleet("down");
    await world.fleet("up");
    assert.deepEqual(sources(world), present);

    await world.fleet("compose up -d -V");
    await world.fleet("down");
    await world.fleet("up");
    assert.ok(sources(world).flat().every((name) => name!.startsWith("shop_db.")));
  });

  Deno.test(`a service with ${deploy} keeps them without a deployment or a restart`, async () => {
    await using world = await withLooseVolumes();
    await checkOf(world).run();
    assert.deepEqual(sources(world), present);
    assert.deepEqual(volumesOfTasks(world), present);
    const service = world.services()[0]!;
    assert.ok(
      nextTasks(world).every((task) =>
        !hasOldSpec(service, { ...task, SpecVersion: { Index: -1 } })
      ),
    );
    // The checks of rights see each volume that a container gets.
    assert.deepEqual(present.flat().filter((name) => !hasVolume(service.Spec, name)), []);
  });
}

const shared = (value: number) => ({
  "compose.yaml": `${UNDER_SWARM}
services:
  db: {image: "postgres:17", environment: {A: "${value}"}}
  dump: {image: "nginx", volumes_from: [db]}
  upload: {image: "nginx", volumes_from: [dump]}
  reader: {image: "nginx", volumes_from: ["db:ro"]}`,
});

/** Three services get the loose volume of `db` from the engine, and no spec names it. */
async function withBorrowedVolume(): Promise<World> {
  const world = await fromGitWithLooseVolume(shared(1));
  world.change((tx) => {
    for (const key of ["dump", "upload"]) {
      const old = tx.byName("service", `shop_${key}`)!;
      const service = tx.update("service", { ...old, Spec: withoutMounts(old.Spec) });
      const situation = { view: tx, nowMs: tx.nowMs, newId: () => key };
      const Status = { State: "running", ContainerStatus: { ContainerID: key } } as const;
      tx.create("task", newTask(situation, service, { slot: 1, nodeId: "node1" }, { Status }));
    }
  });
  return world;
}

const borrowed = (world: World) =>
  ["dump", "upload", "reader"].map((key) => world.mount(key, PG)?.Source);

Deno.test("a service with volumes_from matches its files before and after the volume gets its name", async () => {
  await using world = await withBorrowedVolume();
  const checkUnchanged = async () => {
    const before = world.services();
    await world.commit(shared(1));
    assert.deepEqual(world.services(), before);
  };
  await checkUnchanged();
  await checkOf(world).run();
  assert.deepEqual(borrowed(world), [RANDOM_NAME, RANDOM_NAME, undefined]);
  for (const key of ["dump", "upload"]) {
    const task = world.store.get("task", key)!;
    const service = world.store.get("service", task.ServiceID!)!;
    assert.deepEqual(dataNames(task), [RANDOM_NAME]);
    assert.ok(!isDirty(service, task, world.store.get("node", "node1")));
  }
  await checkUnchanged();
});

Deno.test("a push that replaces the owner names its volume for the services with volumes_from", async () => {
  await using world = await withBorrowedVolume();
  await world.commit(shared(2));
  assert.deepEqual(borrowed(world), [RANDOM_NAME, RANDOM_NAME, undefined]);
});
