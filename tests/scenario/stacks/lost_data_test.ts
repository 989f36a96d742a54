/** No deployment starts without its data or beside another writer, and `down` says what it keeps. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { listVolumes } from "@/src/features/volumes/listing/volume_list.core.ts";
import { historyEntriesOfData } from "@/src/features/volumes/core/events.ts";
import { sentenceOf } from "@/src/features/history/core/sentence.ts";
import type { LostData } from "@/src/features/stacks/request/lost_data.model.ts";
import { generationOf } from "@/src/model/data/data_records.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Stranger } from "@/src/model/data/stranger.ts";
import { clusterOf } from "@/src/model/view.ts";
import { STACK, World } from "./world.ts";

const IMAGES_VOLUME = "shop_db.var.lib.pg";
const file = (mounts: string, more = "") => ({
  "compose.yaml": `services:
  db: {image: "postgres:17", volumes: [${mounts}], ${more}}
volumes: {rows: , outside: {external: true}}
`,
});

/** A stack in its second version, whose node has all its data. */
async function shop(mounts = "rows:/rows", as = "root"): Promise<World> {
  const world = new World({ hasDisk: true });
  world.put("outside");
  for (const more of ["", "environment: [A=2]"]) {
    world.write(file(mounts, more));
    await world.fleet("up", { as, remote: as !== "root" });
  }
  return world;
}

const placesOf = (world: World, name: string) => world.store.get("volume", name)?.Places ?? [];

const DOORS = ["up", "up -y", "up --dry-run", "stack deploy shop", "stack rollback -y shop"];

for (const before of ["down", "stop shop_db", "ps"]) {
  Deno.test(`after fleet ${before}, every deployment finds that a volume is gone`, async () => {
    await using world = await shop();
    await world.fleet(before);
    world.disk.delete("shop_rows");
    for (const door of DOORS) {
      assert.match(
        await world.refused(door),
        /volume shop_rows of shop_db on h1 is missing or empty: .*mount.*--start-empty shop_rows/,
      );
    }
    await assert.rejects(world.deploy(await world.editor()), /shop_rows .* is missing/);
    await assert.rejects(world.commit(file("rows:/rows")), /fleet volume reset shop_rows/);
    const { Lost, Missing } = await world.ask("POST", `${STACK}/plan`, await world.editor());
    assert.deepEqual([Lost[0].Name, Lost[0].Node, Missing], ["shop_rows", "h1", []]);
  });
}

Deno.test("the refusal advises only a backup that has the missing data", async () => {
  for (const wasSavedEarlier of [false, true]) {
    await using world = await shop("rows:/rows, ./films:/films");
    const folder = `${world.root}/shop/films`;
    world.change((tx) => {
      const BackupRepository = {
        URL: "/nas",
        Password: "secret",
        Env: {},
        CreatedAt: timeText(tx.nowMs),
      };
      tx.update("cluster", { ...clusterOf(tx)!, BackupRepository } as never);
      const result = { ID: "b", At: timeText(tx.nowMs) };
      const GoodBackup = { ...result, Names: ["shop_rows"], LeftOut: [folder] };
      tx.create("backup", { ID: "shop", GoodBackup });
      for (const name of ["shop_rows", ...wasSavedEarlier ? [folder] : []]) {
        const LastBackup = { ...result, NodeID: "node1", Stack: "shop" };
        tx.update("volume", { ...tx.get("volume", name)!, LastBackup });
      }
    });
    world.disk.clear();
    const { Lost } = await world.ask("POST", `${STACK}/plan`, await world.editor());
    const commands = (name: string): string[] =>
      (Lost as LostData[]).find(({ Name }) => Name === name)!.Ways
        .flatMap((way) => /fleet .*/.exec(way) ?? []);
    assert.deepEqual(commands(folder), wasSavedEarlier ? [`fleet volume restore ${folder}`] : []);
    assert.deepEqual(commands("shop_rows"), [
      "fleet volume restore shop_rows",
      "fleet stack restore shop",
    ]);
  }
});

Deno.test("the refusal names set-aside data, although no task waits for it", async () => {
  await using world = await shop();
  await world.fleet("down");
  world.disk.delete("shop_rows");
  world.kept.push({ name: "shop_rows", time: "2026-01-01T03:43:00.000Z", reason: "replaced" });
  assert.match(await world.refused("up"), /fleet volume restore .*shop_rows@2026-01-01T03:43/);
});

