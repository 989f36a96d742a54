/** A backup has the project's mounted files as they are now, and they tie no service to a node. */
import assert from "node:assert/strict";
import type { StackRecord } from "@/src/features/backups/records/model/stack_backup.ts";
import { lostProjectFiles } from "@/src/features/backups/recovery/core/lost_project_files.ts";
import { withRestoredOriginals } from "@/src/features/backups/restore/core/project_parts.ts";
import { rehearseRestore } from "@/src/features/backups/restore/core/stack_rehearsal.ts";
import { whyFileStays } from "@/src/features/backups/restore/core/staying_files.ts";
import { withEditsInUse } from "@/src/features/backups/save/core/edits_in_use.ts";
import { stateOf } from "@/src/features/backups/save/core/stack_state.ts";
import { withPresentFiles } from "@/src/features/backups/save/leader/present_files.ts";
import { backupCover } from "@/src/features/backups/schedules/core/covered_data.ts";
import { previewRecovery } from "@/src/features/backups/recovery/core/recovery_preview.ts";
import { putStackBackups } from "@/src/features/backups/records/core/stack_records.ts";
import { restoreShares } from "@/src/features/backups/restore/core/restore_shares.ts";
import { listApps } from "@/src/features/stacks/status/core/apps.ts";
import { backupOfApp } from "@/src/features/stacks/status/core/protection.ts";
import { hasDataToSave } from "@/src/features/backups/schedules/core/stack_schedules.ts";
import type { JobRun } from "@/src/features/backups/jobs/job_run.leader.ts";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import type { Person } from "@/src/model/access/person.ts";
import { timeText } from "@/src/model/meta.ts";
import { makeTask } from "../../support/make_task.ts";
import { STACK, World } from "../stacks/world.ts";
import { endWaitForFile } from "@/src/features/backups/jobs/core/restored_data.ts";

const MOUNTS = ["./conf:/c:ro", "./empty:/e:ro", "$PWD/page:/p:ro", "../films:/f:ro"];
const FILES = ["conf", "empty", "key", "page"];

async function deployed(): Promise<World> {
  const world = new World({ hasDisk: true });
  const app = { image: "nginx:1", volumes: MOUNTS, secrets: ["key"] };
  const file = JSON.stringify({ services: { app }, secrets: { key: { file: "key" } } });
  // The page is too large to travel, so the cluster has no copy of it.
  const page = "<p>".repeat(1_500_000);
  world.write({ "compose.yaml": file, "conf/a": "old", key: "hush", page });
  world.write({ a: "film" }, "films");
  Deno.mkdirSync(`${world.root}/shop/empty`);
  await world.fleet("up", { variables: { PWD: `${world.root}/shop` } });
  return world;
}

const partsOf = ({ store }: World) => backupCover(store, "shop").parts;
const short = ({ root }: World, parts: readonly { Name: string }[]) =>
  parts.map(({ Name }) => Name.replace(`${root}/shop/`, ""));

Deno.test("a backup has what the app reads in its project, also once the app is down", async () => {
  await using world = await deployed();
  assert.deepEqual(short(world, partsOf(world)), FILES);
  assert.ok(hasDataToSave(world.store, "shop"));
  await world.ask("POST", `${STACK}/plan-backups`, { Exclude: ["./conf"] });
  assert.deepEqual(short(world, partsOf(world)), FILES.slice(1));
  await world.ask("POST", `${STACK}/plan-backups`, { Include: ["./conf"] });
  await world.fleet("down");
  assert.deepEqual(short(world, partsOf(world)), FILES);
});

Deno.test("the status and a recovery's preview show the backup of a static site", async () => {
  await using world = await deployed();
  const { store, root } = world;
  const Time = "2099-01-01T00:00:00Z";
  const snapshot = { ID: "a", Moment: "b", Stack: "shop", Volume: `${root}/shop/page`, Time };
  assert.deepEqual(previewRecovery(store, [snapshot]).Apps[0]!.Backups, [{ ID: "b", Time }]);

  const status = () => backupOfApp(store, listApps(store)[0]!);
  assert.deepEqual(status(), { Kind: "no-data" });
  const GoodBackup = { ID: "j", At: Time, Backup: "b" };
  world.change((tx) => putStackBackups(tx, "shop", { GoodBackup, LastBackup: GoodBackup }));
  assert.deepEqual(status(), { Kind: "whole", At: Time });
  const LastBackup = { ID: "k", At: Time, Problem: "the disk is full" };
  world.change((tx) => putStackBackups(tx, "shop", { LastBackup }));
  assert.deepEqual(status(), { Kind: "whole", At: Time, HasFailedSince: true });
});

