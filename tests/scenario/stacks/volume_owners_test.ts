/** A volume belongs to the app that is recorded as its owner, whatever its name is. */
import assert from "node:assert/strict";
import { dataOfStack } from "@/src/features/stacks/data/core/own_data.ts";
import { ownersMigration } from "@/src/features/stacks/data/core/owners_migration.ts";
import type { VolumeUser } from "@/src/model/data/volume.ts";
import { World } from "./world.ts";

const project = (volume: string, mount = "rows:/d") => ({
  "compose.yaml": `services: {db: {image: "app:1", volumes: ["${mount}"]}}
volumes: {rows: {${volume}}}`,
});

async function withShop(volume = "name: rows"): Promise<World> {
  const world = new World({ hasDisk: true });
  world.write(project(volume));
  await world.fleet("up");
  return world;
}

function addUse(world: World, ID: string, use: Omit<VolumeUser, "At">): void {
  const Users = [{ ...use, At: "2025-01-01T00:00:00Z" }];
  world.change((tx) => tx.create("volume", { ID, Places: [{ NodeID: "node1", Users }] }));
  world.put(ID);
}

Deno.test("the copy of a project does not get the original's volume, also while that is down", async () => {
  await using world = await withShop();
  const refusal = /the stack shop has the volume rows: .*"name".*"external: true".*-p shop"\n$/;
  for (const mount of ["rows:/d", "rows:/other:ro"]) {
    world.write(project("name: rows", mount), "copy");
    assert.match(await world.refused("up", { at: "copy" }), refusal);
  }
  assert.match(await world.refused("stack deploy copy", { at: "copy" }), refusal);
  await world.fleet("down");
  assert.match(await world.refused("up", { at: "copy" }), refusal);
  await world.fleet("up");
});

Deno.test("of two first deployments at once, only one gets the volume", async () => {
  await using world = new World({ hasDisk: true });
  for (const at of ["shop", "copy"]) world.write(project("name: rows"), at);
  world.beforeCall = async (method) => {
    if (method !== "stack.deploy") return;
    world.beforeCall = () => {};
    await world.fleet("up");
  };
  const { code, text } = await world.run("up", { at: "copy" });
  assert.equal(code, 1);
  assert.match(text, /the stack shop has the volume rows/);
  assert.equal(world.store.byName("service", "copy_db"), undefined);
});

Deno.test("after stack rm, down --volumes knows an anonymous volume by its record, not its name", async () => {
  await using world = new World({ hasDisk: true });
  world.write(project("", "/d"));
  await world.fleet("up");
  const borrowed = ["shop_db.saved", "ab".repeat(32)];
  for (const name of borrowed) addUse(world, name, { Slot: "shop_db.1", Stack: "shop" });
  await world.fleet("stack rm --yes shop");
  await world.fleet("down -v");
  assert.deepEqual([...world.disk.keys()], borrowed);
});

Deno.test("external: true shares a volume, and its owner comes back to it", async () => {
  await using world = await withShop();
  world.write(project("name: rows, external: true", "rows:/d:ro"), "viewer");
  await world.fleet("up", { at: "viewer" });
  for (const removal of ["down", "down -v", "stack rm --yes shop"]) {
    await world.fleet(removal);
    await world.fleet("up");
  }
  await world.fleet("stack rm --yes shop");
  world.write(project("name: rows"), "copy");
  assert.match(await world.refused("up", { at: "copy" }), /the stack viewer has the volume rows/);
});

Deno.test("a volume is free once its app has dropped it, or was removed", async () => {
  for (const isRemoved of [false, true]) {
    await using world = await withShop();
    world.write(project("name: other"));
    await world.fleet(isRemoved ? "stack rm --yes shop" : "up");
    world.write(project("name: rows"), "copy");
    await world.fleet("up", { at: "copy" });
  }
});

Deno.test("apps that share a volume already keep it", async () => {
  await using world = await withShop();
  world.write(project("name: rows, external: true", "rows:/d:ro"), "old");
  await world.fleet("up", { at: "old" });
  world.write(project("name: rows", "rows:/d:ro"), "old");
  await world.fleet("up", { at: "old" });
  await world.fleet("down");
  await world.fleet("up");
});

Deno.test("a project of Compose keeps the volume that it has made and uses", async () => {
  await using world = new World({ hasDisk: true });
  world.put("rows");
  world.change((tx) =>
    tx.create("volume", { ID: "rows", Places: [{ NodeID: "node1", Project: "old", Filled: true }] })
  );
  world.disk.set("rows", { ...world.disk.get("rows")!, project: "old" });
  const container = { container: "old-app-1", project: "old", image: "other", target: "/x" };
  world.users.push({ ...container, data: "rows", writes: true, isLasting: true });
  world.write(project("name: rows"));
  assert.match(await world.refused("up"), /project old of Docker Compose has the volume rows/);
});

Deno.test("a stack does not claim the volume of a service whose name begins like its own", async () => {
  await using world = await withShop("");
  addUse(world, "shop_tools", { Slot: "shop_tool.1" });
  assert.deepEqual(dataOfStack(world.store, "shop").map(({ Name }) => Name), ["shop_rows"]);
  world.write(project("name: shop_tools"));
  assert.match(await world.refused("up", { as: "sam" }), /shop_tools does not belong to the stack/);
  await world.fleet("up");
  assert.match(await world.fleet("down -v"), /shop_tools stays .* shop_tool has used it too/);
  assert.ok(world.disk.has("shop_tools"));
});

Deno.test("down --volumes also deletes the anonymous volumes of further replicas", async () => {
  await using world = new World({ hasDisk: true });
  world.write(project("", "/d"));
  await world.fleet("up");
  addUse(world, "shop_db.d.replica-2", { Slot: "shop_db.2", Stack: "shop" });
  await world.fleet("down");
  await world.fleet("up --scale db=2");
  assert.equal(world.mount("db", "/d")?.Source, "shop_db.d");
  await world.fleet("down -v");
  assert.deepEqual([...world.disk.keys()], []);
});

Deno.test("the records of older releases get their owners from services and versions", async () => {
  await using world = await withShop();
  const migrated = (name: string, Slot: string) => {
    world.change((tx) => tx.get("volume", name) && tx.remove("volume", name));
    addUse(world, name, { Slot });
    const convert = () =>
      world.change((tx) => {
        ownersMigration.convert(tx, tx.get("volume", name) as never);
        return tx.size;
      });
    convert();
    assert.equal(convert(), 0);
    const { Stack, Owns } = world.store.get("volume", name)!.Places[0]!.Users![0]!;
    return [Stack, Owns];
  };
  assert.deepEqual(migrated("rows", "shop_db.1"), ["shop", true]);
  assert.deepEqual(migrated("borrowed", "shop_db.1"), ["shop", undefined]);
  assert.deepEqual(migrated("shop_tools", "shop_tool.1"), [undefined, undefined]);
  await world.fleet("down");
  assert.deepEqual(migrated("rows", "shop_db.1"), ["shop", undefined]);
});
