/** Which backup and which version a restore of everything takes. */
import assert from "node:assert/strict";
import type { Snapshot } from "@/src/features/backups/records/model/snapshot.ts";
import { previewRecovery } from "@/src/features/backups/recovery/core/recovery_preview.ts";
import { beginAfterLoss } from "@/src/features/backups/recovery/core/total_loss.ts";
import type { RecoveryPlan } from "@/src/features/backups/recovery/recovery.model.ts";
import { newestOfEach } from "@/src/features/backups/repository/core/newest_snapshots.ts";
import { planRestores } from "@/src/features/backups/restore/core/restore_plan.ts";
import type { Content } from "@/src/features/volumes/content/content.model.ts";
import { DataCluster } from "../../support/data_cluster.ts";
import { SHOP, shopFile, stackDataWorld } from "../volumes/stack_data_world.ts";
import { EMPTY, FULL, SharedRepository } from "./shared_repository.ts";

type Night = Record<string, Content>;
const nights = (count: number, night: Night): Night[] => Array(count).fill(night);

/** Makes a backup each night. Returns the night, from 0, of each volume's restored backup. */
async function restoredNights(history: Night[], damagedNight?: number) {
  const user = new SharedRepository().cluster("real");
  const ids: string[] = [];
  for (const night of history) ids.push(await user.backUp("shop", night));
  const all = await user.volumeBackups();
  const snapshots = damagedNight === undefined
    ? newestOfEach(all)
    : all.map((snapshot) => ({ ...snapshot, Damaged: snapshot.Moment === ids[damagedNight] }));
  const cluster = new DataCluster(["n1"]);
  const TaskTemplate = {
    ContainerSpec: {
      Image: "x",
      Mounts: [{ Type: "volume" as const, Source: "thumbs", Target: "/cache" }],
    },
  };
  cluster.addService({ Name: "thumbs", TaskTemplate }, "thumbs");
  const { restores } = planRestores(cluster.store, snapshots, {});
  const nightOf = (id?: string) => ids.indexOf(snapshots.find(({ ID }) => ID === id)!.Moment!);
  return {
    taken: Object.fromEntries(
      restores.flatMap(({ Parts }) => Parts.map(({ Name, Snapshot }) => [Name, nightOf(Snapshot)])),
    ),
    warnings: [...new Set(restores.flatMap(({ Warnings }) => Warnings))].join("\n"),
    ids,
  };
}

Deno.test("after a recent loss, the whole app comes from its last good backup", async () => {
  const { taken, warnings, ids } = await restoredNights([
    ...nights(3, { db: FULL, photos: FULL }),
    ...nights(2, { db: FULL, photos: EMPTY, added: FULL }),
  ]);
  assert.deepEqual(taken, { db: 2, photos: 2, added: 4 });
  assert.match(warnings, /shop gets its last good backup, of 2027-01-04 .* photos was emptied/);
  assert(warnings.includes(`fleet stack restore --backup ${ids[4]} shop takes the newest`));
});

Deno.test("an inbox that was emptied months ago takes no app back, and hides no later loss", async () => {
  const history = [{ db: FULL, inbox: FULL }, ...nights(60, { db: FULL, inbox: EMPTY })];
  const { taken, warnings } = await restoredNights(history);
  assert.deepEqual(taken, { db: 60, inbox: 60 });
  assert.match(warnings, /inbox was emptied .* brings that back/);
  const later = await restoredNights([...history, { db: { bytes: 1e6, files: 1 }, inbox: EMPTY }]);
  assert.deepEqual(later.taken, { db: 60, inbox: 60 });
});

Deno.test("an app that has had no data since its loss goes back, however far", async () => {
  const { taken } = await restoredNights([{ photos: FULL }, ...nights(60, { photos: EMPTY })]);
  assert.deepEqual(taken, { photos: 0 });
});

Deno.test("neither a cache nor a busy inbox takes an app back", async () => {
  const cache = await restoredNights([{ db: FULL, thumbs: FULL }, { db: FULL, thumbs: EMPTY }]);
  assert.deepEqual(cache.taken, { db: 1, thumbs: 1 });
  const inbox = await restoredNights(
    [FULL, EMPTY, FULL, EMPTY].map((inbox) => ({ db: FULL, inbox })),
  );
  assert.deepEqual(inbox.taken, { db: 3, inbox: 3 });
});

Deno.test("everyday deletions take no app back, and a wiped folder does", async () => {
  const after = (before: Content, now: Content) =>
    restoredNights([{ db: FULL, photos: before }, { db: FULL, photos: now }]);
  const photos = { bytes: 40e6, files: 40 };
  const tidied = await after(photos, { bytes: 15e6, files: 15 });
  assert.deepEqual(tidied.taken, { db: 1, photos: 1 });
  assert.match(tidied.warnings, /photos lost most of its data .* brings that back/);
  const oneFile = await after({ bytes: 70_000, files: 2 }, { bytes: 30, files: 1 });
  assert.deepEqual(oneFile.taken, { db: 1, photos: 1 });
  assert.deepEqual((await after(photos, { bytes: 30, files: 1 })).taken, { db: 0, photos: 0 });
});

