/** Backups and restores of whole stacks. `tests/lab/volumes` has them on real engines. */
import assert from "node:assert/strict";
import { servedDomains } from "../../support/protection.ts";
import { generationOf } from "@/src/model/data/data_records.ts";
import { dataOf } from "@/src/core/data/location/task_data.ts";
import { withUse } from "@/src/core/data/location/uses.ts";
import { reportVolumes } from "@/src/features/volumes/inventory/core/volume_reports.ts";
import { specOf } from "../access/accounts_world.ts";
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import { planRestores } from "@/src/features/backups/restore/core/restore_plan.ts";
import {
  stackFigures,
  stackProblems,
} from "@/src/features/backups/schedules/core/stack_backup_problems.ts";
import type { Person } from "@/src/model/access/person.ts";
import { plainVolumes } from "@/src/model/data/plain_volumes.ts";
import { makeTask } from "../../support/make_task.ts";
import { SHOP, shopFile, stackDataWorld } from "../volumes/stack_data_world.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { until } from "../../support/until.ts";
import { timeText } from "@/src/model/meta.ts";
import { storeJob } from "@/src/features/backups/jobs/core/job_records.ts";
import { hasPendingBackups } from "@/src/features/backups/checks/core/due_checks.ts";
import { hasRepositoryJob } from "@/src/features/backups/recovery/leader/repository_events.ts";

const HOUR_MS = 3_600_000;
const DORA: Person = { id: "dora", name: "dora", role: "deployer", stacks: ["shop"] };
const down = () => ({ Status: { State: "down" as const } });

const areHeld = ({ store }: Awaited<ReturnType<typeof stackDataWorld>>) =>
  [...store.all("service")].every(({ Hold }) => Hold === "stopped");

Deno.test("no node freezes before all are ready, or thaws before all are frozen", async () => {
  using world = await stackDataWorld();
  const [ready, freeze] = [world.hold("h3 backup-save"), world.hold("h3 freezes")];
  const steps = () => world.seen.filter((step) => /freezes|thaws/.test(step));
  await world.ask(`${SHOP}/backup`, {});
  assert.deepEqual(steps(), []);
  await ready();
  assert.deepEqual(steps(), ["h2 freezes"]);
  await freeze();
  assert.deepEqual(steps().slice(2).sort(), ["h2 thaws", "h3 thaws"]);
  const { Backup, Names, StackVersion } = world.state().GoodBackup!;
  assert.deepEqual([Backup, StackVersion], [world.backups[0]!.ID, 1]);
  assert.deepEqual(Names, ["shop_db", "shop_files", "shop_media"]);
  const { Reserved, LastBackup } = world.store.get("volume", "shop_db")!;
  assert.deepEqual([Reserved, LastBackup?.Stack], [undefined, "shop"]);
});

Deno.test("a backup has the time of its moment, however late its job ends", async () => {
  using world = await stackDataWorld();
  const [read, after] = [world.hold("h3 backup-read"), world.hold("h3 backup-after")];
  await world.ask(`${SHOP}/backup`, {});
  await world.clock.advance(5_000);
  await read();
  const savedMs = world.clock.now();
  await world.clock.advance(5_000);
  await after();
  for (
    const result of [world.state().GoodBackup, world.store.get("volume", "shop_db")!.LastBackup]
  ) {
    assert.equal(Date.parse(result!.At), savedMs);
  }
});

Deno.test("a failure or a cancellation thaws all nodes, runs their commands, and leaves no backup", async () => {
  for (const path of [undefined, `${SHOP}/cancel-job`, "/fleet/volumes/shop_db/cancel-job"]) {
    using world = await stackDataWorld();
    if (path) world.hold("h3 freezes");
    else world.fail("h3 freezes");
    await world.ask(`${SHOP}/backup`, {});
    if (path) await world.ask(path, {});
    assert.equal(
      world.state().LastBackup?.Problem,
      path ? "it was cancelled" : "h3: the disk is full",
    );
    for (const step of ["h2 thaws", "h2 backup-after", "h3 backup-after"]) {
      assert(world.seen.includes(step), step);
    }
    assert.deepEqual(world.backups, []);
    assert([...world.store.all("volume")].every((one) => !reservationOf(one) && !one.LastBackup));
  }
});

