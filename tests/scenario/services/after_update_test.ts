/** Safe updates together with the other commands of a stack. */
import assert from "node:assert/strict";
import { perform } from "@/src/core/control/perform.ts";
import { newsInState } from "@/src/features/history/core/news.ts";
import { sentenceOf } from "@/src/features/history/core/sentence.ts";
import { currentVersion } from "@/src/features/stacks/versions/core/history.ts";
import { versionsOf } from "@/src/features/stacks/overview/stack_details.core.ts";
import { resultText } from "@/src/features/updates/job/model/update_texts.ts";
import { shopFile, withShop } from "../updates/update_world.ts";

const SHOP = "/fleet/stacks/shop";
type World = Awaited<ReturnType<typeof withShop>>;

async function update(world: World, version: number) {
  world.push(version);
  await world.ask(`${SHOP}/update`);
  return await world.ended();
}

/** Deploys as `fleet up` does, which prefers the engine's image. */
async function up(world: World, ...Services: string[]) {
  await world.deploy(shopFile(), { Resolve: "changed", Selection: { Services, Inactive: [] } });
  await world.pass(10);
}

async function down(world: World) {
  await world.ask(`${SHOP}/down`);
  await world.pass(6);
}

Deno.test("fleet up keeps an update's image after the database has run alone", async () => {
  using world = await withShop();
  await update(world, 2);
  await down(world);
  await up(world, "db");
  await up(world);
  assert.equal(world.runs(), 2);
});

Deno.test("fleet up keeps an update's image after a removal, which ends the way back", async () => {
  using world = await withShop();
  await update(world, 2);
  await down(world);
  const id = world.store.byName("config", "shop.history")!.ID;
  world.write((tx) => perform({ tx } as never, "config.remove", { id }));
  await up(world);
  assert.equal(world.runs(), 2);
  await assert.rejects(world.ask(`${SHOP}/update/undo`), /has no checkpoint/);
});

Deno.test("an undone update of a stack that was down leaves it down, with its old version", async () => {
  using world = await withShop();
  await down(world);
  world.push(9);
  const { Warnings } = await world.deploy(shopFile("app:latest", { user: "7" }), { Safe: true });
  assert.equal(await world.ended(), "undone");
  assert.equal(currentVersion(world.store, "shop")!.File, shopFile());
  assert.match(Warnings.join(), /shop is down/);
  assert.match(resultText(world.state()!.Last!), /down as before/);
  await up(world);
  assert.deepEqual([world.runs(), world.data.schema], [1, 1]);
});

Deno.test("fleet down ends the warning of an earlier update", async () => {
  using world = await withShop();
  const warns = () => world.problems().some(({ Kind }) => Kind === "update-failed");
  await update(world, 9);
  assert.ok(warns());
  await down(world);
  assert.ok(!warns());
  await world.deploy(shopFile(), { Safe: true });
  await world.ended();
  assert.ok(warns());
  await down(world);
  assert.ok(!warns());
});

Deno.test("an ordinary deployment of an undone image is a safe update", async () => {
  using world = await withShop();
  await update(world, 7);
  assert.deepEqual(versionsOf(world.store, "shop").map(({ Undone }) => !!Undone), [
    false,
    true,
    false,
  ]);
  const plan = async (more: object) =>
    (await world.deploy(shopFile("app:latest", { user: "7" }), { DryRun: true, ...more }))
      .Plan.Lines.join();
  assert.doesNotMatch(await plan({ Safe: false }), /Checkpoint/);
  assert.doesNotMatch(await plan({ Resolve: "changed" }), /Checkpoint/);
  const { Warnings } = await world.deploy();
  await world.ended();
  assert.deepEqual([world.runs(), world.data.schema], [1, 1]);
  assert.match(Warnings.join(), /shop_app gets the image of version 2, which was undone/);
});

Deno.test("the plan names a volume that has no data for the checkpoint", async () => {
  using world = await withShop();
  const file = shopFile("app:latest", {
    volumes: ["media:/media", "/srv/new:/new", "/var/run/docker.sock:/s"],
  });
  const { Warnings } = await world.deploy(file, { Safe: true, DryRun: true });
  assert.deepEqual(Warnings.join("\n").match(/.+(?= has no known data)/g), ["/srv/new"]);
});

