/** One unsound volume or folder costs the rest of an app no backup. */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { backupTrouble } from "@/src/core/data/jobs/backup_state.ts";
import { sortParts } from "@/src/features/backups/save/core/missing_parts.ts";
import { noteNewestBackups } from "@/src/features/backups/recovery/core/recovered_backups.ts";
import { planRestores } from "@/src/features/backups/restore/core/restore_plan.ts";
import { stackProblems } from "@/src/features/backups/schedules/core/stack_backup_problems.ts";
import type { Snapshot } from "@/src/features/backups/records/model/snapshot.ts";
import { timeText } from "@/src/model/meta.ts";
import { makeTask } from "../../support/make_task.ts";
import { SHOP, shopFile, stackDataWorld } from "../volumes/stack_data_world.ts";

type World = Awaited<ReturnType<typeof stackDataWorld>>;

const HOUR_MS = 3_610_000;

const setState = (world: World, id: string, State: "ready" | "down") =>
  world.change(id, ({ Status }) => ({ Status: { ...Status, State } }));

const sentences = ({ store, clock }: World): string =>
  [...stackProblems(store, clock.now())].map(({ Sentence }) => Sentence).join("\n");

const missingNames = (world: World) => world.state().LastBackup!.Missing?.map(({ Name }) => Name);

/** Each makes a part unsound, and says which. */
const MISHAPS: Record<string, (world: World) => string> = {
  "has a flaw on its node"(world) {
    world.flaws.set("shop_media", "it was replaced");
    return "shop_media";
  },
  "is missing"({ store, write, clock }) {
    const volume = store.get("volume", "shop_media")!;
    const Places = [{ ...volume.Places[0]!, GoneAt: timeText(clock.now()) }];
    write((tx) => tx.update("volume", { ...volume, Places }));
    return "shop_media";
  },
  "is on a node that is down"(world) {
    setState(world, "node3", "down");
    return "shop_db";
  },
  "is on a node that fails during the backup"(world) {
    world.before.set("h3 backup-read", () => {
      setState(world, "node3", "down");
      return Promise.reject(new FleetError("invalid", "the node has gone"));
    });
    return "shop_db";
  },
  "begins to hang during the backup"(world) {
    world.before.set("h2 backup-read", () => {
      world.before.clear();
      world.flaws.set("shop_media", "the mount does not answer");
      return Promise.reject(new FleetError("invalid", "the mount does not answer"));
    });
    return "shop_media";
  },
  "has unreadable files"(world) {
    world.before.set("h2 freezes", () => {
      world.before.clear();
      const unreadData = [{ Name: "shop_media", Node: "h2", Problem: "a film is unreadable" }];
      return Promise.reject(new FleetError("invalid", "unreadable", { facts: { unreadData } }));
    });
    return "shop_media";
  },
};

for (const [mishap, cause] of Object.entries(MISHAPS)) {
  Deno.test(`the other parts are saved if one ${mishap}`, async () => {
    using world = await stackDataWorld();
    await world.ask(`${SHOP}/backup`, {});
    const whole = world.state().GoodBackup!;
    const name = cause(world);
    await world.ask(`${SHOP}/backup`, {});
    await world.clock.advance(60_000);
    const rest = whole.Names!.filter((other) => other !== name);
    const { LastBackup, GoodBackup } = world.state();
    assert.deepEqual([LastBackup!.Problem, LastBackup!.Names], [undefined, rest]);
    assert.deepEqual(missingNames(world), [name]);
    assert.deepEqual(GoodBackup, whole);
    assert.deepEqual(world.record().Parts.map(({ Name }) => Name).sort(), rest);
    assert.equal(world.store.get("volume", name)!.LastBackup!.ID, whole.ID);
    assert.match(sentences(world), new RegExp(`^the last backup lacks volume ${name}: `));
  });
}

Deno.test("a backup without any sound part fails", async () => {
  using world = await stackDataWorld();
  setState(world, "node2", "down");
  setState(world, "node3", "down");
  await assert.rejects(world.ask(`${SHOP}/backup`, {}), /shop_db is on h3, which is not ready/);
});

