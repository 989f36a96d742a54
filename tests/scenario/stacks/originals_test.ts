/** Which files of a project the next container of a service mounts in place. */
import assert from "node:assert/strict";
import { newTask } from "@/src/core/orchestrator/new_task.ts";
import { originalsOn } from "@/src/model/project_files/originals.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { World } from "./world.ts";

const FILE = `services:
  web:
    image: app:1
    volumes: ["./conf:/conf:ro"]
    secrets: [key, {source: key, target: own, uid: "70"}]
    configs: [page, text]
secrets: {key: {file: ./key}}
configs: {page: {file: ./page}, text: {content: x}}`;
const ALL = ["/conf", "/run/secrets/key", "/page"];

async function shop(as = "root"): Promise<World> {
  const world = new World();
  world.write({ "compose.yaml": FILE, "conf/a": "1", key: "1", page: "1" });
  await world.fleet("up", { as });
  return world;
}

function nextTask({ store: view }: World): Task {
  const place = { slot: 1, nodeId: "node1" };
  const service = view.byName("service", "shop_web")!;
  return newTask({ view, nowMs: 0, newId: () => "t1" }, service, place, { Kept: true });
}

const inPlace = (world: World): string[] =>
  originalsOn("node1", nextTask(world)).map(({ Target }) => Target);

const withTask = (more: object) => (spec: ServiceSpec): ServiceSpec => (
  { ...spec, TaskTemplate: { ...spec.TaskTemplate, ...more } }
);

Deno.test("only the project's node mounts in place, and only what Compose binds", async () => {
  await using world = await shop();
  assert.deepEqual(inPlace(world), ALL);
  assert.deepEqual(
    originalsOn("node1", nextTask(world)).map(({ Source }) => Source),
    ["conf", "key", "page"].map((name) => `${world.root}/shop/${name}`),
  );
  assert.deepEqual(originalsOn("node2", nextTask(world)), []);
  const before = world.services();
  await world.fleet("up");
  assert.deepEqual(world.services(), before);
  await world.rotate("secret", "shop_key", "new", "root");
  assert.deepEqual(inPlace(world), ["/conf", "/page"]);
  await world.fleet("up -y");
  assert.deepEqual(inPlace(world), ["/conf", "/page"]);
  world.write({ key: "2" });
  await world.fleet("up -y", { remote: true });
  assert.deepEqual(inPlace(world), []);
});

Deno.test("a deployer's program gets no file in place", async () => {
  await using world = await shop("dora");
  assert.deepEqual(inPlace(world), []);
  const run = (as: string) =>
    world.update("web", withTask({ ContainerSpec: { ...world.container("web"), Args: [as] } }), as);
  const File = FILE.replace("app:1", "app:2");
  const edit = async () => {
    const request = await world.editor();
    await world.deploy({ ...request, File: request.File.replace(FILE, File) }, "dora");
  };
  for (const change of [() => run("dora"), edit]) {
    await world.fleet("up");
    await run("root");
    await world.update("web", withTask({ ForceUpdate: 7 }), "dora");
    assert.deepEqual(inPlace(world), ALL);
    await change();
    assert.deepEqual(inPlace(world), []);
  }
});

const NEWER = FILE.replace("app:1", "app:2");

const WAYS_BACK: Readonly<Record<string, (world: World) => Promise<unknown>>> = {
  "stack rollback": (world) => world.fleet("stack rollback -y shop"),
  "the dashboard's rollback": async (world) => await world.deploy(await world.editor(1)),
  "service rollback": (world) => world.update("web", (spec) => spec, "root", "&rollback=previous"),
};