Deno.test("a new leader repeats the moment, and so does a deployment during it", async () => {
  using world = await stackDataWorld();
  world.hold("h3 freezes");
  await world.ask(`${SHOP}/backup`, {});
  const freeze = world.hold("h3 freezes");
  await world.lead();
  await world.deploy(shopFile("app:2"));
  await freeze();
  assert.deepEqual(world.backups, []);
  await world.clock.advance(5_000);
  assert.equal(world.state().LastBackup?.StackVersion, 2);
  assert.equal(world.backups.length, 1);
});

Deno.test("a restore holds the services while it replaces data, and creates those of then after it", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  await world.deploy(shopFile("app:2", { cache: { image: "cache" } }), "second");
  const { Lines, Warnings } = await world.ask(`${SHOP}/restore`, { DryRun: true });
  assert.match(Lines.join("\n"), /shop_app: gets app:1 instead of app:2[^]*shop_cache: is removed/);
  assert.match(Warnings.join(), /secret shop_word gets its value of then/);
  const ServiceAnnotations = {
    Name: "shop_cache",
    Labels: { "com.docker.stack.namespace": "shop" },
  };
  world.write((tx) =>
    tx.create("task", makeTask("t", { ServiceAnnotations, Status: { State: "running" } }))
  );
  const [fetch, adopt] = [world.hold("h3 stage"), world.hold("h3 replace")];
  await world.ask(`${SHOP}/restore`, {});
  assert.equal(world.image(), "app:2");
  await fetch();
  assert(areHeld(world));
  assert(!world.seen.includes("h2 replace"), "a task without data still runs");
  world.write((tx) => tx.remove("task", "t"));
  await world.clock.advance(200);
  assert(world.seen.includes("h2 replace"));
  assert(areHeld(world));
  await assert.rejects(
    world.deploy(shopFile("app:2")),
    /shop is stopped for an update or a restore/,
  );
  await assert.rejects(
    world.deploy(JSON.stringify({ services: { new: { image: "new" } } })),
    /restore/,
  );
  await assert.rejects(world.ask(`${SHOP}/cancel-job`, {}), /has begun to replace the data/);
  await world.lead();
  assert(areHeld(world));
  await adopt();
  assert.deepEqual([world.image(), world.store.count("service")], ["app:1", 2]);
  assert.equal(world.store.byName("service", "shop_app")!.PreviousSpec, undefined);
  assert.equal(atob(world.store.byName("secret", "shop_word")!.Spec.Data!), "first");
  assert.equal(world.state().LastRestore?.StackVersion, 3);
  assert.match((await world.ask(`${SHOP}/versions/latest`)).File, /app:1/);
});

Deno.test("a restore keeps a login that came after its backup, and brings back one that no label had", async () => {
  using world = await stackDataWorld();
  const site = { image: "site", "x-domains": ["shop.example.com:80"] };
  await world.deploy(shopFile("app:1", { site }));
  await world.ask(`${SHOP}/backup`, {});
  const login = "ann:$6$salt$0123456789abcdef";
  const { ID, Spec, Version } = world.store.byName("service", "shop_site")!;
  const Labels = { ...Spec.Labels, "fleet.domain.logins": login };
  await world.ask(`/services/${ID}/update?version=${Version.Index}`, { ...Spec, Labels });
  await world.ask(`${SHOP}/restore`, {});
  const restored = world.store.byName("service", "shop_site")!;
  assert.notEqual(restored.ID, ID);
  assert.deepEqual(servedDomains(world.store, "shop_site")[0]?.Logins, [login]);

  // The labels now lack the login, and a new cluster has only the backup.
  await world.ask(`${SHOP}/backup`, {});
  await world.backend.call("domain.unprotect", { name: "shop.example.com" });
  assert.equal(servedDomains(world.store, "shop_site")[0]!.Logins, undefined);
  await world.ask(`${SHOP}/restore`, {});
  assert.deepEqual(servedDomains(world.store, "shop_site")[0]?.Logins, [login]);
});