Deno.test("a restore tells the node which project lies around the restored folders", async () => {
  await using world = await deployed();
  const parts = partsOf(world).map((part) => ({ ...part, Time: "t" }));
  const [share] = restoreShares(world.store, parts, { StartedAt: "" }, "shop");
  assert.deepEqual(share!.request.projects, [`${world.root}/shop`]);
});

Deno.test("a backup leaves out files that are missing, on a share, or linked elsewhere", async () => {
  await using world = await deployed();
  const on = (name: string, facts = {}) => (
    { name: `${world.root}/shop/${name}`, isShared: false, isEmpty: false, ...facts }
  );
  const present = (disk: object[]) => {
    const ask = () => Promise.resolve(resultLines(() => Promise.resolve(disk)));
    const run = { store: world.store, ask, clock: realClock, signal: new AbortController().signal };
    return withPresentFiles(run as unknown as JobRun, "shop", partsOf(world));
  };
  const foreign = [on("empty", { isShared: true }), on("page", { path: "/mnt/films" })];
  assert.deepEqual(short(world, await present([on("conf"), ...foreign])), ["conf"]);
  await assert.rejects(present(foreign), /shop has no data, .* --exclude/);
});

Deno.test("only an administrator restores the files, and the service mounts them again", async () => {
  await using world = await deployed();
  const saved = { Node: "h1", Snapshot: "aaaaaaaa" };
  const files = partsOf(world).map(({ Name, Slots }) => ({ Name, Slots, ...saved }));
  const State = stateOf(world.store, "shop");
  const record: StackRecord = { Stack: "shop", State, Parts: files, LeftOut: [] };
  const rehearse = (person?: Person) =>
    rehearseRestore(world.store, {
      name: "shop",
      backup: { ID: "bbbbbbbb", Time: "" },
      record,
      person,
      nowMs: 0,
    });
  const { parts } = rehearse().args;
  assert.deepEqual(short(world, parts), FILES);
  const { Files } = withRestoredOriginals(State, parts, {}).shop_app!;
  assert.deepEqual(Files.map(({ Target }) => Target), ["/c", "/run/secrets/key"]);
  const sam: Person = { id: "sam", name: "sam", role: "deployer", stacks: ["shop"] };
  assert.throws(() => rehearse(sam), /of a host: ask an administrator/);
});

Deno.test("a restore follows no new link to a project's file, and rewinds no whole project", () => {
  const data = { isShared: false, isEmpty: false };
  const why = (name: string, realPath: string, more = {}, realFolder = "/p") =>
    whyFileStays({ name, realPath, data, ...more }, realFolder);
  assert.equal(why("/p/conf", "/p/conf", { data: undefined }), undefined);
  assert.equal(why("/p/conf", "/p/conf"), undefined);
  assert.equal(why("/p/conf", "/disk/p/conf", {}, "/disk/p"), undefined);
  assert.equal(why("/by-link/conf", "/p/conf"), undefined);
  assert.equal(why("/p/conf", "/p/prod", { savedPath: "/old/prod" }), undefined);
  assert.match(why("/p/conf", "/etc/conf")!, /a link leads from there to \/etc\/conf/);
  assert.match(why("/p/conf/a", "/etc/a", { data: undefined })!, /a link leads/);
  assert.match(why("/p/live/c", "/p/archive/c3", { savedPath: "/p/archive/c2" })!, /a link leads/);
  assert.match(why("/p/conf", "")!, /broken link/);
  assert.match(why("/p", "/p")!, /whole folder/);
  assert.equal(why("/p", "/p", { data: { ...data, isEmpty: true } }), undefined);
});

Deno.test("a restore's job has the checked paths, and the names of the files that stay", async () => {
  await using world = await deployed();
  const Parts = partsOf(world).map(({ Name, Slots }) => ({
    Name,
    Slots,
    Node: "h1",
    Snapshot: "aaaaaaaa",
  }));
  const record = { Stack: "shop", State: stateOf(world.store, "shop"), Parts, LeftOut: [] };
  const [conf, empty] = Parts.map(({ Name }) => Name) as [string, string];
  const found = { staying: new Map([[conf, "of a link"]]), realPaths: new Map([[empty, "/real"]]) };
  const request = {
    name: "shop",
    backup: { ID: "b", Time: "" },
    record,
    person: undefined,
    nowMs: 0,
  };
  const { args, plan } = rehearseRestore(world.store, request, found);
  assert.deepEqual([args.unrestored, args.parts[0]!.RealPath], [[conf], "/real"]);
  assert.match(plan.Warnings.join(), /conf stays as it is, because of a link/);
});

