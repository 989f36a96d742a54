/** What the jobs of a volume and of a stack have in common, at each of their calls to a node. */
import assert from "node:assert/strict";
import { runningJobs } from "@/src/core/control/jobs.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { migrations } from "@/src/features/backups/core/migrations.ts";
import { convertObject } from "@/src/core/control/migrations.ts";
import { timeText } from "@/src/model/meta.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { Person } from "@/src/model/access/person.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { SHOP, stackDataWorld } from "../volumes/stack_data_world.ts";
import { backups } from "@/src/features/backups/feature.ts";
import { dataJobs } from "@/src/features/backups/records/model/data_job.ts";

type World = Awaited<ReturnType<typeof stackDataWorld>>;

const DB = "/fleet/volumes/shop_db";
const BACKUP_CALLS = ["backup-read", "backup-save", "backup-after"];
const RESTORE_CALLS = ["stage", "complete"];
const Parts = [{ Name: "shop_db", Snapshot: "11111111", Time: "", Slots: ["shop_db.1"] }];

/** Each job has the database on h3 among its parts. `calls` are those that can be cancelled. */
const JOBS = [
  { path: SHOP, kind: "backup", body: {}, calls: BACKUP_CALLS },
  { path: DB, kind: "backup", body: {}, calls: BACKUP_CALLS },
  { path: SHOP, kind: "restore", body: {}, calls: RESTORE_CALLS },
  { path: DB, kind: "restore", body: { Node: "h3", Parts }, calls: RESTORE_CALLS },
] as const;
const RESULTS = { backup: "LastBackup", restore: "LastRestore" } as const;

const db = (world: World) => world.store.get("volume", "shop_db")!;

function isIdle({ store }: World): boolean {
  return dataJobs(store).length === 0 && ![...store.all("volume")].some(reservationOf);
}

for (const { path, kind, body, calls } of JOBS) {
  const resultIn = (world: World) => (path === SHOP ? world.state() : db(world))[RESULTS[kind]];

  /** A world in which the job waits for the node's answer to this call. */
  const heldAt = async (call: string) => {
    const world = await stackDataWorld();
    await world.ask(`${SHOP}/backup`, {});
    const release = world.hold(`h3 ${call}`);
    const { ID } = await world.ask<{ ID: string }>(`${path}/${kind}`, body);
    assert.deepEqual(runningJobs(world.store).map((job) => job.ID), [ID], call);
    return { ...world, release, ID };
  };

  Deno.test(`a new leader finishes the ${kind} of ${path}, and no job starts beside it`, async () => {
    for (const call of kind === "restore" ? [...calls, "replace"] : calls) {
      using world = await heldAt(call);
      await assert.rejects(world.ask(`${DB}/backup`, {}), /runs already/);
      await assert.rejects(world.ask(`${SHOP}/backup`, {}), /runs already/);
      await world.lead();
      await world.release();
      const { ID, Problem } = resultIn(world)!;
      assert.deepEqual([ID, Problem, isIdle(world)], [world.ID, undefined, true], call);
    }
  });

  Deno.test(`a cancellation ends the ${kind} of ${path}, and frees its volumes`, async () => {
    for (const call of calls) {
      using world = await heldAt(call);
      await world.ask(`${path}/cancel-job`, {});
      await world.release();
      const { ID, Problem } = resultIn(world)!;
      assert.deepEqual([ID, Problem, isIdle(world)], [world.ID, "it was cancelled", true], call);
      await assert.rejects(world.ask(`${path}/cancel-job`, {}), /is running/);
    }
  });
}

Deno.test("a deployer cannot cancel the job of a single volume, and sees only their own", async () => {
  using world = await stackDataWorld();
  const dora: Person = { id: "dora", name: "dora", role: "deployer", stacks: ["shop"] };
  world.hold("h3 backup-read");
  await world.ask(`${DB}/backup`, {});
  await assert.rejects(world.ask(`${DB}/cancel-job`, {}, dora), /may not send/);
  await assert.rejects(world.ask(`${SHOP}/cancel-job`, {}, dora), /no backup or restore of shop/);
  const seenBy = async (stack: string) =>
    (await world.ask("/fleet/jobs", undefined, { ...dora, stacks: [stack], hideOthers: true }))
      .length;
  assert.deepEqual([await seenBy("shop"), await seenBy("wiki")], [1, 0]);
});

/** Converts the jobs as after an upgrade, and lets the leader take them up. */
async function upgrade(world: World): Promise<void> {
  const setLevels = (Levels: typeof OWN_LEVELS) =>
    world.write((tx) => tx.update("cluster", { ...clusterOf(tx)!, Levels }));
  setLevels(levelsFor(7));
  for (const migration of migrations) {
    for (const { ID } of [...world.store.all(migration.table)]) {
      world.write((tx) => void convertObject(tx, migration, ID));
      world.write((tx) => assert.equal(convertObject(tx, migration, ID), false));
    }
  }
  setLevels(OWN_LEVELS);
  await world.clock.settle();
}