Deno.test("data that is back needs no consent", async () => {
  await using world = await shop();
  await world.fleet("down");
  const data = world.disk.get("shop_rows")!;
  world.disk.delete("shop_rows");
  await world.refused("up");
  world.disk.set("shop_rows", data);
  await world.fleet("up");
});

Deno.test("consent covers the named data only, and only in a deployment that is made", async () => {
  await using world = await shop();
  await world.fleet("down");
  for (const name of ["shop_rows", IMAGES_VOLUME]) world.disk.delete(name);
  assert.match(await world.refused("up --start-empty shop_rows"), /add --start-empty shop_db\.var/);
  const both = `--start-empty shop_rows --start-empty ${IMAGES_VOLUME}`;
  assert.match(await world.fleet(`up --dry-run ${both}`), /its services start empty/);
  world.beforeCall = (method) => assert.notEqual(method, "stack.deploy");
  await world.refused(`up ${both}`);
  assert.ok(placesOf(world, "shop_rows")[0]!.GoneAt);
  world.beforeCall = () => {};
  await world.fleet(`up ${both}`);
  assert.equal(placesOf(world, "shop_rows")[0]!.GoneAt, undefined);
});

Deno.test("consent replaces a task that still runs on the lost data, and only then", async () => {
  await using world = await shop();
  assert.match(await world.fleet("up --start-empty shop_rows"), /Stack shop is unchanged/);
  world.disk.delete("shop_rows");
  assert.match(await world.fleet("up --start-empty shop_rows"), /Updating service shop_db/);
  assert.match(await world.fleet("up"), /Stack shop is unchanged/);
});

Deno.test("new, empty data is lost too, and so is replaced data on a node of 0.3.0", async () => {
  await using world = await shop();
  await world.fleet("down");
  world.disk.set("shop_rows", { name: "shop_rows", isShared: false, isEmpty: true, birth: "new" });
  assert.match(await world.refused("up"), /is missing or empty/);
  world.put("shop_rows");
  assert.match(await world.refused("up"), /other content .* to start with what is there now/);
  await world.fleet("up --start-empty shop_rows");
  assert.match(await world.fleet("up"), /Stack shop is unchanged/);
});

Deno.test("a deployer's down --volumes keeps the volume of another project of Compose", async () => {
  await using world = await shop("rows:/rows", "dora");
  world.disk.set("shop_rows", { ...world.disk.get("shop_rows")!, project: "shop_eu" });
  const said = await world.fleet("down -v", { as: "dora", remote: true });
  assert.match(said, /shop_rows.* belongs to the project shop_eu/);
  assert.ok(world.disk.has("shop_rows"));
});

Deno.test("consent can name a volume as the file does", async () => {
  await using world = await shop();
  world.disk.delete("shop_rows");
  assert.match(await world.fleet("up --start-empty rows"), /Updating service shop_db/);
});

Deno.test("a cache that is gone needs no consent", async () => {
  await using world = await shop("rows:/app/cache");
  world.disk.delete("shop_rows");
  await world.fleet("up");
  await world.fleet("down");
  await world.fleet("up");
});

const generation = (world: World, name: string) => generationOf(placesOf(world, name)[0]!.Users!);

Deno.test("a replaced folder needs no consent, and is news also for a stack that is down", async () => {
  await using world = await shop("./site:/d");
  const folder = `${world.root}/shop/site`;
  await world.fleet("down");
  const news: string[] = [];
  world.store.onApply((changes) => {
    for (const change of changes) {
      if (change.table !== "volume") continue;
      news.push(
        ...historyEntriesOfData(change, world.store).map((one) =>
          `${one.Apps}: ${sentenceOf(one)}`
        ),
      );
    }
  }, ["volume"]);
  const soundIn = generation(world, folder);
  world.disk.set(folder, { ...world.disk.get(folder)!, birth: "from tar", soundIn });
  await world.fleet("up");
  assert.deepEqual(news, [`shop: ${folder} on h1 was replaced, and its new files are used`]);
  assert.ok(generation(world, folder) > soundIn);
});

Deno.test("the files beneath a gone mount need consent", async () => {
  await using world = await shop("./site:/d");
  const folder = `${world.root}/shop/site`;
  const flaw = { kind: "other", mount: "/mnt", generation: generation(world, folder) } as const;
  world.disk.set(folder, { ...world.disk.get(folder)!, birth: "older", flaw });
  assert.match(await world.refused("up"), /\/mnt is not mounted: mount it .* add --accept-data/);
  assert.equal(listVolumes(world.store).find(({ Name }) => Name === folder)!.Missing, true);
  assert.match(await world.fleet("up --accept-data ./site"), /Updating service shop_db/);
  assert.equal(placesOf(world, folder)[0]!.Unmounted, undefined);
});