Deno.test("a backup has the data of an inactive profile, and none that may be another app's", async () => {
  await using world = new World({ hasDisk: true });
  const mounts = ["./dumps:/d", "./none:/n", "../other:/o", ".:/p", "rows:/r", "theirs:/t"];
  const services = {
    app: { image: "nginx:1" },
    tool: { image: "nginx:1", profiles: ["tools"], volumes: mounts },
  };
  const file = JSON.stringify({ services, volumes: { rows: {}, theirs: { external: true } } });
  world.write({ "compose.yaml": file, "dumps/a": "dump", "../other/a": "x" });
  await world.fleet("up");
  world.change((tx) => {
    for (const ID of ["shop_rows", "theirs"]) {
      tx.create("volume", { ID, Places: [{ NodeID: "node1", Filled: true }] });
    }
  });
  assert.deepEqual(short(world, partsOf(world)), ["dumps", "shop_rows"]);
});

Deno.test("data that no backup can save still counts as missing while its app is down", async () => {
  await using world = new World({ hasDisk: true });
  const nas = { driver_opts: { type: "nfs", o: "addr=nas", device: ":/a" } };
  const up = (...volumes: string[]) => {
    const services = { app: { image: "nginx:1", volumes } };
    world.write({ "compose.yaml": JSON.stringify({ services, volumes: { nas, db: {} } }) });
    return world.fleet("up --yes");
  };
  const lacked = () => backupCover(world.store, "shop").uncovered;
  await up("db:/db", "nas:/nas");
  await world.fleet("down");
  assert.deepEqual(lacked(), [{ Name: "shop_nas", Reason: "driver" }]);
  await up("db:/db");
  assert.deepEqual(lacked(), []);
  await world.fleet("down");
  assert.deepEqual(lacked(), []);
});

Deno.test("a recovery awaits a file unless its copy is newer, and mounts it where it returns", async () => {
  await using world = await deployed();
  const awaited = (year: number) => {
    const Time = timeText(Date.UTC(year));
    const snapshots = partsOf(world).map(({ Name }) => ({ ID: "a", Volume: Name, Time }));
    const paths = [...lostProjectFiles(world.store, snapshots).keys()];
    return short(world, paths.map((Name) => ({ Name })));
  };
  assert.deepEqual(awaited(2027), FILES);
  assert.deepEqual(awaited(2025), ["empty", "page"]);

  const ID = `${world.root}/shop/conf`;
  world.change((tx) => {
    tx.create("volume", { ID, Places: [], Awaited: [{ Node: "h1", Slots: [] }] });
    endWaitForFile(tx, tx.get("volume", ID)!, "node2");
  });
  assert.equal(world.store.get("volume", ID)!.Awaited, undefined);
  assert.equal(world.store.byName("service", "shop_app")!.Originals!.NodeID, "node2");
});

Deno.test("a recovery awaits the files of an app that is down, although no node is ready yet", async () => {
  await using world = await deployed();
  await world.fleet("down");
  const Time = timeText(Date.UTC(2027));
  const snapshots = partsOf(world).map(({ Name }) => ({ ID: "a", Volume: Name, Time }));
  world.change((tx) =>
    tx.update("node", { ...tx.get("node", "node1")!, Status: { State: "unknown" } })
  );
  const paths = [...lostProjectFiles(world.store, snapshots).keys()];
  assert.deepEqual(short(world, paths.map((Name) => ({ Name }))), FILES);
});

Deno.test("the record has the edits that an app sees away from its project's node", async () => {
  await using world = await deployed();
  const { ID: ServiceID, Spec, Originals } = world.store.byName("service", "shop_app")!;
  world.change((tx) => {
    tx.create("secret", { ID: "edit", Spec: { Name: "edit", Data: btoa("edited") } });
    const Files = Originals!.Files.filter(({ Source }) => Source.includes("/shop/"))
      .map(({ Source, Target, CopyID }) => ({ Source, Target, CopyID: CopyID!, IDs: ["edit"] }));
    const task = makeTask("away", {
      ServiceID,
      NodeID: "node2",
      Spec: Spec.TaskTemplate!,
      DesiredState: "running",
      StoredEdits: { NodeID: "node1", Files },
    });
    tx.create("task", task);
  });
  const { Files } = withEditsInUse(world.store, "shop", stateOf(world.store, "shop"));
  const edited = Files.filter((file) => file.Spec?.Data === btoa("edited"));
  assert.deepEqual(edited.map(({ Name }) => Name).sort(), ["shop_file.1.conf.0", "shop_key"]);
});