Deno.test("a restore that fails before the replacement changes nothing", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  await world.deploy(shopFile("app:2"), "second");
  world.fail("h3 stage");
  await world.ask(`${SHOP}/restore`, {});
  assert.equal(world.state().LastRestore?.Problem, "h3: the disk is full");
  assert.equal(world.image(), "app:2");
  assert.equal(atob(world.store.byName("secret", "shop_word")!.Spec.Data!), "second");
});

Deno.test("a restore that loses a node is stuck, until another restore takes its place", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  world.fail("h3 replace", "it is gone");
  await world.ask(`${SHOP}/restore`, {});
  world.change("node3", down);
  assert.match(JSON.stringify([...stackProblems(world.store, 0)]), /stack-restore.*h3: it is gone/);
  assert(areHeld(world));
  const { Lines } = await world.ask(`${SHOP}/restore`, {});
  assert(Lines.includes("volume shop_db: restored on h1, because h3 is lost"), Lines.join());
  assert.equal(world.state().LastRestore?.Problem, undefined);
  assert.equal(placeOfSlot(world.store.get("volume", "shop_db"), "shop_db.1")?.NodeID, "node1");
  assert.equal(world.image(), "app:1");
});

Deno.test("each replica gets its own data back, also after the stack was taken down", async () => {
  using world = await stackDataWorld();
  const logs = { image: "logs", volumes: ["logs:/logs"], deploy: { replicas: 2 } };
  await world.deploy(shopFile("app:1", { logs }));
  world.place("shop_logs", { "shop_logs.1": "node2", "shop_logs.2": "node3" });
  await world.ask(`${SHOP}/backup`, {});
  await world.ask(`${SHOP}/down`, {});
  const adopt = world.hold("h3 replace");
  await world.ask(`${SHOP}/restore`, {});
  const parts = world.job()!.Parts.filter(({ Name }) => Name === "shop_logs");
  assert.equal(new Set(parts.map(({ Snapshot }) => Snapshot)).size, 2);
  await adopt();
  assert.deepEqual(world.homes("shop_logs"), ["shop_logs.1 node2", "shop_logs.2 node3"]);
  assert.equal(world.store.count("service"), 3);
});

Deno.test("data that is left out stays out of scheduled backups and of restores", async () => {
  using world = await stackDataWorld();
  const plan = (body: object) => world.ask(`${SHOP}/plan-backups`, body);
  await assert.rejects(
    plan({ Exclude: ["films"] }),
    /no volume or folder films: choose from shop_db/,
  );
  await assert.rejects(plan({ Exclude: ["db", "files", "media"] }), /leave out all data/);
  await plan({ Exclude: ["media"], Schedule: "@every 1h" });
  await world.clock.advance(HOUR_MS + 10_000);
  assert.deepEqual(world.record().LeftOut, ["shop_media"]);
  assert.deepEqual(world.record().Parts.map(({ Name }) => Name), ["shop_db", "shop_files"]);
  const warnings = async () =>
    (await world.ask(`${SHOP}/restore`, { DryRun: true })).Warnings.join();
  assert.match(
    await warnings(),
    /shop_media was left out of the backup, and stays as it is; [^,]*, [^,]*$/,
  );
  const media = world.store.get("volume", "shop_media");
  await world.ask(`${SHOP}/restore`, {});
  assert.equal(world.store.get("volume", "shop_media"), media);
  world.change("node2", down);
  assert.match(await warnings(), /shop_media was left out of the backup, and starts empty/);
});

