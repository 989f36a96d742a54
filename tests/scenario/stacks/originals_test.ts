/** Which files of a project the next container of a service mounts in place. */
import assert from "node:assert/strict";
import { newTask } from "../../../src/core/orchestrator/new_task.ts";
import { originalsOn } from "../../../src/model/originals.ts";
import type { ServiceSpec } from "../../../src/model/service_spec.ts";
import type { Task } from "../../../src/model/task.ts";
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
  await world.fleet("up", { remote: true });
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

Deno.test("a rollback runs on copies until the next deployment, also an unchanged one", async () => {
  await using world = await shop();
  world.write({ "compose.yaml": FILE.replace("app:1", "app:2") });
  await world.fleet("up");
  await world.fleet("stack rollback -y shop");
  assert.deepEqual(inPlace(world), []);
  world.change((tx) => tx.create("task", nextTask(world)));
  world.write({ "compose.yaml": FILE });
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