Deno.test("a schedule repeats a partial backup only when a part is sound again", async () => {
  using world = await stackDataWorld();
  world.flaws.set("shop_media", "it was replaced");
  await world.ask(`${SHOP}/plan-backups`, { Schedule: "0 1 * * *" });
  await world.clock.advance(5 * HOUR_MS);
  assert.deepEqual([world.backups.length, missingNames(world)], [1, ["shop_media"]]);
  world.flaws.clear();
  await world.clock.advance(HOUR_MS);
  assert.deepEqual([world.backups.length, missingNames(world)], [2, undefined]);
  assert.match(sentences(world), /up to date/);
});

Deno.test("a partial backup is restored only by its id, and leaves the missing part", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  world.flaws.set("shop_media", "it was replaced");
  await world.ask(`${SHOP}/backup`, {});
  const [whole, partial] = world.backups.map(({ ID }) => ID);
  await assert.rejects(
    world.ask(`${SHOP}/restore`, {}),
    new RegExp(`lacks volume shop_media: .* --backup ${whole}, .* --backup ${partial}`),
  );
  const { Warnings } = await world.ask(`${SHOP}/restore`, { Backup: partial });
  assert.match(Warnings.join("\n"), /not whole[^]*shop_media was left out .* stays as it is/);
  assert.deepEqual(world.state().LastRestore!.Names, ["shop_db", "shop_files"]);
});

Deno.test("a task with a missing part is frozen, although its label asks for a stop", async () => {
  using world = await stackDataWorld();
  const { ID: ServiceID } = world.store.byName("service", "shop_app")!;
  const Mounts = ["shop_files", "shop_media"].map((Source) => ({
    Type: "volume" as const,
    Source,
  }));
  const container = { Mounts, Labels: { "io.fleet.backup.stop": "true" } };
  const task = makeTask("t", {
    ServiceID,
    NodeID: "node2",
    Slot: 1,
    ServiceAnnotations: { Name: "shop_app" },
    Status: { State: "running" },
    container,
  });
  world.write((tx) => tx.create("task", task));
  world.flaws.set("shop_media", "its disk is not mounted");
  await world.ask(`${SHOP}/backup`, {});
  assert.match(world.state().LastBackup!.Note!, /tasks with shop_files were only frozen/);
  assert.ok(!world.seen.includes("h2 backup-unused"));
});

Deno.test("a backup names a global service's data on a node that is down", async () => {
  using world = await stackDataWorld();
  const agent = { image: "agent:1", volumes: ["logs:/logs"], deploy: { mode: "global" } };
  await world.deploy(shopFile("app:1", { agent }));
  const { ID: ServiceID } = world.store.byName("service", "shop_agent")!;
  const container = { Mounts: [{ Type: "volume" as const, Source: "shop_logs" }] };
  for (const NodeID of ["node1", "node2"]) {
    const own = { ServiceID, NodeID, ServiceAnnotations: { Name: "shop_agent" }, container };
    const { Slot: _, ...task } = makeTask(NodeID, { ...own, Status: { State: "running" } });
    world.write((tx) => tx.create("task", task));
  }
  world.place("shop_logs", { "shop_agent.node1": "node1", "shop_agent.node2": "node2" });
  await world.ask(`${SHOP}/backup`, {});
  assert.ok(world.state().GoodBackup!.Names!.includes("shop_logs"));
  setState(world, "node2", "down");
  await world.ask(`${SHOP}/backup`, {});
  assert.deepEqual(missingNames(world), ["shop_files", "shop_media", "shop_logs"]);
  assert.deepEqual(world.record().LeftOut, ["shop_files", "shop_media"]);
});

Deno.test("a folder around an unsound part is left out, and a folder inside one is saved", async () => {
  using world = await stackDataWorld();
  const parts = ["/srv", "/srv/media", "/srv/media/db"].map((Name) => ({ Name, NodeID: "node2" }));
  const unsound = [{ Name: "/srv/media", Node: "h2", Problem: "it is missing" }];
  const { sound, missing } = sortParts(world.store, parts, unsound);
  assert.deepEqual([sound, missing.map(({ Name }) => Name)], [[parts[2]], ["/srv", "/srv/media"]]);
});

