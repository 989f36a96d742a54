/** A single machine starts a large image of its engine at once, and stores it afterwards. */
import assert from "node:assert/strict";
import { mayHave, usedImages } from "@/src/features/images/core/catalogue.ts";
import { putImage } from "@/src/features/images/core/control.ts";
import { missingImages } from "@/src/features/images/core/missing.ts";
import { engineCopy } from "@/src/features/images/model/engine_copy.ts";
import { imageWithout } from "@/src/features/images/model/image_elsewhere.ts";
import { ownImages } from "@/src/features/images/model/own_images.ts";
import { watchedTags } from "@/src/features/updates/newer_images/core/watched_services.ts";
import { controlContext } from "../../support/control_context.ts";
import { makeTask } from "../../support/make_task.ts";
import { World } from "./world.ts";

const TAG = "app:1";
const MANIFEST = `sha256:${"d".repeat(64)}`;

function withLargeImage(): World {
  const world = new World();
  world.write({ "compose.yaml": `services: {web: {image: "${TAG}"}}` });
  world.images.size = 500 * 2 ** 20;
  return world;
}

function addNode(world: World): void {
  world.change((tx) =>
    tx.create("node", { ...tx.get("node", "node1")!, ID: "node2", Role: "worker" })
  );
}

/** As with the classic store, the copy's digest is not the image's id. */
function storePending(world: World, id: string): void {
  const { name: Name, tag: Tag } = engineCopy(TAG, id)!;
  const Blobs = [{ Digest: id, Size: 1 }];
  const image = { Name, Tag, Digest: MANIFEST, MediaType: "m", Size: 1, Blobs, Manifests: [] };
  world.change((tx) => putImage({ ...controlContext(), tx }, { image, nodeId: "node1" }));
}

Deno.test("the first up does not wait for the copy, and the copy replaces no task", async () => {
  await using world = withLargeImage();
  const id = world.images.build(TAG);
  await world.fleet("up");
  assert.deepEqual([...world.images.pending], [id]);
  assert.equal(world.store.count("image"), 0);
  assert.equal(world.container("web").Image, `${TAG}@${id}`);

  world.images.pending.clear();
  assert.match(await world.fleet("up"), /Stack shop is unchanged/);
  assert.deepEqual([...world.images.pending], [id], "a lost note is made again");
  storePending(world, id);
  assert.match(await world.fleet("up"), /Stack shop is unchanged/);
  await world.fleet("down");
  await world.fleet("up");
  assert.equal(world.container("web").Image, `${TAG}@${id}`);
});

Deno.test("the later copy serves backups, other nodes and rollbacks, and no update replaces it", async () => {
  await using world = withLargeImage();
  const id = world.images.build(TAG);
  await world.fleet("up");
  storePending(world, id);
  assert.deepEqual(ownImages(world.store).map(({ digest }) => digest), [MANIFEST]);
  assert.deepEqual([...watchedTags(world.store)], []);
  const service = world.store.byName("service", "shop_web")!;
  assert.equal(imageWithout(world.store, service, "node1"), "unavailable");
  assert.equal(imageWithout(world.store, service, "node2"), "available");

  addNode(world);
  assert.equal(missingImages(world.store).size, 0);
  assert.equal(mayHave(world.store, "node2", MANIFEST), false);
  const task = makeTask("task2", { NodeID: "node2", Spec: service.Spec.TaskTemplate! });
  world.change((tx) => tx.create("task", task));
  assert.equal(mayHave(world.store, "node2", MANIFEST), true);
});

Deno.test("later versions are stored at once, and the first stays for a rollback", async () => {
  await using world = withLargeImage();
  const first = world.images.build(TAG);
  await world.fleet("up");
  storePending(world, first);
  for (let version = 2; version <= 3; version++) {
    world.images.build(TAG);
    await world.fleet("up");
  }
  assert.deepEqual([...world.images.pending], [first]);
  assert.equal(usedImages(world.store).size, 3);
  world.images.remove(first);
  const asked: string[] = [];
  world.images.failure = (name) => void asked.push(name);
  await world.fleet("stack rollback -y --to 1 shop");
  assert.match(asked[0] ?? "", /^127\.0\.0\.1:2378\//, "the pull asks the cluster first");
  assert.equal(world.container("web").Image, `${TAG}@${first}`);
});

Deno.test("with a second machine, a large image is stored before it starts", async () => {
  await using world = withLargeImage();
  addNode(world);
  world.images.build(TAG);
  await world.fleet("up");
  assert.equal(world.images.pending.size, 0);
  assert.equal(world.store.count("image"), 1);
});