Deno.test("one schedule covers future stacks, a stack can differ, and failures are reported", async () => {
  using world = await stackDataWorld();
  const stacks = () => world.backups.splice(0).map(({ Stack }) => Stack).sort();
  const missing = () => stackFigures[1]!.values(world.store, world.clock.now());
  await world.ask("/fleet/repository/plan-backups", { Schedule: "@every 2h", Keep: { Last: 3 } });
  await world.deploy(shopFile(), "first", "wiki");
  await world.deploy(JSON.stringify({ services: { web: { image: "web" } } }), "", "site");
  world.place("wiki_db", { "wiki_db.1": "node1" });
  await world.clock.advance(2 * HOUR_MS + 20_000);
  assert.deepEqual(stacks(), ["shop", "wiki"]);
  assert.deepEqual(world.requests.get("backup-tidy")?.keep, { Last: 3 });
  await world.ask(`${SHOP}/backup`, {});
  assert.deepEqual([stacks(), world.requests.get("backup-tidy")?.keep], [["shop"], {}]);
  await world.ask("/fleet/stacks/wiki/plan-backups", { Schedule: "never" });
  world.change("node3", down);
  await world.clock.advance(2 * HOUR_MS + 20_000);
  assert.deepEqual([stacks(), missing()], [["shop"], [["shop", 1], ["wiki", 0]]]);
  assert.match(
    JSON.stringify([...stackProblems(world.store, 0)]),
    /shop_db is on h3, which is not ready/,
  );
  world.change("node3", () => ({ Status: { State: "ready" } }));
  await world.clock.advance(HOUR_MS + 20_000);
  assert.deepEqual([stacks(), missing()], [["shop"], [["shop", 0], ["wiki", 0]]]);
  const later = [...stackProblems(world.store, world.clock.now() + 4 * HOUR_MS)];
  assert.match(JSON.stringify(later), /a backup is overdue/);
});

Deno.test("a schedule does not back up data that was made anew", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/plan-backups`, { Schedule: "@every 1h" });
  await world.ask(`${SHOP}/backup`, {});
  world.write((tx) => {
    const volume = tx.get("volume", "shop_db")!;
    tx.update("volume", { ...volume, Places: [{ ...volume.Places[0]!, AnewAt: "2026" }] });
  });
  await world.clock.advance(HOUR_MS + 10_000);
  const { Names, Missing } = world.state().LastBackup!;
  assert.deepEqual(Names, ["shop_files", "shop_media"]);
  assert.match(Missing![0]!.Problem, /may not be what was backed up before/);
});

Deno.test("a schedule goes on with replaced data that its node has found in order", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/plan-backups`, { Schedule: "@every 1h" });
  await world.ask(`${SHOP}/backup`, {});
  const place = () => world.store.get("volume", "shop_db")!.Places[0]!;
  const [nodeId, soundIn] = [place().NodeID, generationOf(place().Users!)];
  for (const birth of [place().Birth ?? "first", "from tar"]) {
    const data = [{ name: "shop_db", isShared: false, isEmpty: false, birth, soundIn }];
    const report = { nodeId, volumes: [], exact: { data, folders: [] }, keepsOthers: true };
    world.write((tx) => void reportVolumes({ tx, nowMs: world.clock.now() }, report));
  }
  assert.ok(place().AnewAt);
  const before = world.state().LastBackup!.ID;
  await world.clock.advance(HOUR_MS + 10_000);
  const { ID, Problem } = world.state().LastBackup!;
  assert.deepEqual([ID === before, Problem], [false, undefined]);
});

Deno.test("a volume that was removed and restored knows its backup", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  world.write((tx) => tx.remove("volume", "shop_db"));
  await world.ask(`${SHOP}/restore`, {});
  const { At, Stack } = world.store.get("volume", "shop_db")!.LastBackup ?? {};
  assert.deepEqual([At, Stack], [world.state().GoodBackup!.At, "shop"]);
});