Deno.test("a damaged backup is passed over", async () => {
  const { taken, warnings } = await restoredNights(nights(3, { db: FULL }), 2);
  assert.deepEqual(taken, { db: 1 });
  assert.match(warnings, /is damaged/);
});

/** `shop` has a backup of version 1, and is then deployed with another image. */
async function updatedShop() {
  const world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  const { ID: Moment, Time } = Object.assign(world.backups[0]!, { Version: 1 });
  const snapshots = world.record().Parts.map(({ Name, Snapshot, Node, Slots }): Snapshot => (
    { ID: Snapshot, Volume: Name, Node, Slots, Time, Stack: "shop", Moment }
  ));
  world.answers.set("backup-list", () => snapshots);
  await world.deploy(shopFile("app:2"));
  world.answers.set("data", () => []);
  const loseAll = () => {
    world.write((tx) => beginAfterLoss(tx, "node1", { snapshots, files: [] }));
    world.change("node1", () => ({ Status: { State: "ready", Addr: "10.0.0.1" } }));
  };
  const plan = () => world.ask<RecoveryPlan>("/fleet/repository/recovery");
  return { ...world, snapshots, loseAll, plan };
}

Deno.test("a recovery brings back the version that wrote the data", async () => {
  using world = await updatedShop();
  const { ID, Time } = world.backups[0]!;
  assert.deepEqual(previewRecovery(world.store, world.snapshots).Apps, [
    { Name: "shop", Backups: [{ ID, Time }], Unsaved: [] },
  ]);
  world.loseAll();
  const { Stacks: [stack], Restores } = await world.plan();
  assert.deepEqual([stack?.Backup.ID, stack?.Runs, Restores], [ID, 2, []]);
  await world.ask(`${SHOP}/restore`, { Backup: ID });
  assert.match(world.image()!, /^app:1/);
  const { Stacks, Running, Lost, Waiting } = await world.plan();
  assert.deepEqual([Stacks, Running, Lost, Waiting], [[], [], [], []]);
});

Deno.test("the preview does not miss the backup of data whose earlier user is gone", async () => {
  using world = await updatedShop();
  const addUser = (Slot: string) =>
    world.write((tx) => {
      const volume = tx.get("volume", "shop_db")!;
      const Users = [{ Slot, At: "2020-01-01T00:00:00Z", Stack: "shop" }];
      const Places = [volume.Places[0]!, { NodeID: "removed", Filled: true, Users }];
      tx.update("volume", { ...volume, Places });
    });
  const preview = () => previewRecovery(world.store, world.snapshots);
  addUser("shop_renamed.1");
  assert.deepEqual([preview().Apps[0]!.Unsaved, preview().Emptied], [[], []]);
  const [replica] = world.snapshots.find(({ Volume }) => Volume === "shop_db")!.Slots!;
  addUser(replica!.replace(/1$/, "2"));
  assert.deepEqual(preview().Apps[0]!.Unsaved, ["shop_db"]);
});

Deno.test("the restore of a renamed app names the backups of its old name", async () => {
  using world = await updatedShop();
  world.backups.length = 0;
  world.write((tx) => {
    for (const volume of [...tx.all("volume")]) {
      const { LastBackup } = volume;
      if (LastBackup) {
        tx.update("volume", { ...volume, LastBackup: { ...LastBackup, Stack: "old" } });
      }
    }
  });
  await assert.rejects(
    world.ask(`${SHOP}/restore`, { DryRun: true }),
    /no backup of the stack shop, but the backups of old have its data: .* fleet volume restore .*shop_db/,
  );
});

Deno.test("a stack that cannot go back gets only older data, and never newer data", async () => {
  using world = await updatedShop();
  world.loseAll();
  // The database has survived on its disk.
  world.write((tx) => {
    const { Awaited: _, ...volume } = tx.get("volume", "shop_db")!;
    tx.update("volume", volume);
  });
  const older = await world.plan();
  assert.deepEqual([older.Stacks, older.Restores.length], [[], 1]);
  assert.match(
    older.Notes.join(),
    /shop keeps version 2, .* because volume shop_db needs no restore/,
  );
  Object.assign(world.backups[0]!, { Version: 3 });
  const newer = await world.plan();
  assert.deepEqual([newer.Stacks, newer.Restores], [[], []]);
  assert.match(newer.Lost.join(), /is of version 3, so it waits/);
});