for (const mishap of ["has a flaw on its node", "is missing"]) {
  Deno.test(`a volume's schedule saves its companion if the volume ${mishap}`, async () => {
    using world = await stackDataWorld();
    const volume = (name: string) => world.store.get("volume", name)!;
    const saves = () => world.seen.filter((call) => call === "h2 backup-save").length;
    const plan = { Schedule: "0 1 * * *", Keep: { Last: 2 } };
    await world.backend.call("volume.plan-backups", { name: "shop_media", plan });
    const { Places } = volume("shop_media");
    MISHAPS[mishap]!(world);
    await world.clock.advance(5 * HOUR_MS);
    const { Problem, Missing } = volume("shop_files").LastBackup!;
    assert.deepEqual([Problem, Missing?.map(({ Name }) => Name)], [undefined, ["shop_media"]]);
    assert.equal(saves(), 1);
    assert.partialDeepStrictEqual(world.requests.get("backup-tidy"), { keep: plan.Keep });
    const trouble = () => backupTrouble(world.store, volume("shop_media"), world.clock.now());
    assert.match(trouble()!, /the last backup failed/);
    world.flaws.clear();
    world.write((tx) => tx.update("volume", { ...volume("shop_media"), Places }));
    await world.clock.advance(HOUR_MS);
    assert.deepEqual([saves(), trouble()], [2, undefined]);
  });
}

const APP = { Slots: ["shop_app.1"], Node: "h2", Stack: "shop" };
const WHOLE = { ...APP, ID: "11111111", Moment: "aaaaaaaa", Time: "2027-01-01T03:00:00Z" };
const PARTIAL = { ...APP, ID: "22222222", Moment: "bbbbbbbb", Time: "2027-01-02T03:00:00Z" };
const SNAPSHOTS: Snapshot[] = [
  { ...PARTIAL, Volume: "shop_files", Missing: ["shop_media"] },
  { ...WHOLE, Volume: "shop_files", With: ["shop_media"] },
  { ...WHOLE, Volume: "shop_media", With: ["shop_files"] },
];

Deno.test("a volume's restore must choose between a partial snapshot and a whole one", async () => {
  using world = await stackDataWorld();
  const { problems } = planRestores(world.store, SNAPSHOTS, { names: ["shop_files"] });
  assert.match(problems[0]!.message, /--snapshot 11111111, .* --snapshot 22222222/);
  const { restores } = planRestores(world.store, SNAPSHOTS, { names: ["shop_media"] });
  assert.match(restores[0]!.Warnings.join(), /shop_files is newer in a partial backup/);
});

Deno.test("a recovery takes the newest backup of each part, and names the last whole one", async () => {
  using world = await stackDataWorld();
  const { Parts, Warnings } = planRestores(world.store, SNAPSHOTS, {}).restores[0]!;
  assert.deepEqual(Parts.map(({ Snapshot }) => Snapshot), ["22222222", "11111111"]);
  assert.match(Warnings.join(), /bbbbbbbb is not whole.* --backup aaaaaaaa shop/);
  world.write((tx) => noteNewestBackups(tx, SNAPSHOTS));
  assert.equal(world.state().GoodBackup!.Backup, "aaaaaaaa");
  assert.deepEqual(missingNames(world), ["shop_media"]);
});

Deno.test("a recovery finds the replica that the newest backup lacks", async () => {
  using world = await stackDataWorld();
  const replica = (slot: number) => ({ Volume: "queue", Slots: [`q.${slot}`], Node: `h${slot}` });
  const { restores } = planRestores(world.store, [
    { ...PARTIAL, ...replica(1), Missing: ["queue"] },
    { ...WHOLE, ...replica(1) },
    { ...WHOLE, ...replica(2), ID: "33333333" },
  ], {});
  assert.deepEqual(restores.map(({ Parts }) => Parts[0]!.Snapshot), ["22222222", "33333333"]);
});