Deno.test("a backup keeps the data of a service that is down while the others run", async () => {
  using world = await stackDataWorld();
  const { ID: id } = world.store.byName("service", "shop_db")!;
  world.write((tx) => tx.remove("service", id));
  const saved = async () => {
    await world.ask(`${SHOP}/backup`, {});
    return world.record().Parts.map(({ Name }) => Name);
  };
  assert.deepEqual(await saved(), ["shop_db", "shop_files", "shop_media"]);
  await world.ask(`${SHOP}/restore`, {});
  assert.deepEqual([world.job(), world.state().LastRestore!.Problem], [undefined, undefined]);
  assert.deepEqual(world.homes("shop_db"), ["shop_db.1 node3"]);
  world.change("node3", () => ({ Status: { State: "down" } }));
  assert.deepEqual(await saved(), ["shop_files", "shop_media"]);
});

Deno.test("a deployer backs up and restores only the own stack and its own data", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {}, DORA);
  await world.ask(`${SHOP}/restore`, {}, DORA);
  assert.deepEqual(plainVolumes(world.store.byName("service", "shop_db")!.Spec.Labels), [
    "shop_db",
  ]);
  const other = { ...DORA, stacks: ["wiki"] };
  for (const path of ["backup", "restore", "cancel-job"]) {
    await assert.rejects(
      world.ask(`${SHOP}/${path}`, {}, other),
      /may only change the stacks wiki/,
    );
  }
  await assert.rejects(world.ask(`${SHOP}/backups`, undefined, other), /may only change/);
  for (const path of ["move", "plan-backups"]) {
    await assert.rejects(world.ask(`${SHOP}/${path}`, { Node: "h1" }, DORA), /may not send/);
  }
  const volumes = { db: { name: "shop_db", external: true } };
  const File = JSON.stringify({ services: { a: { image: "a", volumes: ["db:/db"] } }, volumes });
  await world.deploy(File, "", "wiki");
  await assert.rejects(world.ask(`${SHOP}/restore`, {}, DORA), /volume shop_db, which others use/);
  assert.match(
    (await world.ask(`${SHOP}/restore`, { DryRun: true })).Warnings.join(),
    /wiki_a, which/,
  );
  world.backups[0] = { ...world.backups[0]!, Foreign: true };
  assert.deepEqual(await world.ask(`${SHOP}/backups`, undefined, DORA), []);
});

Deno.test("a deployer neither adds, saves nor restores the volume of a project of Compose", async () => {
  using world = await stackDataWorld();
  const report = (name: string) => {
    const data = [{ name, isShared: false, isEmpty: false, project: "shop_eu" }];
    const args = { nodeId: "node3", volumes: [], exact: { data, folders: [] }, keepsOthers: true };
    world.write((tx) => reportVolumes({ tx, nowMs: tx.nowMs }, args));
  };
  const create = (Name: string, Source: string) =>
    world.ask(
      "/services/create",
      specOf(Name, "shop", { Mounts: [{ Type: "volume", Source, Target: "/d" }] }),
      DORA,
    );
  report("shop_eu_data");
  await assert.rejects(create("shop_a", "shop_eu_data"), /shop_eu_data does not belong/);
  // The node refuses the task of a service that came before the project, so it has used nothing.
  await create("shop_b", "shop_eu_later");
  report("shop_eu_later");
  const { ID: ServiceID, Spec: { Name = "", Labels = {}, TaskTemplate: Spec = {} } } = world.store
    .byName("service", "shop_b")!;
  const task = makeTask("b", {
    ServiceID,
    ServiceAnnotations: { Name, Labels },
    Spec,
    Slot: 1,
    NodeID: "node3",
  });
  const [data] = dataOf(world.store, task);
  const volume = world.store.get("volume", "shop_eu_later")!;
  assert.deepEqual(withUse(world.store, volume, { task, data: data!, nowMs: 0 }), volume);
  await world.ask(`${SHOP}/backup`, {}, DORA);
  report("shop_db");
  await assert.rejects(world.ask(`${SHOP}/restore`, {}, DORA), /shop_db, which others use/);
});

