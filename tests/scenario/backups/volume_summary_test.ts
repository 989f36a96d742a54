/** What the managers say about the backups of one volume of an app. */
import assert from "node:assert/strict";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { describeDataLeftBehind } from "@/src/features/volumes/listing/left_behind.model.ts";
import { timeMs } from "@/src/model/meta.ts";
import { WHOLE_ANSWER_HEADER } from "@/src/model/whole_answer.ts";
import { SHOP, stackDataWorld } from "../volumes/stack_data_world.ts";

const WHOLE = { [WHOLE_ANSWER_HEADER]: "true" };

type World = Awaited<ReturnType<typeof stackDataWorld>>;

const summaryOf = async (world: World, name: string) =>
  (await world.ask(`/fleet/volumes/${name}`, undefined, undefined, WHOLE)).Backups;

Deno.test("a volume has the schedule, the keep rules and the size of its app's backups", async () => {
  using world = await stackDataWorld();
  const without = await summaryOf(world, "shop_db");
  assert.deepEqual(without, { Schedule: "none", Kept: "all backups" });

  await world.ask("/fleet/repository/plan-backups", { Schedule: "0 3 * * *", Keep: { Daily: 7 } });
  await world.ask(`${SHOP}/plan-backups`, { Exclude: ["shop_media"] });
  await world.ask(`${SHOP}/backup`, {});
  const { At, Bytes } = world.state().LastBackup!;
  assert.deepEqual(await summaryOf(world, "shop_db"), {
    Schedule: "0 3 * * * (UTC), with the app shop",
    Kept: "7 daily, with the app shop",
    LastBackup: { At, Bytes, Together: "with all data of shop" },
  });
  assert.equal(Bytes, 20);
  const leftOut = await summaryOf(world, "shop_media");
  assert.equal(leftOut.Schedule, "none: the backups of shop leave it out");

  await world.ask("/fleet/volumes/shop_db/plan-backups", { Schedule: "@hourly" });
  assert.equal(
    (await summaryOf(world, "shop_db")).Schedule,
    "0 3 * * * (UTC), with the app shop; @hourly (UTC), for this volume alone",
  );
});

const backupTimes = async (world: World) => {
  const { Volumes } = await world.ask<{ Volumes: ListedVolume[] }>("/fleet/volumes?brief=1");
  return Volumes.map(({ BackupAt }) => timeMs(BackupAt));
};

/** Makes a backup, and then the cluster forgets it, as a new cluster would. Returns its time. */
async function forgottenBackup(world: World): Promise<string> {
  await world.ask(`${SHOP}/backup`, {});
  await world.clock.advance(60_000);
  world.write((tx) => {
    tx.remove("backup", "shop");
    for (const { LastBackup: _, ...volume } of [...tx.all("volume")]) tx.update("volume", volume);
  });
  assert.deepEqual(await backupTimes(world), [0, 0, 0]);
  return world.backups[0]!.Time;
}

Deno.test("a restored app has the backup that it came from, in the list and in the status", async () => {
  using world = await stackDataWorld();
  const At = await forgottenBackup(world);
  await world.ask(`${SHOP}/restore`, {});
  assert.deepEqual(await backupTimes(world), [At, At, At].map(timeMs));
  const { Apps } = await world.ask("/fleet/status");
  assert.equal(Apps[0].Backup.Kind, "whole");
});

Deno.test("a restored volume has the backup that it came from", async () => {
  using world = await stackDataWorld();
  const Time = await forgottenBackup(world);
  const Parts = [{ Name: "shop_db", Slots: ["shop_db.1"], Snapshot: "1234abcd", Time }];
  await world.ask("/fleet/volumes/shop_db/restore", { Node: "h3", Parts });
  assert.deepEqual(await backupTimes(world), [timeMs(Time), 0, 0]);
});

Deno.test("empty data keeps its app's backup when its record begins anew", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  const before = await backupTimes(world);
  world.write((tx) => {
    tx.update("backup", { ...world.state(), Filled: ["shop_db", "shop_files"] });
    tx.remove("volume", "shop_media");
  });
  world.place("shop_media", { "shop_app.1": "node2" });
  assert.deepEqual(await backupTimes(world), before);
});

const takeDown = (world: World) =>
  world.write((tx) => {
    for (const { ID } of [...tx.all("service")]) tx.remove("service", ID);
    for (const { ID } of [...tx.all("task")]) tx.remove("task", ID);
  });

Deno.test("the removal of a node names the app that is taken down and has data there", async () => {
  using world = await stackDataWorld();
  const leftBehind = async () => {
    const { Volumes } = await world.ask("/fleet/volumes?brief=1", undefined, undefined, WHOLE);
    return describeDataLeftBehind(Volumes, "node3", { parting: "remove", nowMs: 0 }).join();
  };
  takeDown(world);
  assert.match(await leftBehind(), /shop_db stays on h3: shop is taken down, and needs it/);
  world.write((tx) => tx.remove("stack", "shop"));
  assert.match(await leftBehind(), /shop_db stays on h3: no service needs it/);
});

Deno.test("an app that is taken down keeps its last backup in the status", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  const { Apps: [{ Backup }] } = await world.ask("/fleet/status");
  takeDown(world);
  const { TakenDownBackups } = await world.ask("/fleet/status");
  assert.equal(Backup.Kind, "whole");
  assert.deepEqual(TakenDownBackups, [{ Name: "shop", Backup }]);
});