for (const [name, goBack] of Object.entries(WAYS_BACK)) {
  Deno.test(`${name} leaves the files in place that the update has not changed`, async () => {
    await using world = await shop();
    world.write({ "compose.yaml": NEWER, page: "2" });
    await world.fleet("up");
    await goBack(world);
    assert.match(world.container("web").Image!, /^app:1/);
    assert.deepEqual(inPlace(world), ["/conf", "/run/secrets/key"]);
  });

  Deno.test(`${name} takes back no edit that a restart has brought`, async () => {
    await using world = await shop();
    for (const text of ["2", "3"]) {
      world.write({ "conf/a": text, key: text, page: text });
      await world.fleet("compose restart");
    }
    world.write({ "compose.yaml": NEWER });
    await world.fleet("up");
    await goBack(world);
    assert.match(world.container("web").Image!, /^app:1/);
    assert.deepEqual(inPlace(world).sort(), ALL.toSorted());
  });

  Deno.test(`${name} mounts a folder in place that the update has removed`, async () => {
    await using world = await shop();
    world.write({ "compose.yaml": NEWER.replace('"./conf:/conf:ro"', "") });
    await world.fleet("up");
    await goBack(world);
    assert.deepEqual(inPlace(world).sort(), ALL.toSorted());
  });
}

Deno.test("a deployer's program gets no file in place by a rollback", async () => {
  await using world = await shop();
  const request = await world.editor();
  await world.deploy({ ...request, File: request.File.replace(FILE, NEWER) }, "dora");
  await world.fleet("up -y");
  await world.update("web", (spec) => spec, "dora", "&rollback=previous");
  assert.deepEqual(inPlace(world), []);
  await world.fleet("up");
  await world.fleet("stack rollback -y --to 2 shop");
  assert.deepEqual(inPlace(world), []);
});

Deno.test("one replica with settings for its updates has its files in place", async () => {
  await using world = new World();
  const deployed = async (deploy: string) => {
    const file = FILE.replace("image:", `deploy: ${deploy}\n    image:`);
    world.write({ "compose.yaml": file, "conf/a": "1", key: "1", page: "1" });
    await world.fleet("up");
    return inPlace(world);
  };
  assert.deepEqual(await deployed("{update_config: {failure_action: rollback}}"), ALL);
  assert.deepEqual(await deployed("{replicas: 2}"), []);
});

Deno.test("a secret that gets an owner, or no longer has a file, becomes a copy", async () => {
  const files = [
    FILE.replace("[key,", '[{source: key, uid: "70"},'),
    FILE.replace("file: ./key", "environment: KEY"),
  ];
  for (const file of files) {
    await using world = await shop();
    world.write({ "compose.yaml": file });
    await world.fleet("up", { variables: { KEY: "1" } });
    assert.deepEqual(inPlace(world), ["/conf", "/page"]);
  }
});

Deno.test("a file that a rollback changes is a copy until the next deployment, also an unchanged one", async () => {
  await using world = await shop();
  world.write({ "conf/a": "2" });
  assert.match(
    await world.fleet("up --safe --dry-run"),
    /shop_web: the edits of \S+\/conf are a part of this update/,
  );
  await world.fleet("up");
  assert.match(await world.fleet("stack rollback -y shop"), /gets an older copy of \S+\/conf,/);
  assert.deepEqual(inPlace(world), ["/run/secrets/key", "/page"]);
  world.change((tx) => tx.create("task", nextTask(world)));
  world.write({ "conf/a": "1" });
  assert.match(await world.fleet("up --dry-run"), /files: mounted from the project's folder/);
  await world.fleet("up");
  assert.deepEqual([inPlace(world), world.spec("web").TaskTemplate!.ForceUpdate], [ALL, 1]);
});

Deno.test("the first deployment after an upgrade changes no spec", async () => {
  await using world = await shop();
  const { Originals: _, ...old } = world.services()[0]!;
  world.change((tx) => tx.update("service", old));
  world.change((tx) => tx.create("task", nextTask(world)));
  for (let i = 0; i < 2; i++) await world.fleet("up");
  assert.deepEqual([inPlace(world), world.spec("web")], [ALL, old.Spec]);
  assert.ok(nextTask(world).Originals!.NeedsReadable);
});