Deno.test("a missing folder is created only with consent", async () => {
  await using world = await shop("./data:/d");
  const folder = `${world.root}/shop/data`;
  await world.fleet("down");
  world.disk.delete(folder);
  for (const door of ["up", "stack deploy --rules swarm shop"]) {
    assert.match(await world.refused(door), /\/data .*: mount its disk/);
  }
  assert.equal(existsSync(folder), false);
  await world.fleet("stack rollback -y --start-empty ./data shop");
  assert.equal(world.mount("db", "/d")?.BindOptions?.CreateMountpoint, true);
});

Deno.test("the refusal names a backup", async () => {
  await using world = await shop();
  world.change((tx) => {
    const LastBackup = { ID: "b", NodeID: "node1", At: timeText(tx.nowMs) };
    tx.update("volume", { ...tx.get("volume", "shop_rows")!, LastBackup });
    const BackupRepository = { URL: "/nas", Password: "p", Env: {}, CreatedAt: LastBackup.At };
    tx.update("cluster", { ...clusterOf(tx)!, BackupRepository });
  });
  world.disk.delete("shop_rows");
  assert.match(await world.refused("up"), /restore the backup of .*fleet volume restore shop_rows/);
});

Deno.test("a terminal asks, and --yes is no answer", async () => {
  await using world = await shop();
  await world.fleet("down");
  world.disk.delete("shop_rows");
  assert.match(await world.refused("up", { types: "n\n" }), /on h1 is missing[^]*nothing was/);
  assert.match(await world.refused("up -y", { types: "y\n" }), /add --start-empty/);
  await world.fleet("up", { types: "y\n" });
});

Deno.test("lost data refuses a deployment before its build", async () => {
  await using world = await shop();
  world.disk.delete("shop_rows");
  world.write({ ...file("rows:/rows", "build: ."), Dockerfile: "FROM scratch" });
  assert.match(await world.refused("up"), /shop_rows .* is missing/);
});

Deno.test("a deployer gives up only the data of the own stack", async () => {
  await using world = await shop("rows:/rows", "dora");
  const dora = { as: "dora", remote: true };
  const Mounts = [{ Type: "volume", Source: "shop_rows", Target: "/r" }];
  const TaskTemplate = { ContainerSpec: { Image: "app:1", Mounts } };
  await world.ask("POST", "/services/create", { Name: "report", TaskTemplate });
  world.disk.delete("shop_rows");
  assert.match(await world.refused("up --start-empty shop_rows", dora), /only administrators/);
  await world.fleet("service rm report");
  await world.fleet("up --start-empty shop_rows", dora);
});

for (const removal of ["down -v", "volume rm -y shop_rows", "docker volume rm"]) {
  Deno.test(`${removal} is consent`, async () => {
    await using world = await shop();
    await world.fleet("down");
    if (removal.startsWith("docker")) await world.ask("DELETE", "/volumes/shop_rows");
    else await world.fleet(removal);
    assert.equal(world.disk.has("shop_rows"), false);
    await world.fleet("up");
  });
}

Deno.test("down names the node of what it keeps, and the way back to Compose", async () => {
  await using world = await shop("rows:/rows, ./data:/d");
  const text = await world.fleet("down");
  assert.match(text, /\/data on h1\n.*var\.lib\.pg on h1\n {2}volume shop_rows on h1\n/);
  assert.match(text, /would start without shop_db\.var\.lib\.pg: "fleet eject"/);
});

Deno.test("down --volumes removes named and anonymous volumes, and nothing else", async () => {
  await using world = await shop("rows:/rows, outside:/o, ./data:/d");
  const text = await world.fleet("down --volumes");
  assert.deepEqual([...world.disk.keys()].sort(), [`${world.root}/shop/data`, "outside"]);
  assert.match(text, /Removing volume shop_rows on h1\nKept[^]*volume outside on h1/);
});

const user = (more: Partial<Stranger>): Stranger => ({
  ...{ data: "shop_rows", container: "old-db-1", project: "old", image: "postgres:16" },
  ...{ target: "/rows", writes: true, isLasting: true, ...more },
});

