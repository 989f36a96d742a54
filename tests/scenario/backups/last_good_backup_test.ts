/** What the leader and the routes do about data that was lost between two backups. */
import assert from "node:assert/strict";
import { gapProblems } from "@/src/features/backups/save/core/gap_problems.ts";
import { lineagesOf } from "@/src/features/backups/records/core/backup_results.ts";
import { planRestores } from "@/src/features/backups/restore/core/restore_plan.ts";
import type { DataLoss } from "@/src/model/data/data_loss.ts";
import { timeText } from "@/src/model/meta.ts";
import { SHOP, stackDataWorld } from "../volumes/stack_data_world.ts";

const TURN_MS = 3_610_000;
const LOSS: DataLoss = {
  Name: "shop_db",
  Kind: "emptied",
  Good: "aaaaaaa5",
  GoodAt: "2027-01-01T03:00:00Z",
};

for (const flaw of ["missing", "other"]) {
  Deno.test(`scheduled backups go on after a reset of ${flaw} data`, async () => {
    using world = await stackDataWorld();
    const volume = () => world.store.get("volume", "shop_db")!;
    const origin = () => lineagesOf(world.store, ["shop_db"], "node3")["shop_db"]!.origin;
    await world.ask(`${SHOP}/plan-backups`, { Schedule: "@every 1h", Keep: { Last: 1 } });
    await world.clock.advance(TURN_MS);
    const old = origin();
    const Users = [{ Slot: "shop_db.1", Stack: "shop", At: timeText(world.clock.now()) }];
    const Places = [{ NodeID: "node3", Filled: true, Users }];
    const gone = { ...volume().Places[0]!, GoneAt: LOSS.GoodAt, Other: flaw === "other" };
    world.write((tx) =>
      tx.update("volume", { ...volume(), Places: [gone], BackupPlan: { Since: LOSS.GoodAt } })
    );
    await world.ask("/fleet/volumes/shop_db/reset", {});
    if (flaw === "missing") world.write((tx) => tx.update("volume", { ...volume(), Places }));
    const next = origin();
    assert.ok(next && next !== old);
    await world.clock.advance(TURN_MS);
    assert.deepEqual([world.state().LastBackup!.Problem, world.backups.length], [undefined, 2]);
    assert.equal(origin(), next, "the backups of the volume alone must see the new start too");
  });
}

Deno.test("a loss is a problem, and a stack's restore must name its backup", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  const release = world.hold("h3 backup-stacks");
  await world.ask(`${SHOP}/backup`, {});
  const { ID } = Object.assign(world.backups[1]!, { Lost: [LOSS] });
  await release();
  assert.match([...gapProblems(world.store)][0]!.WayOut!, /restore --backup aaaaaaa5 shop/);
  await assert.rejects(world.ask(`${SHOP}/restore`, {}), /shop_db was emptied .*--backup aaaaaaa5/);
  const newest = await world.ask(`${SHOP}/restore`, { Backup: ID, DryRun: true });
  assert.match(newest.Warnings[0], /was emptied/);
  await world.clock.advance(1_000);
  await world.ask(`${SHOP}/restore`, { Backup: LOSS.Good });
  assert.deepEqual([...gapProblems(world.store)], []);
});

Deno.test("a volume's restore refuses an emptied snapshot, but only warns of an inbox", async () => {
  using world = await stackDataWorld();
  const plan = (loss: DataLoss, wish: object = { names: ["shop_db"] }) =>
    planRestores(
      world.store,
      [{ ID: "bbbbbbbb", Volume: "shop_db", Time: "", Lost: [loss] }],
      wish,
    );
  assert.deepEqual(plan(LOSS).restores, []);
  assert.match(plan(LOSS).problems[0]!.message, /--snapshot aaaaaaa5, .*--snapshot bbbbbbbb/);
  for (const { restores } of [plan({ ...LOSS, IsUsual: true }), plan(LOSS, {})]) {
    assert.match(restores[0]!.Warnings[0]!, /was emptied/);
  }
});
