/** When the leader checks and repairs the backup repository, and what people then see. */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { checkProblems } from "@/src/features/backups/checks/core/check_problems.ts";
import { DAY_MS, nextReadMs, nextSubset } from "@/src/features/backups/checks/core/read_rounds.ts";
import { stackProblems } from "@/src/features/backups/schedules/core/stack_backup_problems.ts";
import type { Inspection } from "@/src/features/backups/checks/check_calls.model.ts";
import type {
  Damage,
  Inventory,
  ReadRound,
} from "@/src/features/backups/records/model/repository_check.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { clusterOf } from "@/src/model/view.ts";
import { SHOP, stackDataWorld } from "../volumes/stack_data_world.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";

const GIB = 2 ** 30;
const REPOSITORY = "/fleet/repository";

async function checkedWorld() {
  const world = await stackDataWorld();
  const disk: { ID: string; Damage?: Damage; Inventory?: Inventory } = { ID: "first" };
  const asked: Inspection[] = [];
  world.answers.set("backup-inspect", (request) => {
    const { at, read, known, isAfterRepair } = request as Inspection;
    asked.push(request as Inspection);
    if (isAfterRepair) disk.Damage = { ...disk.Damage!, Files: [], IsRepaired: true };
    const Round = read === "nothing"
      ? known?.Round
      : nextSubset(known?.Round, { LastAt: at, Bytes: GIB });
    return { ...disk, CheckedAt: at, Round };
  });
  await world.lead();
  const backUp = async () => {
    await world.clock.advance(1_000);
    await world.ask(`${SHOP}/backup`, {});
    await world.clock.advance(5_000);
    return world.state().GoodBackup!.Backup!;
  };
  return {
    ...{ ...world, disk, asked, backUp },
    said: () =>
      JSON.stringify(
        [checkProblems, stackProblems].flatMap((list) => [...list(world.store, world.clock.now())]),
      ),
    async damage() {
      const [whole, lost] = [await backUp(), await backUp()];
      disk.Damage = {
        Files: [{ Kind: "pack", ID: "ab", Flaw: "missing" }],
        Snapshots: [lost],
        Affected: [{ Of: "stack", Name: "shop", Count: 1, Backups: [lost] }],
      };
      await world.ask(`${REPOSITORY}/check`, {});
      await world.clock.advance(1_000);
      return { whole, lost };
    },
  };
}

Deno.test("a usual repository is read in a month, and every one within the daily limit", () => {
  for (
    const [gib, limit, days] of [[0.1, 50, 1], [20, 50, 28], [1400, 50, 28], [100, 1, 100], [
      512,
      1,
      512,
    ]]
  ) {
    let round: ReadRound | undefined;
    let day = 1;
    for (
      ;
      !round || round.Done < round.Shares || nextReadMs(round, limit! * GIB) > day * DAY_MS;
      day++
    ) {
      if (nextReadMs(round, limit! * GIB) > day * DAY_MS) continue;
      round = nextSubset(
        round,
        { LastAt: timeText(day * DAY_MS), Bytes: gib! * GIB },
        limit! * GIB,
      );
    }
    assert.equal(day - timeMs(round.StartedAt) / DAY_MS, days);
  }
});

Deno.test("one check follows a round of backups, and one a day reads data", async () => {
  using world = await checkedWorld();
  await world.deploy(undefined, "first", "blog");
  world.place("blog_db", { "blog_db.1": "node3" });
  await world.clock.advance(1_000);
  const release = world.hold("h2 backup-read");
  for (const stack of ["blog", "shop"]) await world.ask(`/fleet/stacks/${stack}/backup`, {});
  await world.clock.advance(60_000);
  assert.deepEqual((await world.ask("/fleet/stacks/blog/data")).Check, {});
  await release();
  await world.clock.advance(60_000);
  assert.match(world.said(), /last checked \d+ seconds ago; 25 % of their data.*up to date/);
  const id = await world.backUp();
  assert.deepEqual(world.asked.at(-1)!.expected.map(({ ID }) => ID), [id]);
  assert.ok((await world.ask(`${SHOP}/backups`))[0].CheckedAt);
  await world.lead();
  await world.clock.advance(DAY_MS * 1.1);
  assert.deepEqual(world.asked.map(({ read }) => read), ["share", "nothing", "share"]);
});

Deno.test("a limit of 0 reads no data, and a running check holds no backup back", async () => {
  using world = await checkedWorld();
  await world.ask(`${REPOSITORY}/limit-checks`, { DailyBytes: 0 });
  const release = world.hold("h1 backup-inspect");
  assert.notEqual(await world.backUp(), await world.backUp());
  await release();
  assert.deepEqual((await world.ask(`${SHOP}/data`)).Check, {});
  await world.clock.advance(5_000);
  assert.deepEqual(world.asked.map(({ read }) => read), ["nothing", "nothing"]);
});