const KEEPERS: Readonly<Record<string, (world: World) => unknown>> = {
  "another stack has used": (world) =>
    world.change((tx) => {
      const volume = tx.get("volume", "shop_rows")!;
      const [place] = volume.Places;
      const Users = [...place!.Users!, { Slot: "x_db.1", Stack: "x", At: timeText(tx.nowMs) }];
      tx.update("volume", { ...volume, Places: [{ ...place!, Users }] });
    }),
  "a stopped container mounts": (world) => world.users.push(user({ writes: false })),
  "the stack has never used": async (world) => {
    await world.fleet("down");
    world.change((tx) => tx.remove("volume", "shop_rows"));
  },
  "the file now calls external": (world) =>
    world.write({
      "compose.yaml": "services: {db: {image: x}}\nvolumes: {a: {external: true, name: shop_rows}}",
    }),
};

for (const [what, prepare] of Object.entries(KEEPERS)) {
  Deno.test(`down --volumes keeps a volume that ${what}`, async () => {
    await using world = await shop();
    await prepare(world);
    await world.fleet("down -v");
    assert.deepEqual([...world.disk.keys()].sort(), ["outside", "shop_rows"]);
  });
}

Deno.test("down --volumes names the command that deletes a volume without a record", async () => {
  await using world = await shop();
  await KEEPERS["the stack has never used"]!(world);
  const { text } = await world.run("down -v");
  assert.match(text, /no record that shop used it there.*: fleet volume rm --node h1 shop_rows$/m);
});

Deno.test("down --volumes and stack rm --volumes name the standby copies that stay", async () => {
  for (const command of ["down -v", "stack rm -v -y shop"]) {
    await using world = await shop();
    world.change((tx) => {
      const node = tx.get("node", "node1")!;
      const Description = { ...node.Description, Hostname: "h2" };
      tx.create("node", { ...node, ID: "node2", Description, Status: { State: "down" } });
      const Copies = [{ NodeID: "node2", From: "node1", At: timeText(tx.nowMs), Bytes: 1 }];
      tx.update("volume", { ...tx.get("volume", "shop_rows")!, Copies });
    });
    const { code, text } = await world.run(command);
    assert.match(text, /shop_rows stays on h2: its standby copy .* fleet volume prune shop_rows@/);
    assert.equal(code, 0);
  }
});

Deno.test("down --volumes and stack rm --volumes name the older data that was set aside", async () => {
  const time = "2026-01-01T03:43:00.000Z";
  const id = `shop_rows@${time}`;
  for (const command of ["down -v", "stack rm -v -y shop"]) {
    await using world = await shop();
    for (const name of ["shop_rows", "blog_rows"]) {
      world.kept.push({ name, time, reason: "replaced" });
    }
    const { code, text } = await world.run(command);
    assert.match(text, new RegExp(`volume ${id} stays on h1: .* fleet volume prune ${id}$`, "m"));
    assert.doesNotMatch(text, /blog_rows/);
    assert.equal(code, 0);
  }
});

Deno.test("down --volumes removes nothing while a node with the data is silent", async () => {
  await using world = await shop();
  world.isSilent = true;
  const { code, text } = await world.run("down -v");
  assert.equal(code, 1);
  assert.match(text, /shop_rows stays on h1: .* does not answer/);
  assert.equal(placesOf(world, "shop_rows").length, 1);
  world.isSilent = false;
  await world.fleet("down -v", { as: "dora" });
  assert.deepEqual([...world.disk.keys()], ["outside"]);
});

Deno.test("a project of Compose with another name keeps a second writer from starting", async () => {
  await using world = new World({ hasDisk: true });
  world.put("outside");
  for (const [mount, data] of [["./data", `${world.root}/shop/data`], ["outside", "outside"]]) {
    world.write(file(`${mount}:/d`));
    world.users.splice(0, 1, user({ data: data!, target: "/d" }));
    assert.match(
      await world.refused("up"),
      /project old .* on h1.*"fleet up -p old".*"docker compose -p old down"/,
    );
  }
  world.users.splice(0, 1, user({ data: "outside", target: "/d", isLasting: false }));
  assert.match(await world.refused("up"), /docker stop old-db-1/);
});

