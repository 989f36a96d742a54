/** Like Docker Compose, `fleet up` runs the image that the engine has under the file's tag. */
import assert from "node:assert/strict";
import { usedImages } from "@/src/features/images/core/catalogue.ts";
import { watchedTags } from "@/src/features/updates/newer_images/core/watched_services.ts";
import { settingsOf } from "@/src/model/containers/container_settings.ts";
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
  assert.match(await world.fleet(line), /Stack shop is unchanged/);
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

Deno.test("a tag that has moved for another task changes no image, until it is pulled", async () => {
  await using world = await running();
  const old = world.container("web").Image;
  const newer = world.images.moved = world.images.push(TAG);
  world.images.pull(TAG);
  await assertUnchanged(world);
  await world.fleet("down");
  world.write({ "compose.yaml": `services: {web: {image: "${TAG}"}, added: {image: "${TAG}"}}` });
  await world.fleet("up");
  for (const name of ["web", "added"]) assert.equal(world.container(name).Image, old);
  world.images.moved = undefined;
  await world.fleet("up");
  assert.equal(world.container("web").Image, newer);
});

Deno.test("an image that its registry lists and refuses changes nothing on two nodes", async () => {
  await using world = await running();
  world.change((tx) => tx.create("node", { ...tx.get("node", "node1")!, ID: "node2" }));
  world.images.push(TAG);
  world.images.refusal = "the image is not signed";
  for (const answer of ["registry", "refused"] as const) {
    world.otherImage = answer;
    for (const keys of [TAG, "app:2", "app:2, scale: 2"]) {
      world.write({ "compose.yaml": `services: {web: {image: ${keys}}}` });
      assert.match(await world.refused("up --pull always"), /not signed.*nothing was changed/);
    }
  }
});

for (const usesContainerd of [false, true]) {
  const store = usesContainerd ? "containerd's store" : "the classic store";
  Deno.test(`with ${store}, the cluster keeps and runs each image of docker build`, async () => {
    await using world = new World();
    const { images } = world;
    Object.assign(images, { usesContainerd, failure: () => "manifest unknown" });
    world.write(FILES);
    const runs = async (id: string, line = "up") => {
      await world.fleet(line);
      assert.equal(world.container("web").Image, `${TAG}@${id}`);
    };
    const first = images.build(TAG);
    await world.fleet("up --dry-run");
    assert.equal(world.store.count("image"), 0);
    await runs(first);
    await assertUnchanged(world);
    assert.deepEqual((await world.deploy(await world.editor())).Plan.Changes, []);
    assert.equal(watchedTags(world.store).size, 0, "a registry's image must not replace it");
    const second = images.build(TAG);
    await runs(second);
    await runs(first, "stack rollback -y shop");
    await runs(second);
    await runs(images.build(TAG, first));
    await world.fleet("down");
    assert.equal(usedImages(world.store).size, 2);
    await runs(images.build(TAG));
    await assertUnchanged(world);
  });
}

Deno.test("without a registry's answer, a build with the date of the last one runs", async () => {
  await using world = new World();
  Object.assign(world.images, {
    usesContainerd: true,
    hasOneDate: true,
    failure: () => "dial tcp",
  });
  world.write(FILES);
  for (const _ of [1, 2]) {
    const id = world.images.build(TAG);
    await world.fleet("up");
    assert.equal(world.container("web").Image, `${TAG}@${id}`);
    world.images.name(id, `${TAG}@${id}`);
  }
});

Deno.test("the cluster stores no image that its registry serves", async () => {
  await using world = await running();
  world.images.push(TAG);
  world.images.pull(TAG);
  world.images.push(TAG);
  await world.fleet("up");
  assert.equal(world.store.count("image"), 0);
});

