/** Like Docker Compose, `fleet up` runs the image that the engine has under the file's tag. */
import assert from "node:assert/strict";
import { World } from "./world.ts";
import { makeTask } from "../../support/make_task.ts";

const TAG = "app:1";
const FILES = { "compose.yaml": `services: {web: {image: "${TAG}"}}` };

async function running(): Promise<World> {
  const world = new World();
  world.write(FILES);
  await world.fleet("up");
  return world;
}

async function assertUnchanged(world: World, line = "up"): Promise<void> {
  const before = world.services();
  assert.match(await world.fleet(line), /shop_web is unchanged/);
  assert.deepEqual(world.services(), before);
}

Deno.test("fleet up runs a new image after a pull, and a rollback the old one", async () => {
  await using world = await running();
  const old = world.container("web").Image;
  const pushed = world.images.push(TAG);
  await assertUnchanged(world);
  world.images.pull(TAG);
  await world.fleet("up");
  assert.equal(world.container("web").Image, pushed);
  await assertUnchanged(world);
  await world.fleet("stack rollback -y shop");
  assert.equal(world.container("web").Image, old);
});

Deno.test("fleet up does not go back to an older image of the engine", async () => {
  await using world = await running();
  world.images.pull(TAG);
  const pushed = world.images.push(TAG);
  await world.fleet("up --pull always");
  assert.equal(world.container("web").Image, pushed);
  await assertUnchanged(world);
});

Deno.test("fleet up runs each build of the same tag once", async () => {
  await using world = await running();
  for (const count of [1, 2]) {
    const id = world.images.build(TAG);
    await world.fleet("up");
    assert.equal(world.container("web").Image, TAG);
    assert.equal(world.spec("web").TaskTemplate?.ForceUpdate, count);
    world.images.running = id;
    await assertUnchanged(world);
  }
});

Deno.test("an unchanged edit keeps an image that was built on the node", async () => {
  await using world = await running();
  const id = world.images.build(TAG);
  await world.fleet("up");
  world.images.running = id;
  assert.deepEqual((await world.deploy(await world.editor())).Plan.Changes, []);
});

Deno.test("fleet up does not go back to an older image that has the same date", async () => {
  await using world = new World();
  world.images.hasOneDate = true;
  world.write(FILES);
  await world.fleet("up");
  world.images.pull(TAG);
  world.images.push(TAG);
  await world.fleet("up --pull always");
  await assertUnchanged(world);
});

Deno.test("the first fleet up runs a local build, although a registry has its tag", async () => {
  await using world = new World();
  world.write(FILES);
  world.images.running = world.images.build(TAG);
  await world.fleet("up");
  assert.equal(world.container("web").Image, TAG);
  await assertUnchanged(world);
});

Deno.test("a stopped container does not stand for a service that runs on another node", async () => {
  await using world = new World();
  world.write(FILES);
  world.images.running = world.images.build(TAG);
  await world.fleet("up");
  const ServiceID = world.store.byName("service", "shop_web")!.ID;
  const object = makeTask("t", { ServiceID, NodeID: "node2", DesiredState: "running" });
  world.store.apply(world.store.index + 1, [{ op: "create", table: "task", object }]);
  world.images.isStopped = true;
  world.images.build(TAG);
  await assertUnchanged(world);
});