Deno.test("a service does not start twice on its data, under a new name or project", async () => {
  const named = (name: string, more = "") => ({
    "compose.yaml": `services:
  ${name}: {image: "postgres:17", volumes: ["./data:/d"], ${more}}
`,
  });
  await using world = new World({ hasDisk: true });
  world.write(named("db"));
  await world.fleet("up");
  assert.match(await world.refused("up -p twin"), /shop_db writes to .*"fleet up -p shop"/);
  world.write(named("postgres"));
  assert.match(await world.refused("up"), /shop_postgres would be a second .*--remove-orphans/);
  await world.fleet("up --remove-orphans");
  world.write(named("dump", "command: [pg_dump]"));
  await world.fleet("up -p tools");
});

Deno.test("two apps of one image share a folder, but one app does not run twice", async () => {
  await using world = new World({ hasDisk: true });
  const app = 'services: {app: {image: sonarr, volumes: ["config:/c", "/srv/downloads:/d"]}}';
  for (const at of ["shop", "wiki"]) {
    world.write({ "compose.yaml": `${app}\nvolumes: {config: }` }, at);
    await world.fleet("up", { at });
  }
  assert.match(await world.refused("up -p twin"), /shop_app writes to \/srv\/downloads/);
});

Deno.test("neighbours, readers and shared mounts are no second writers", async () => {
  const shared = "deploy: {labels: {fleet.volumes.shared: rows}}";
  const cases: [Partial<Stranger>, string, string?][] = [
    [{ image: "sonarr" }, "rows:/rows"],
    [{ image: "busybox", isLasting: false }, "rows:/rows"],
    [{ writes: false }, "rows:/rows"],
    [{}, "rows:/rows:ro"],
    [{}, "rows:/rows", shared],
  ];
  for (const [other, mount, more] of cases) {
    await using world = new World({ hasDisk: true });
    world.users.push(user(other));
    world.write(file(mount, more));
    await world.fleet("up");
  }
});

for (const removal of ["down --volumes", "down -p shop -v", "compose down -v"]) {
  Deno.test(`stack rm names the data that stays, and ${removal} then deletes it`, async () => {
    await using world = await shop("rows:/rows, outside:/o, ./data:/d");
    const said = await world.fleet("stack rm shop");
    assert.match(
      said,
      /data of shop stays:\n {2}.*\/data on h1\n[^]*volume shop_rows on h1/,
    );
    assert.ok(world.disk.has("shop_rows"));
    const text = await world.fleet(removal);
    assert.deepEqual([...world.disk.keys()].sort(), [`${world.root}/shop/data`, "outside"]);
    assert.doesNotMatch(text, /Nothing found/);
    await world.fleet("up");
  });
}

Deno.test("stack rm --volumes asks, and deletes no external volume, also if repeated", async () => {
  await using world = await shop("rows:/rows, outside:/o, ./data:/d");
  assert.match(await world.refused("stack rm -v shop", { types: "n\n" }), /nothing was changed/);
  assert.match(await world.refused("stack rm -v -d shop"), /leave out --detach/);
  assert.ok(world.disk.has("shop_rows"));
  const text = await world.fleet("stack rm -v shop", { types: "y\n" });
  assert.match(text, /Removing volume shop_rows on h1[^]*stays:[^]*volume outside on h1/);
  assert.match(await world.refused("stack rm -v -y shop"), /volume rm NAME" for any of outside/);
  assert.deepEqual([...world.disk.keys()].sort(), [`${world.root}/shop/data`, "outside"]);
  await world.fleet("up");
});

for (const [who, keep] of Object.entries(KEEPERS)) {
  for (const lines of [["stack rm -v -y shop"], ["stack rm shop", "down -v"]]) {
    Deno.test(`${lines.join(", ")} keeps a volume that ${who}`, async () => {
      await using world = await shop();
      await keep(world);
      for (const line of lines) await world.fleet(line);
      assert.ok(world.disk.has("shop_rows"));
    });
  }
}

Deno.test("a deployer cannot name an external volume of a removed stack as its own", async () => {
  await using world = await shop("rows:/rows, outside:/o");
  await world.fleet("stack rm shop");
  world.write({
    "compose.yaml": "services: {db: {image: a}}\nvolumes: {rows: , o: {name: outside}}",
  });
  await world.fleet("down -v", { as: "dora", remote: true });
  assert.deepEqual([...world.disk.keys()], ["outside"]);
});

Deno.test("a volume that a removed service has used stays, with the command that deletes it", async () => {
  await using world = await shop();
  await KEEPERS["another stack has used"]!(world);
  assert.match(
    await world.fleet("stack rm -v -y shop"),
    /stays on h1: the service x_db has used it too. To delete it: fleet volume rm --node h1 shop_rows/,
  );
});