const MISTAKES = {
  "manifest unknown": /does not exist, so nothing was changed: correct its name or tag/,
  "pull access denied for app": /needs a login.*fleet registry login docker.io/,
  "error from registry: denied": /needs a login.*fleet registry login docker.io/,
  "error from registry: gone fishing": /cannot be pulled \(error from registry: gone fishing\)/,
  "dial tcp: no such host": /is on no node, and docker.io cannot be reached \(dial tcp/,
};

Deno.test("an image that no node can get is refused before any change", async () => {
  await using world = new World();
  world.write({ "compose.yaml": "services: {db: {image: db}, web: {image: app:typo, scale: 2}}" });
  for (const [words, cause] of Object.entries(MISTAKES)) {
    world.images.failure = (name) => name.includes("typo") ? words : undefined;
    for (const line of ["up", "compose up -d", "compose run web"]) {
      const text = await world.refused(line);
      assert.match(text, cause);
      assert.match(
        text,
        /^(Pulling .*\n)*Error response from daemon: image app:typo of service shop_web[^\n]*\n$/,
      );
    }
  }
  world.write({ "compose.yaml": "services: {web: {image: app:1, pull_policy: never}}" });
  assert.match(await world.refused("up"), /is on no node, and pull_policy or --pull is never/);
});

Deno.test("without a registry, an image of any node is enough", async () => {
  await using world = new World();
  world.write(FILES);
  world.images.failure = () => "dial tcp: connection refused";
  world.change((tx) => tx.create("node", { ...tx.get("node", "node1")!, ID: "node2" }));
  await world.refused("up");
  world.otherImage = "here";
  await world.fleet("up");
  world.otherImage = "nowhere";
  world.write({ "compose.yaml": "services: {web: {image: app:2}}" });
  world.images.pull("app:2");
  await world.fleet("up");
});

Deno.test("fleet up runs each build once, also if the cluster cannot store it", async () => {
  await using world = await running();
  world.isFull = true;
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
  world.isFull = true;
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

Deno.test("without a registry, the engine's image does not replace one whose age is unknown", async () => {
  await using world = new World();
  world.write(FILES);
  world.images.pull(TAG);
  const newer = world.images.push(TAG);
  await world.fleet("up --pull always");
  assert.equal(world.container("web").Image, newer);
  // The service runs on another node, and this engine has only the older image.
  world.images.remove(newer);
  world.images.failure = () => "dial tcp";
  await assertUnchanged(world);
});

Deno.test("the first fleet up runs a local build, although a registry has its tag", async () => {
  await using world = new World();
  world.write(FILES);
  const id = world.images.build(TAG);
  await world.fleet("up");
  assert.equal(world.container("web").Image, `${TAG}@${id}`);
  await assertUnchanged(world);
});

Deno.test("a stopped container does not stand for a service that runs on another node", async () => {
  await using world = new World();
  world.write(FILES);
  world.isFull = true;
  world.images.running = world.images.build(TAG);
  await world.fleet("up");
  const ServiceID = world.store.byName("service", "shop_web")!.ID;
  const object = makeTask("t", { ServiceID, NodeID: "node2", DesiredState: "running" });
  world.store.apply(world.store.index + 1, [{ op: "create", table: "task", object }]);
  world.images.isStopped = true;
  world.images.build(TAG);
  await assertUnchanged(world);
});

Deno.test("without a registry, a build runs although the engine has dropped the last one", async () => {
  await using world = new World();
  world.write(FILES);
  Object.assign(world.images, {
    usesContainerd: true,
    hasOneDate: true,
    failure: () => "dial tcp",
  });
  const first = world.images.build(TAG);
  await world.fleet("up");
  world.images.remove(first);
  world.images.year = 2100;
  const second = world.images.build(TAG);
  await world.fleet("up");
  assert.equal(world.container("web").Image, `${TAG}@${second}`);
});

Deno.test("without a registry, a build runs after down, which has let the engine drop the last one", async () => {
  await using world = new World();
  world.write(FILES);
  world.change((tx) => tx.create("node", { ...tx.get("node", "node1")!, ID: "node2" }));
  Object.assign(world.images, { usesContainerd: true, failure: () => "dial tcp" });
  const first = world.images.build(TAG);
  await world.fleet("up");
  await world.fleet("down");
  world.images.remove(first);
  const second = world.images.build(TAG);
  await world.fleet("up");
  assert.equal(world.container("web").Image, `${TAG}@${second}`);
});

const withPolicy = (policy: string) => (
  { "compose.yaml": `services: {web: {image: "${TAG}", pull_policy: ${policy}}}` }
);

Deno.test("--pull never refuses an image that no node has, and lets no node pull", async () => {
  await using world = new World();
  for (const files of [withPolicy("always"), FILES]) {
    world.write(files);
    for (const verb of ["up", "compose up -d", "compose create", "compose run"]) {
      assert.match(await world.refused(`${verb} --pull never web`), /app:1 .* is on no node/);
    }
  }
  assert.match(await world.refused("compose create --pull build"), /is on no node/);
  world.change((tx) => tx.create("node", { ...tx.get("node", "node1")!, ID: "node2" }));
  world.otherImage = "here";
  await world.fleet("up --pull never");
  assert.equal(settingsOf(world.container("web")).pull_policy, "never");
  await assertUnchanged(world, "up --pull never");
});

Deno.test("--pull goes before pull_policy", async () => {
  for (
    const [flag, policy] of [["never", "always"], ["missing", "always"], ["always", "missing"]]
  ) {
    await using world = new World();
    world.write(withPolicy(policy!));
    const old = world.images.push(TAG);
    world.images.pull(TAG);
    const newer = world.images.push(TAG);
    await world.fleet(`up --pull ${flag}`);
    assert.equal(world.container("web").Image, flag === "always" ? newer : old, flag);
    await assertUnchanged(world, `up --pull ${flag}`);
  }
});

Deno.test("a build that differs only in its attestation replaces nothing", async () => {
  for (const words of ["manifest unknown", "dial tcp"]) {
    await using world = new World();
    const { images } = world;
    Object.assign(images, { usesContainerd: true, failure: () => words });
    world.write(FILES);
    const first = images.build(TAG);
    await world.fleet("up");
    images.attest(TAG);
    if (world.store.count("image") > 0) images.remove(first);
    await assertUnchanged(world);
    const changed = images.build(TAG);
    await world.fleet("up");
    assert.equal(world.container("web").Image, `${TAG}@${changed}`);
  }
});

Deno.test("a plan is made again if its service changes while the engine is asked", async () => {
  await using world = await running();
  const { images } = world;
  const answer = images.answer.bind(images);
  images.answer = (target) => {
    if (target.includes("/images/")) {
      images.answer = answer;
      world.change((tx) => tx.update("service", { ...tx.byName("service", "shop_web")! }));
    }
    return answer(target);
  };
  const File = (await world.editor()).File.replace(TAG, "app:2");
  assert.deepEqual((await world.ask("POST", "/fleet/stacks/shop/plan", { File })).Missing, []);
});

Deno.test("fleet up says if the engine cannot hold on to an image that only it has", async () => {
  await using world = new World();
  world.write(FILES);
  world.images.usesContainerd = true;
  world.images.failure = () => "dial tcp";
  world.images.tagRefusal = "no space left on device";
  world.images.build(TAG);
  assert.match(await world.fleet("up"), /app:1 can be lost when its tag moves; .*no space left/);
});
