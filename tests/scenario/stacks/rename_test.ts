/** An app gets another name or folder, and no command or advice costs it its data. */
import assert from "node:assert/strict";
import type { VolumePlace } from "../../../src/model/data/volume.ts";
import { timeText } from "../../../src/model/meta.ts";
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
    const text = await world.fleet("stack rm -v shop", ELSEWHERE);
    assert.ok(world.disk.has("shop_rows"));
    assert.ok(!world.disk.has("shop_logs"));
    assert.match(text, /volume shop_rows stays on h1: .*store.* also uses it\n/);
    assert.doesNotMatch(text, /volume (rm|prune)|Delete a folder/);
  });

  Deno.test(`no advice names the data of an app that ${state}`, async () => {
    await using world = await shop();
    await world.fleet("down");
    await prepare(world);
    const text = await world.fleet("stack rm shop", ELSEWHERE);
    assert.match(text, /store uses it:\n {2}folder .*files on h1\n {2}volume shop_rows on h1\n/);
    assert.match(text, /of shop stays:\n {2}volume shop_logs on h1\nTo delete a volume/);
    assert.doesNotMatch(text, /Delete a folder/);
    assert.match(await world.refused("stack rm -v shop", ELSEWHERE), /any of shop_logs\n/);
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