Deno.test("damage is an error, keeps old backups, and stays with its disk", async () => {
  using world = await checkedWorld();
  const { whole, lost } = await world.damage();
  assert.match(world.said(), new RegExp(`"error".*backup ${lost} of stack shop.*volume repair`));
  assert.doesNotMatch(world.said(), /up to date/);
  await assert.rejects(
    world.ask(`${SHOP}/restore`, { DryRun: true }),
    new RegExp(`--backup ${whole}`),
  );
  const { Warnings } = await world.ask(`${SHOP}/restore`, { DryRun: true, Backup: lost });
  assert.match(Warnings.join(), /may fail/);
  world.seen.length = 0;
  await world.backUp();
  assert.match(world.state().LastBackup!.Note!, /may not be whole/);
  assert.doesNotMatch(world.seen.join(), /backup-tidy/);

  delete world.disk.Damage;
  world.disk.ID = "second";
  await world.backUp();
  assert.doesNotMatch(world.said(), /backup-damage/);
  world.write((tx) => {
    const cluster = clusterOf(tx)!;
    tx.update("cluster", {
      ...cluster,
      BackupRepository: { ...cluster.BackupRepository!, ID: "first" },
    });
  });
  assert.match(world.said(), /backup-damage/);
});

Deno.test("a repair and backups take turns, also under a new leader", async () => {
  using world = await checkedWorld();
  const { lost } = await world.damage();
  const [save, repair] = [world.hold("h2 backup-read"), world.hold("h1 backup-repair")];
  await world.backUp();
  const { ID } = await world.ask(`${REPOSITORY}/repair`, {});
  await world.clock.advance(5_000);
  assert.ok(!world.requests.has("backup-repair"));
  await save();
  await world.lead();
  await world.clock.advance(5_000);
  await world.backUp();
  assert.equal(world.job()?.Phase, "wait");
  await repair();
  await world.clock.advance(10_000);
  assert.deepEqual([world.job(), world.state().LastBackup!.Problem], [undefined, undefined]);
  assert.deepEqual((await world.ask(`${REPOSITORY}/check`)).Answer, { ID });
  const given = () => (world.requests.get("backup-forget") as { given?: string[] }).given;
  assert.deepEqual(given(), []);
  await world.ask(`${REPOSITORY}/repair`, { Forget: true });
  await world.clock.advance(5_000);
  assert.deepEqual(given(), [lost]);
});

Deno.test("checks expect each backup that they have seen, unless fleet may have removed it", async () => {
  using world = await checkedWorld();
  const expected = () => world.asked.at(-1)!.known?.Inventory?.flatMap(({ Backups }) => Backups);
  world.disk.Inventory = [{ Of: "stack", Name: "shop", Backups: ["new", "old"] }];
  await world.backUp();
  world.answers.set("backup-tidy", () => ["old"]);
  await world.backUp();
  assert.deepEqual(expected(), ["new"]);

  // A check that began before the removal misses the backup, or still lists it.
  const release = world.hold("h1 backup-inspect");
  await world.ask(`${REPOSITORY}/check`, {});
  await world.backUp();
  const inspect = world.answers.get("backup-inspect")!;
  world.answers.set("backup-inspect", (request) => {
    world.answers.set("backup-inspect", inspect);
    return {
      ...inspect(request) as object,
      Damage: { Files: [], Snapshots: ["old"], Affected: [] },
    };
  });
  await release();
  assert.deepEqual(expected(), ["new"]);
  assert.doesNotMatch(world.said(), /backup-damage/);
  const again = world.hold("h1 backup-inspect");
  await world.ask(`${REPOSITORY}/check`, {});
  await world.backUp();
  await again();
  await world.clock.advance(5_000);
  assert.deepEqual(expected(), ["new"]);

  // A failure names no removed backups.
  for (const node of ["h2", "h3"]) world.fail(`${node} backup-tidy`);
  await world.backUp();
  assert.deepEqual(expected(), []);
});

Deno.test("all data is read once after a restore has met damage that the structure hides", async () => {
  using world = await checkedWorld();
  await world.backUp();
  const error = new FleetError("invalid", "damaged", { facts: { isUnread: true } });
  world.before.set("h2 stage", () => Promise.reject(error));
  await world.ask(`${SHOP}/restore`, {});
  await world.clock.advance(5_000);
  await world.backUp();
  assert.deepEqual(world.asked.map(({ read }) => read), ["share", "nothing", "all", "nothing"]);
});

Deno.test("no worker gets the person's password, and a failed check is a problem until a retry", async () => {
  using world = await checkedWorld();
  const key = { id: "k", password: "for nodes" };
  await world.backend.call("repository.set", { url: "/nas", password: "secret", env: {}, key });
  await world.backUp();
  world.fail("h1 backup-inspect");
  await world.backUp();
  assert.deepEqual(world.asked.map(({ password }) => password), ["secret", undefined]);
  for (const node of ["h2", "h3"]) world.fail(`${node} backup-inspect`);
  await world.backUp();
  assert.match(world.said(), /"backup-check","Severity":"warning"/);
  assert.doesNotMatch(world.said(), /up to date/);
  world.before.clear();
  await world.clock.advance(61 * 60_000);
  assert.match(world.said(), /up to date/);
});

Deno.test("a failed check names an older node, which may be the only one with the disk", async () => {
  using world = await checkedWorld();
  await world.backUp();
  world.change("node2", ({ Description }) => (
    { Description: { ...Description, Levels: levelsFor(FORMAT - 1) } }
  ));
  for (const node of ["h1", "h3"]) world.fail(`${node} backup-inspect`);
  await world.ask(`${REPOSITORY}/check`, {});
  await world.clock.advance(60_000);
  assert.match(world.said(), /node h2 has a version of fleet that is too old/);
});