Deno.test("a backup of volumes that an upgrade has cut off keeps its tasks stopped, and ends", async () => {
  using world = await stackDataWorld();
  const Names = ["shop_files", "shop_media"];
  const StartedAt = timeText(world.clock.now());
  const Job = {
    ID: "j",
    Kind: "backup",
    NodeID: "node2",
    Names,
    StartedAt,
    Phase: "stop",
  } as const;
  const volumes = () => Names.map((name) => world.store.get("volume", name)!);
  const release = world.hold("h2 backup-save");
  world.stopLeading();
  world.write((tx) => volumes().forEach((volume) => tx.update("volume", { ...volume, Job })));
  await upgrade(world);
  await world.lead();
  assert.deepEqual(volumes().map(({ Reserved }) => Reserved?.Stops), [["node2"], ["node2"]]);
  await release();
  await world.clock.advance(3 * 60_000);
  assert.equal(world.requests.get("backup-save")?.isByHand, false);
  for (const { LastBackup } of volumes()) {
    assert.deepEqual([LastBackup?.ID, LastBackup?.Problem, LastBackup?.Names], [
      "j",
      undefined,
      Names,
    ]);
  }
  assert(isIdle(world));
});

/** Stores the stack's job as the last release did. */
function unconvert(world: World): string {
  world.stopLeading();
  const { Stack: _stack, ...Job } = world.job()!;
  world.write((tx) => {
    tx.remove("job", Job.ID);
    tx.update("backup", { ...world.state(), Job });
  });
  return Job.ID;
}

for (const [kind, call] of [["backup", "backup-read"], ["restore", "replace"]] as const) {
  Deno.test(`a stack's ${kind} that an upgrade has cut off ends`, async () => {
    using world = await stackDataWorld();
    await world.ask(`${SHOP}/backup`, {});
    const release = world.hold(`h3 ${call}`);
    await world.ask(`${SHOP}/${kind}`, {});
    const id = unconvert(world);
    await upgrade(world);
    await world.lead();
    await release();
    const { ID, Problem } = world.state()[RESULTS[kind]]!;
    assert.deepEqual([ID, Problem, world.state().Job], [id, undefined, undefined]);
    assert.deepEqual([world.store.count("service"), isIdle(world)], [2, true]);
  });
}

Deno.test("an older cluster that was saved while a restore replaced data loses those services", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  world.hold("h3 replace");
  await world.ask(`${SHOP}/restore`, {});
  unconvert(world);
  world.write((tx) => backups.afterRestore!(tx));
  assert.deepEqual([world.store.count("service"), world.state().Job], [0, undefined]);
  assert.match(world.state().LastRestore!.Problem!, /run fleet stack restore shop/);
});

Deno.test("a restore of volumes that an upgrade has cut off halfway cannot be given up, and ends", async () => {
  using world = await stackDataWorld();
  world.stopLeading();
  const Job = {
    ID: "j",
    Kind: "restore",
    NodeID: "node3",
    Snapshot: "11111111",
    StartedAt: timeText(world.clock.now()),
    Phase: "stop",
    Bytes: 10,
    Replacing: true,
  } as const;
  world.write((tx) => tx.update("volume", { ...db(world), Job }));
  const before = reservationOf(db(world));
  await upgrade(world);
  assert.deepEqual([db(world).Reserved, db(world).Job], [before, undefined]);
  assert.deepEqual([before?.Stops, before?.Slots], [["node3"], ["shop_db.1"]]);

  world.fail("h3 data-untouched");
  world.fail("h3 replace");
  await world.lead();
  await assert.rejects(world.ask(`${DB}/cancel-job`, {}), /has begun to replace.*--node NODE/);
  assert.equal(db(world).Reserved?.IsStuck, true);
  world.before.clear();
  await world.clock.advance(15_000);
  const { ID, Problem, Snapshot } = db(world).LastRestore!;
  assert.deepEqual([ID, Problem, Snapshot, isIdle(world)], ["j", undefined, "11111111", true]);
  assert.deepEqual(world.homes("shop_db"), ["shop_db.1 node3"]);
});

Deno.test("a stack's reservation in the form of a job becomes only a reservation", async () => {
  using world = await stackDataWorld();
  const mark = { ID: "u", Stack: "shop", NodeID: "node3", StartedAt: "" };
  const Job = { ...mark, Kind: "backup", Phase: "run", OfUpdate: true } as const;
  world.write((tx) => tx.update("volume", { ...db(world), Job }));
  await upgrade(world);
  assert.deepEqual([db(world).Reserved, world.store.count("job")], [
    { ...mark, Kind: "update" },
    0,
  ]);
});
