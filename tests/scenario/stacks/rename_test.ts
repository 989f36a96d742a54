/** An app gets another name or folder, and no command or advice costs it its data. */
import assert from "node:assert/strict";
import { stackDatasets } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { listVolumes } from "@/src/features/volumes/listing/volume_list.core.ts";
import type { VolumePlace } from "@/src/model/data/volume.ts";
import { timeText } from "@/src/model/meta.ts";
import { World } from "./world.ts";

const file = (rows = "", more = "") => ({
  "compose.yaml": `services:
  db: {image: "busybox:1", volumes: ["rows:/rows", "logs:/logs", "./files:/files"]}
volumes: {rows: ${rows}, logs: }
${more}`,
});

/** The app `shop`, with two volumes and a folder. */
async function shop(): Promise<World> {
  const world = new World({ hasDisk: true });
  world.write({ ...file(), "files/photo": "a photo" });
  await world.fleet("up");
  return world;
}

const placeOf = (world: World, name: string) => world.store.get("volume", name)?.Places[0];

function changePlace(world: World, name: string, change: Partial<VolumePlace>): void {
  const Places = [{ ...placeOf(world, name)!, ...change }];
  world.change((tx) => tx.update("volume", { ...tx.get("volume", name)!, Places }));
}

/** Deploys the app `store` on the volume `shop_rows` and the folder of `shop`. */
async function deployStore(world: World, { hasRun = true } = {}): Promise<void> {
  world.write(file("{name: shop_rows, external: true}", "name: store"));
  await world.fleet("up");
  if (!hasRun) return;
  for (const name of ["shop_rows", `${world.root}/shop/files`]) {
    const user = { Slot: "store_db.1", Stack: "store", At: timeText(Date.UTC(2026, 5, 1)) };
    changePlace(world, name, { Users: [...placeOf(world, name)!.Users!, user] });
  }
}

const STATES: Readonly<Record<string, (world: World) => Promise<unknown>>> = {
  "runs": (world) => deployStore(world),
  "is scaled to zero": async (world) => {
    await deployStore(world, { hasRun: false });
    await world.fleet("service scale -d store_db=0");
  },
  "is down": async (world) => {
    await deployStore(world);
    await world.fleet("down");
  },
  "is down and has never started": async (world) => {
    await deployStore(world, { hasRun: false });
    await world.fleet("down");
  },
};

/** A folder without a compose file. */
const ELSEWHERE = { at: "." };

for (const [state, prepare] of Object.entries(STATES)) {
  Deno.test(`stack rm --volumes spares the data of an app that ${state}`, async () => {
    await using world = await shop();
    await world.fleet("down");
    await prepare(world);
    const text = await world.fleet("stack rm -v -y shop", ELSEWHERE);
    assert.ok(world.disk.has("shop_rows"));
    assert.ok(!world.disk.has("shop_logs"));
    assert.match(text, /volume shop_rows stays on h1: .*store.* also uses it\n/);
    assert.doesNotMatch(text, /volume (rm|prune)|yourself/);
  });

  Deno.test(`no advice names the data of an app that ${state}`, async () => {
    await using world = await shop();
    await world.fleet("down");
    await prepare(world);
    const text = await world.fleet("stack rm shop", ELSEWHERE);
    assert.match(text, /store uses it:\n {2}.*\/files on h1\n {2}volume shop_rows on h1\n/);
    assert.match(text, /of shop stays:\n {2}volume shop_logs on h1\nTo delete a volume/);
    assert.doesNotMatch(text, /yourself/);
    assert.match(await world.refused("stack rm -v -y shop", ELSEWHERE), /any of shop_logs\n/);
    world.write(file(), "old/shop");
    await world.fleet("down -v", { at: "old/shop" });
    assert.deepEqual([world.disk.has("shop_rows"), world.disk.has("shop_logs")], [true, false]);
  });
}

Deno.test("a volume stays on the next node if an app begins to use it during its removal", async () => {
  await using world = await shop();
  await world.fleet("down");
  world.change((tx) => {
    const node = tx.get("node", "node1")!;
    tx.create("node", {
      ...node,
      ID: "node2",
      Description: { ...node.Description, Hostname: "h2" },
    });
    const volume = tx.get("volume", "shop_rows")!;
    const Places = [...volume.Places, { ...volume.Places[0]!, NodeID: "node2" }];
    tx.update("volume", { ...volume, Places });
  });
  world.beforeCall = async (method) => {
    if (method !== "volume.forget" || world.disk.has("shop_rows")) return;
    world.beforeCall = () => {};
    await world.fleet("service create -d --name late --mount src=shop_rows,dst=/r busybox:1");
  };
  assert.match(await world.fleet("down -v"), /shop_rows stays on h2: the service late also uses/);
});

