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
import type { Backend } from "@/src/api/backend.ts";
import type { View } from "@/src/model/view.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { planOf } from "@/src/features/backups/restore/handlers/plan_query.ts";
import { planAsideRestore } from "@/src/features/backups/restore/core/aside_plan.ts";
import { sharesOfJob } from "@/src/features/updates/job/core/checkpoint_shares.ts";
import { restoreServices } from "@/src/features/updates/undo/core/restore_services.ts";
import { withPresentPaths } from "@/src/features/backups/restore/core/moved_snapshots.ts";
import { planRecovery } from "@/src/features/backups/recovery/core/recovery_plan.ts";
import { putStackBackups } from "@/src/features/backups/records/core/stack_records.ts";
import { backupOfApp } from "@/src/features/stacks/status/core/protection.ts";
import type { App } from "@/src/features/stacks/status/core/apps.ts";
import { dataJobs, jobOfStack } from "@/src/features/backups/records/model/data_job.ts";
import { updateJobOf } from "@/src/features/updates/job/model/update.ts";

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
  const job = jobOfStack(context.tx, "shop")!;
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

Deno.test("the restore of a moved folder takes the app's snapshots of its old path", async () => {
  await using shop = await savedShop();
  await shop.move();
  const { store } = shop.world;
  const old = shop.pathsIn("shop").slice(2);
  const [db, files] = shop.pathsIn("shop2").slice(2) as [string, string];
  const snapshotsOf = (ID: string, Slots: string[], Time: string) =>
    old.map((Volume, i) => ({ ID, Volume, With: [old[1 - i]!], Slots, Time }));
  const snapshots = [
    ...snapshotsOf("cccccccc", ["other_app.1"], "2027-01-02T00:00:00Z"),
    ...snapshotsOf("aaaaaaaa", ["shop_app.1"], "2027-01-01T00:00:00Z"),
  ];
  const backend = {
    read: (select: (view: View) => unknown) => Promise.resolve({ value: select(store) }),
    watch: () => () => {},
    exchange: () =>
      Promise.resolve(answerConnection(resultLines(() => Promise.resolve(snapshots)))),
  } as unknown as Backend;
  const repository = { url: "/nas", password: "a long password", env: {} };
  shop.world.change((tx) => perform({ ...rehearsal(store, 0), tx }, "repository.set", repository));
  const query = { names: [files], snapshotPrefix: "" };
  const { restores, problems } = await planOf(backend, query, new AbortController().signal);
  assert.deepEqual(problems, []);
  const { NodeID: nodeId, Parts: parts } = restores[0]!;

  const context = rehearsal(store, 0);
  perform(context, "volume.start-job", { name: files, kind: "restore", nodeId, parts });
  const [job] = dataJobs(context.tx);
  const stored = [db, files].map((name) => job!.Parts.find(({ Name }) => Name === name)!);
  assert.deepEqual(
    stored.map(({ Snapshot, SavedAs }) => [Snapshot, SavedAs]),
    old.map((path) => ["aaaaaaaa", path]),
  );
});

Deno.test("data that was set aside before a move comes back into today's folders", async () => {
  await using shop = await savedShop();
  await shop.move();
  const names = shop.pathsIn("shop").slice(2);
  const aside = { name: names[0]!, time: "2027-01-01T00:00:00.000Z", nodeId: "node1", names };
  const { Parts } = planAsideRestore(shop.world.store, aside).restores[0]!;
  const parts = Parts.map((part) => ({ ...part, NodeID: "node1" }));
  const [{ request }] = restoreShares(shop.world.store, parts, { StartedAt: "" }) as [Share];
  assert.deepEqual(
    request.parts.map(({ name, savedAs }) => [name, savedAs]),
    shop.pathsIn("shop2").slice(2).map((name, i) => [name, names[i]]),
  );
});

Deno.test("a rollback with the data after a move uses today's folders", async () => {
  await using shop = await savedShop();
  const { world, former: { State, Parts } } = shop;
  const Checkpoint = {
    At: "2026-01-01T00:00:00.000Z",
    Until: "2999-01-01T00:00:00.000Z",
    Parts: Parts.filter(({ Name }) => /(db|files)$/.test(Name)),
    Services: State.Services,
    Data: State.Data,
    Past: [],
    StackVersion: 1,
  };
  await shop.move();
  world.change((tx) => tx.create("update", { ID: "shop", Settings: {}, Checkpoint }));
  const context = rehearsal(world.store, 0);
  perform(context, "update.roll-back", { name: "shop" });
  const job = updateJobOf(context.tx, "shop")!;
  const { parts } = sharesOfJob(job, 0)[0]!.request;
  assert.deepEqual(parts.map(({ name }) => name).sort(), shop.pathsIn("shop2").slice(2));
  assert.deepEqual(parts.map(({ savedAs }) => savedAs).sort(), shop.pathsIn("shop").slice(2));
  restoreServices(context, "shop", job);
  const after = stateOf(context.tx, "shop");
  assert.deepEqual(after.Services[0]!.TaskTemplate!.ContainerSpec, world.container("app"));
  assert.equal(after.Version!.Folder!.Path, `${world.root}/shop2`);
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

Deno.test("a recovery awaits a moved folder at today's path, also while its app is down", async () => {
  for (const isDown of [false, true]) {
    await using shop = await savedShop();
    await shop.move();
    if (isDown) await shop.world.fleet("down", { at: "shop2" });
    const { store, root } = shop.world;
    const [old, files] = [`${root}/shop/files`, `${root}/shop2/files`];
    const Time = "2027-01-01T00:00:00Z";
    const snapshot = {
      ID: "a",
      Moment: "a",
      Stack: "shop",
      Volume: old,
      Slots: ["shop_app.1"],
      Time,
    };
    shop.world.change((tx) => beginAfterLoss(tx, "node1", { snapshots: [snapshot], files: [] }));
    const awaited = [old, files].map((name) => store.get("volume", name)?.Awaited?.[0]?.BackupAt);
    assert.deepEqual(awaited, [undefined, Time]);
    assert.equal(withPresentPaths(store, [snapshot])[0]!.Volume, files);
  }
});

Deno.test("a recovery does not say that an app waits for lost data that it no longer mounts", async () => {
  await using shop = await savedShop();
  const { store } = shop.world;
  shop.world.change((tx) => beginAfterLoss(tx, "node1", { snapshots: [], files: [] }));
  assert.match(planRecovery(store, []).Lost.join(), /files of shop_app.1 has no backup: .* reset/);
  await shop.world.fleet("down");
  const lost = planRecovery(store, []).Lost.join();
  assert.match(lost, /files of shop_app.1 has no backup, and no service mounts it now/);
  assert.doesNotMatch(lost, /to start without it/);
});

Deno.test("the status counts a folder's backup from before its move", async () => {
  await using shop = await savedShop();
  await shop.move();
  const GoodBackup = { ID: "j", At: "2026-01-01T00:00:00Z", Names: shop.pathsIn("shop") };
  shop.world.change((tx) => putStackBackups(tx, "shop", { GoodBackup, Filled: GoodBackup.Names }));
  const { store, root } = shop.world;
  const volume = store.get("volume", `${root}/shop2/files`)!;
  const data = [{ volume, place: volume.Places[0]! }];
  const app = { kind: "stack", name: "shop", data } as unknown as App;
  assert.deepEqual(backupOfApp(store, app), { Kind: "whole", At: GoodBackup.At });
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
