/** No restore leaves an app on other folders than those of its project. */
import assert from "node:assert/strict";
import { perform } from "@/src/core/control/perform.ts";
import { rehearsal } from "@/src/features/volumes/jobs/core/rehearsal.ts";
import type { StackRecord } from "@/src/features/backups/records/model/stack_backup.ts";
import { previewRecovery } from "@/src/features/backups/recovery/core/recovery_preview.ts";
import { beginAfterLoss } from "@/src/features/backups/recovery/core/total_loss.ts";
import { snapshotsForAll } from "@/src/features/backups/restore/core/restore_plan.ts";
import { restoreShares } from "@/src/features/backups/restore/core/restore_shares.ts";
import { rehearseRestore } from "@/src/features/backups/restore/core/stack_rehearsal.ts";
import { planUndo } from "@/src/features/backups/restore/core/undo_plan.ts";
import { stateOf } from "@/src/features/backups/save/core/stack_state.ts";
import { backupCover } from "@/src/features/backups/schedules/core/covered_data.ts";
import type { FormerState } from "@/src/features/backups/records/model/former_state.ts";
import { World } from "../stacks/world.ts";

const MOUNTS = ["./files:/files", "$PWD/db:/db", "./conf:/conf:ro", "bound:/bound"];
const PARTS = ["bound", "conf", "db", "files"];

/** `shop` was backed up in the folder `shop`. */
async function savedShop() {
  const world = new World({ hasDisk: true });
  const bound = { driver_opts: { type: "none", o: "bind", device: "$PWD/bound" } };
  const services = { app: { image: "nginx:1", volumes: MOUNTS } };
  const file = JSON.stringify({ name: "shop", services, volumes: { bound } });
  world.write({ "compose.yaml": file, "files/a": "1", "db/a": "2", "conf/a": "3", "bound/a": "4" });
  const up = async (at: string) => {
    await world.fleet("up", { at, variables: { PWD: `${world.root}/${at}` } });
    const Users = [{ Slot: "shop_app.1", At: "2026", Stack: "shop" }];
    const ID = `${world.root}/${at}/bound`;
    world.change((tx) => tx.create("volume", { ID, Places: [{ NodeID: "node1", Users }] }));
  };
  await up("shop");
  const State = stateOf(world.store, "shop");
  const { parts } = backupCover(world.store, "shop");
  const Parts = parts.map(({ Name, Slots }) => ({ Name, Slots, Node: "h1", Snapshot: "aaaaaaaa" }));
  const record: StackRecord = { Stack: "shop", State, Parts, LeftOut: [] };
  const backup = { ID: "bbbbbbbb", Time: "" };
  const request = { name: "shop", backup, record, person: undefined, nowMs: 0 };
  return {
    world,
    former: { Stack: "shop", At: "", State, Parts: parts, StackVersion: 1 } as FormerState,
    pathsIn: (folder: string) => PARTS.map((name) => `${world.root}/${folder}/${name}`),
    async move() {
      await world.fleet("down");
      Deno.renameSync(`${world.root}/shop`, `${world.root}/shop2`);
      for (const [old, data] of [...world.disk]) {
        const name = old.replace("/shop/", "/shop2/");
        world.disk.delete(old);
        world.disk.set(name, { ...data, name });
      }
      await up("shop2");
    },
    rehearse: () => rehearseRestore(world.store, request),
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  };
}

const namesOf = (parts: readonly { Name: string }[]) => parts.map(({ Name }) => Name).sort();

Deno.test("a restore after a move fills today's folders from the old names", async () => {
  await using shop = await savedShop();
  await shop.move();
  const { args, plan, record } = shop.rehearse();
  assert.deepEqual([plan.Problems, plan.Warnings], [[], []]);
  assert.deepEqual(namesOf(args.parts), shop.pathsIn("shop2"));
  assert.deepEqual(
    record.State.Services[0]!.TaskTemplate!.ContainerSpec,
    shop.world.container("app"),
  );
  assert.deepEqual(record.State.Version!.Folder, shop.world.versions().at(-1)!.Folder);

  const context = rehearsal(shop.world.store, 0);
  perform(context, "repository.set", { url: "/nas", password: "a long password", env: {} });
  perform(context, "stack.restore", args);
  const job = context.tx.get("backup", "shop")!.Job!;
  const [{ request }] = restoreShares(context.tx, job.Parts, job, "shop") as [Share];
  assert.deepEqual(request.parts.map(({ savedAs }) => savedAs).sort(), shop.pathsIn("shop"));
});

type Share = ReturnType<typeof restoreShares>[number];

Deno.test("an undo after a move uses today's folders, and names what it cannot put back", async () => {
  await using shop = await savedShop();
  await shop.move();
  const aside = new Map([["node1", { whole: shop.pathsIn("shop").slice(1), empty: [] }]]);
  const { args, plan } = planUndo(shop.world.store, shop.former, { aside }, 0);
  const [bound, ...others] = shop.pathsIn("shop2");
  assert.deepEqual([plan.Problems, namesOf(args.parts), args.unrestored], [[], others, [bound]]);
});

Deno.test("a recovery takes a folder's old path only while the new one has no backup", async () => {
  await using shop = await savedShop();
  await shop.move();
  const { store, root } = shop.world;
  const snapshotOf = (folder: string, ID: string, Time: string) => (
    {
      ID,
      Moment: ID,
      Stack: "shop",
      Volume: `${root}/${folder}/files`,
      Slots: ["shop_app.1"],
      Time,
    }
  );
  const old = snapshotOf("shop", "aaaaaaaa", "2027-01-01T00:00:00Z");
  const newer = snapshotOf("shop2", "bbbbbbbb", "2027-01-02T00:00:00Z");
  assert.deepEqual(snapshotsForAll(store, [newer, old]), [newer]);
  assert.deepEqual(snapshotsForAll(store, [old]), [old]);
  assert.ok(!previewRecovery(store, [old]).Apps[0]!.Unsaved.includes(newer.Volume));
  const { Apps, Emptied } = previewRecovery(store, [newer, old]);
  assert.doesNotMatch([...Apps[0]!.Unsaved, ...Emptied].join(), /shop\/files/);
  shop.world.change((tx) => beginAfterLoss(tx, "node1", { snapshots: [newer, old], files: [] }));
  assert.equal(store.get("volume", old.Volume)?.Awaited, undefined);
});

Deno.test("a moved app that was removed comes back from the backup alone", async () => {
  await using shop = await savedShop();
  await shop.move();
  await shop.world.fleet("stack rm shop");
  assert.deepEqual(namesOf(shop.rehearse().args.parts), shop.pathsIn("shop"));
});

Deno.test("a restore writes to no folder that an untrusted person has named", async () => {
  await using shop = await savedShop();
  const version = shop.world.versions().at(-1)!;
  const Folder = { ...version.Folder!, Path: "/etc/cron.d", Origin: { IsTrusted: false } };
  shop.world.change((tx) => tx.update("version", { ...version, Folder }));
  const { args } = shop.rehearse();
  assert.deepEqual([args.moved, args.unrestored], [[], [`${shop.world.root}/shop/conf`]]);
});