const MOVED = { at: "moved/shop" };

const listed = (world: World): string[] =>
  listVolumes(world.store).map(({ Name }) => Name.replace(`${world.root}/`, ""))
    .filter((name) => name.endsWith("/files"));

/** Moves the project to `moved/shop`. The node then reports its old folder as missing. */
async function move(world: World): Promise<void> {
  const old = `${world.root}/shop/files`;
  await Deno.mkdir(`${world.root}/moved`);
  await Deno.rename(`${world.root}/shop`, `${world.root}/moved/shop`);
  world.disk.delete(old);
  changePlace(world, old, { Birth: "first", GoneAt: timeText(Date.UTC(2026, 0, 1)) });
}

Deno.test("a moved project's old folder is listed until the app runs in its new place", async () => {
  await using world = await shop();
  await move(world);
  assert.deepEqual(listed(world), ["shop/files"]);
  await world.fleet("up", MOVED);
  assert.deepEqual(listed(world), ["moved/shop/files"]);
  await world.fleet("down", MOVED);
  assert.deepEqual(listed(world), ["moved/shop/files"]);
  assert.ok(stackDatasets(world.store, "shop").every(({ place }) => !place.GoneAt));
  assert.doesNotMatch(await world.fleet("stack rm shop", MOVED), /missing/);
});

Deno.test("the old folder of a removed app goes once another app has that folder", async () => {
  await using world = await shop();
  await world.fleet("stack rm shop");
  await move(world);
  await world.fleet("up -p store", MOVED);
  assert.deepEqual(listed(world), ["moved/shop/files", "shop/files"]);
  changePlace(world, `${world.root}/moved/shop/files`, { Birth: "first" });
  assert.deepEqual(listed(world), ["moved/shop/files"]);
});

for (const left of [{ Unmounted: "/mnt/disk" }, { Other: true }]) {
  Deno.test(`an old folder stays listed with ${Object.keys(left)}`, async () => {
    await using world = await shop();
    await move(world);
    await world.fleet("up", MOVED);
    changePlace(world, `${world.root}/shop/files`, left);
    assert.deepEqual(listed(world), ["moved/shop/files", "shop/files"]);
  });
}

Deno.test("an app that returns to its old folder does not start empty there", async () => {
  await using world = await shop();
  await move(world);
  await world.fleet("up", MOVED);
  await world.fleet("down", MOVED);
  world.write(file());
  assert.match(await world.refused("up"), /shop\/files of shop_db on h1 is missing/);
});

const HINT = /starts with empty volumes/;

Deno.test("a project under a new name is told once where its data is", async () => {
  await using world = await shop();
  await world.fleet("down");
  world.write(file("", "name: store"));
  assert.match(
    await world.fleet("up"),
    /store starts with empty volumes, and the data from this project's deployment as shop is in shop_logs, shop_rows: to use it, remove store and deploy with "name: shop"/,
  );
  assert.doesNotMatch(await world.fleet("up"), HINT);
});

Deno.test("a project in a renamed folder does not start empty by accident, and a copy does", async () => {
  await using world = await shop();
  world.write(file(), "copy");
  assert.doesNotMatch(await world.fleet("up --dry-run", { at: "copy" }), HINT);
  await Deno.rename(`${world.root}/shop`, `${world.root}/store`);
  const store = { at: "store" };
  assert.match(
    await world.refused("up", store),
    /as shop is in shop_logs, shop_rows: .*name: shop/,
  );
  assert.match(await world.fleet("up --dry-run -p chosen", store), HINT);
  world.write({ "compose.yaml": file()["compose.yaml"].replace("busybox:1", "nginx:1") }, "other");
  assert.doesNotMatch(await world.fleet("up", { at: "other" }), HINT);
  await world.fleet("stack rm --yes shop", store);
  await world.fleet("up", store);
});

Deno.test("nothing is said of volumes that are kept, or of another machine's folder", async () => {
  await using world = await shop();
  assert.doesNotMatch(await world.fleet("up --dry-run -p store", { remote: true }), HINT);
  world.write(file("{name: shop_rows, external: true}", "name: store"));
  await world.fleet("down -p shop");
  assert.match(await world.fleet("up"), /as shop is in shop_logs: /);
});