for (const names of [["shop_media"], ["shop_db", "shop_media"]]) {
  Deno.test(`no new version meets data that began during the pull: ${names}`, async () => {
    using world = await withShop();
    const volumes = names.map((name) => world.store.get("volume", name)!);
    world.write((tx) => names.forEach((name) => tx.remove("volume", name)));
    world.before = (what) => {
      if (what !== "update-image") return;
      world.write((tx) => volumes.splice(0).forEach((one) => tx.create("volume", one)));
    };
    assert.equal(await update(world, 2), "unchanged");
    const last = world.state()!.Last!;
    assert.match(resultText(last), /shop_media.*update again/);
    assert.deepEqual([world.runs(), world.data.schema, last.ClosedMs], [1, 1, undefined]);
    assert.equal(await update(world, 9), "undone");
    assert.deepEqual(world.names, ["shop_db", "shop_media"]);
  });
}

Deno.test("the history tells of a rollback with the data", async () => {
  using world = await withShop();
  await update(world, 2);
  await world.ask(`${SHOP}/update/undo`);
  await world.ended();
  assert.match(newsInState(world.store).map(sentenceOf).join(), /restore of the checkpoint/);
});

Deno.test("an unknown time zone is refused also without a schedule", async () => {
  using world = await withShop();
  await assert.rejects(world.ask(`${SHOP}/update/settings`, { Zone: "Mars" }), /Mars/);
});

Deno.test("a stopped service gets no image that nobody has tried", async () => {
  using world = await withShop();
  await world.deploy(shopFile("app:latest", { deploy: { replicas: 0 } }));
  await world.pass(10);
  world.push(9);
  const { Changes, Warnings } = await world.ask(`${SHOP}/update`);
  assert.equal(Changes, false);
  assert.match(Warnings.join(), /shop_app stays .*stopped/);
});

Deno.test("a rollback with moved data names the move back to its checkpoint", async () => {
  using world = await withShop();
  await update(world, 2);
  world.write((tx) => {
    tx.create("node", {
      ...tx.get("node", "node1")!,
      ID: "node2",
      Description: { Hostname: "h2" },
    });
    const volume = tx.get("volume", "shop_db")!;
    tx.update("volume", { ...volume, Places: [{ ...volume.Places[0]!, NodeID: "node2" }] });
  });
  await assert.rejects(world.ask(`${SHOP}/update/undo`), /fleet volume move shop_db h1 first/);
});

Deno.test("a second rollback does not return to the version that has failed", async () => {
  const file = shopFile("app:latest", {}, false);
  using world = await withShop(file);
  const previous = () => versionsOf(world.store, "shop").find(({ Previous }) => Previous)?.Version;
  for (const version of [2, 9]) {
    world.push(version);
    await world.deploy(file, { TimeoutMs: 20_000 });
    await world.pass(25);
  }
  assert.equal(previous(), 2);
  await world.deploy(file, { From: 2 });
  await world.pass(25);
  assert.deepEqual([world.runs(), previous()], [2, 1]);
});

Deno.test("an empty volume stays with its checkpoint while the app is stopped", async () => {
  using world = await withShop();
  world.write((tx) => {
    const volume = tx.get("volume", "shop_media")!;
    tx.update("volume", { ...volume, Places: [{ ...volume.Places[0]!, Filled: false }] });
  });
  const data = [{ name: "shop_media", isShared: false, isEmpty: true }];
  const report = { nodeId: "node1", volumes: [], exact: { data, folders: [] }, keepsOthers: true };
  world.before = (what) => {
    if (what !== "finish") return;
    world.write((tx) => perform({ tx, nowMs: tx.nowMs } as never, "volume.report", report));
  };
  assert.equal(await update(world, 2), "updated");
  assert.equal(world.store.get("volume", "shop_media")?.Places[0]?.NodeID, "node1");
});