Deno.test("a restore of all volumes takes a stack's data from one moment", async () => {
  using world = await stackDataWorld();
  const at = (ID: string, Volume: string, day: number, more = {}) => {
    const Slots = [Volume === "shop_db" ? "shop_db.1" : "shop_app.1"];
    return { ID, Volume, Slots, Time: `2026-01-0${day}T00:00:00Z`, ...more };
  };
  const moment = { Stack: "shop", Moment: "m" };
  const all = [
    at("a", "shop_db", 1, moment),
    at("b", "shop_files", 1, moment),
    at("c", "shop_db", 2),
  ];
  const plan = (wish = {}) => planRestores(world.store, all, wish).restores;
  const ids = (wish = {}) => plan(wish).flatMap(({ Parts }) => Parts.map((one) => one.Snapshot));
  assert.deepEqual([ids(), ids({ names: ["shop_db"] })], [["a", "b"], ["c"]]);
  assert.match(plan()[0]!.Warnings.join(), /takes the newer snapshot c/);
  all.push(at("d", "shop_files", 2));
  assert.deepEqual(ids(), ["c", "d"]);
});

Deno.test("data goes where the constraints of then allow, and left-out data elsewhere is named", async () => {
  using world = await stackDataWorld();
  const file = JSON.parse(shopFile());
  file.services.app.deploy = { placement: { constraints: ["node.hostname==h2"] } };
  await world.deploy(JSON.stringify(file));
  await world.ask(`${SHOP}/plan-backups`, { Exclude: ["media"] });
  await world.ask(`${SHOP}/backup`, {});
  await world.deploy();
  await world.ask(`${SHOP}/move`, { Node: "h3" });
  const { Lines, Warnings } = await world.ask(`${SHOP}/restore`, { DryRun: true });
  assert(Lines.includes("volume shop_files: restored on h2"), Lines.join());
  assert.match(Warnings.join(), /shop_media is on h3, .* fleet volume move shop_media h2/);
});

Deno.test("only an administrator's restore writes a project, and it ends although that fails", async () => {
  for (const person of [DORA, undefined]) {
    using world = await stackDataWorld();
    const Folder = { Path: "/srv/shop", Home: "/root", Origin: { IsTrusted: true } };
    world.write((tx) => tx.update("version", { ...tx.get("version", "shop.1")!, Folder }));
    await world.ask(`${SHOP}/backup`, {});
    world.fail("h1 project-write");
    await world.ask(`${SHOP}/restore`, {}, person);
    await until("the restore has ended", async () => {
      await world.clock.advance(1_000);
      return world.job() === undefined;
    });
    const { Problem, ProjectNote = "" } = world.state().LastRestore!;
    assert.equal(Problem, undefined);
    assert.equal(world.requests.has("project-write"), !person);
    assert.match(ProjectNote, person ? /^$/ : /not written: the disk is full/);
  }
});

Deno.test("the backup of an app whose parts have no records runs, and holds up checks", async () => {
  using world = await stackDataWorld();
  const Parts = [{ Name: "/srv/site/html", NodeID: "node2", Slots: [] }];
  const StartedAt = timeText(world.clock.now());
  const job = { ID: "j", Kind: "backup", StartedAt, Author: "", Phase: "wait", Parts } as const;
  const release = world.hold("h2 backup-read");
  world.write((tx) => storeJob(tx, { ...job, Stack: "site" }));
  await world.clock.settle();
  assert.deepEqual([hasPendingBackups(world.store), hasRepositoryJob(world.store)], [true, true]);
  await release();
  const { GoodBackup } = world.store.get("backup", "site")!;
  assert.deepEqual([world.store.count("job"), GoodBackup?.Names], [0, ["/srv/site/html"]]);
});

Deno.test("a backup notes which data had files", async () => {
  using world = await stackDataWorld();
  const media = world.store.get("volume", "shop_media")!;
  const Places = [{ ...media.Places[0]!, Filled: false }];
  world.write((tx) => tx.update("volume", { ...media, Places }));
  await world.ask(`${SHOP}/backup`, {});
  assert.deepEqual(world.state().Filled?.toSorted(), ["shop_db", "shop_files"]);
});
