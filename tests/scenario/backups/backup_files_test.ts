/** Single files of a backup: the real routes, with fake nodes. */
import assert from "node:assert/strict";
import type { OlderFile } from "@/src/features/backups/files/backup_files.model.ts";
import type { KeptTree } from "@/src/features/volumes/kept/kept_tree.model.ts";
import type { Person } from "@/src/model/access/person.ts";
import { SHOP, shopFile, stackDataWorld } from "../volumes/stack_data_world.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";

const DORA: Person = { id: "dora", name: "dora", role: "deployer", stacks: ["shop"] };
const COUNTS = { Added: 1, Replaced: 0, Unchanged: 0, Removed: 0, Skipped: 0 };

/** Every snapshot has every path, except those in `lacking`. */
async function backedUpShop(file = shopFile()) {
  const world = await stackDataWorld();
  await world.deploy(file);
  const lacking = new Set<string>();
  world.answers.set("backup-files", (request) => {
    const Entry = { Name: "a", Type: "file", Size: 1 };
    const isLacking = lacking.has((request as { snapshot: string }).snapshot);
    return isLacking ? { Entries: [], Total: 0 } : { Entry, Entries: [Entry], Total: 1 };
  });
  world.answers.set("backup-put", () => COUNTS);
  await world.ask(`${SHOP}/backup`, {});
  return {
    ...world,
    lacking,
    list: (path: string, person?: Person) =>
      world.ask(`${SHOP}/backup-files?${new URLSearchParams({ path })}`, undefined, person),
    put: (body: object = {}, person?: Person) =>
      world.ask(`${SHOP}/restore-path`, { Path: "/media/a", ...body }, person),
  };
}

const pathsOf = ({ Entries }: { Entries: { Path: string }[] }) =>
  Entries.map(({ Path }) => Path).sort();

Deno.test("a path comes from the newest backup that has it, on the node that has its data now", async () => {
  using world = await backedUpShop();
  await world.ask(`${SHOP}/backup`, {});
  const [older, newest] = world.backups.map(({ ID }) => ID);
  for (const { Snapshot } of world.record().Parts) world.lacking.add(Snapshot);
  world.answers.set("backup-find", () => ({ Backup: older }));
  world.write((tx) => tx.remove("volume", "shop_media"));
  world.place("shop_media", { "shop_app.1": "node3" });

  const { Backup, Path, Node } = await world.put();
  assert.deepEqual([Backup.ID, Path, Node], [older, "shop_media/a", "h3"]);
  assert.equal((await world.list("media/a")).Lacking.ID, newest);
  await assert.rejects(world.put({ Backup: newest }), new RegExp(`use --backup ${older}`));
  world.answers.set("backup-find", () => ({}));
  await assert.rejects(world.put(), /no backup of shop has \/media\/a/);
  await assert.rejects(world.list("./nothing"), /no backup of shop has \.\/nothing/);
  const entries = [...world.store.all("audit")].filter(({ Action }) =>
    Action === "stack.restore-path"
  );
  assert.deepEqual(entries.map(({ Actor, ObjectName }) => [Actor, ObjectName]), [["ann", "shop"]]);
});

Deno.test("a file's list has its older versions, and says if their search has failed", async () => {
  using world = await backedUpShop();
  await world.deploy(shopFile("app:2"));
  await world.ask(`${SHOP}/backup`, {});
  const [older, newest] = world.backups.map(({ ID }) => ID);
  world.backups.forEach((backup, i) => Object.assign(backup, { Version: i + 1 }));
  const olderOf = async (path: string) => {
    const { Older } = await world.ask(`${SHOP}/backup-files?older=1&path=${path}`);
    return [Older.Files.map((file: OlderFile) => `${file.Path} ${file.Backup}`), Older.IsCut];
  };
  world.answers.set("backup-versions", (request) => {
    assert.deepEqual((request as { backups: string[] }).backups, [newest, older]);
    return { Versions: [{ Name: "a", Type: "file", Size: 2, Backup: older }], IsCut: false };
  });
  assert.deepEqual(await olderOf("/media/a"), [[`shop_media/a ${older}`], false]);
  assert.deepEqual(await olderOf("./compose.yaml"), [[`./compose.yaml ${older}`], false]);
  assert.deepEqual(await olderOf("./word"), [[], false]);
  world.answers.set("backup-versions", () => {
    throw new Error("restic has failed");
  });
  assert.deepEqual(await olderOf("/media/a"), [[], true]);
});

Deno.test("a path through a link is not said to be missing", async () => {
  using world = await backedUpShop();
  const types: Record<string, string> = { "": "folder", "/current": "link" };
  world.answers.set("backup-files", (request) => {
    const Type = types[(request as { inner: string }).inner];
    return { Entry: Type && { Name: "a", Type }, Entries: [], Total: 0 };
  });
  await assert.rejects(world.list("/media/current/a/b"), /shop_media\/current is a link/);
  await assert.rejects(world.list("/media/other/b"), /no backup of shop has/);
});

Deno.test("a deployer reaches only the files of their stack's own data, and a viewer none", async () => {
  using world = await backedUpShop(
    shopFile("app:1", { tool: { image: "tool", volumes: ["/srv/host:/host"] } }),
  );
  world.place("/srv/host", { "shop_tool.1": "node2" });
  await world.ask(`${SHOP}/backup`, {});
  const volumes = ["shop_db", "shop_files", "shop_media"];
  assert.deepEqual(pathsOf(await world.list("")), [
    "./compose.yaml",
    "./word",
    "/srv/host",
    ...volumes,
  ]);
  assert.deepEqual(pathsOf(await world.list("", DORA)), volumes);
  assert.equal((await world.put({}, DORA)).Added, 1);

  const download = (path: string, person: Person) =>
    world.ask(`${SHOP}/backup-download?path=${path}`, undefined, person);
  const refused: [string, Person][] = [
    ["/host/a", DORA],
    ["/srv/host/a", DORA],
    ["./word", DORA],
    ["/media/a", { ...DORA, stacks: ["blog"] }],
    ["/media/a", { ...DORA, role: "viewer" }],
    ["/media/a", { ...DORA, role: "maintainer" }],
  ];
  for (const [Path, person] of refused) {
    await assert.rejects(world.list(Path, person), /may (not|only)/);
    await assert.rejects(download(Path, person), /may (not|only)/);
    await assert.rejects(world.put({ Path }, person), /may (not|only)/);
  }
});

Deno.test("a restore of a path waits for no job: it is refused, or ends when data begins to move", async () => {
  using world = await backedUpShop();
  const finishBackup = world.hold("h2 backup-read");
  await world.ask(`${SHOP}/backup`, {});
  await assert.rejects(world.put(), /wait for that, or run/);
  await finishBackup();

  const hasBegun = Promise.withResolvers<void>();
  world.before.set("h2 backup-put", () => {
    hasBegun.resolve();
    return new Promise(() => {});
  });
  const ended = assert.rejects(world.put(), /is being moved/);
  await hasBegun.promise;
  world.hold("h2 data-offer");
  await world.ask(`${SHOP}/move`, { Node: "h3" });
  await ended;
});

Deno.test("a node of another version holds up only the files that go to it", async () => {
  using world = await backedUpShop();
  world.change("node2", ({ Description }) => ({
    Description: { ...Description, Levels: levelsFor(FORMAT - 1) },
  }));
  assert.equal((await world.list("/media/a")).Total, 1);
  await assert.rejects(
    world.put(),
    /node h2 has a version of fleet that is too old/,
  );
});

Deno.test("the files that a put has replaced come back while their data is on that node", async () => {
  using world = await backedUpShop();
  const time = "2026-01-01T00:00:00.000Z";
  const files = { time, reason: "replaced", isPartial: true };
  const Trees = [{ ...files, name: "shop_media", putBy: "shop" }, { ...files, name: "shop_files" }];
  world.answers.set("kept-trees", () => ({ Trees }));
  world.answers.set("volume-sizes", () => ({ Volumes: [] }));
  world.answers.set("kept-put", () => COUNTS);
  const ID = `shop_media@${time}`;
  const { Kept } = await world.ask<{ Kept: KeptTree[] }>("/fleet/volumes");
  const offered = Kept.filter(({ CanComeBack }) => CanComeBack);
  assert.deepEqual(offered.map(({ ID, Node }) => [ID, Node]), [[ID, "h2"]]);

  const query = new URLSearchParams({ volumes: JSON.stringify([ID]), node: "h2" });
  const { PutBack } = await world.ask(`/fleet/repository/restore-plan?${query}`);
  assert.deepEqual(PutBack, { ID, NodeID: "node2" });
  const putBack = (id: string, Node: string) =>
    world.ask(`/fleet/volumes/${id}/put-back`, { Node });
  assert.deepEqual(await putBack(ID, "h2"), { ...COUNTS, Path: ID, Node: "h2" });
  await assert.rejects(putBack(ID, "h3"), /shop_media is no longer in use on h3: add --to/);
  await assert.rejects(putBack(`shop_files@${time}`, "h2"), /has no single files/);
  const release = world.hold("h2 backup-save");
  await world.ask(`${SHOP}/backup`, {});
  await assert.rejects(putBack(ID, "h2"), /backup|backed up/);
  await release();
  assert.deepEqual(world.seen.filter((step) => step.endsWith("kept-put")), ["h2 kept-put"]);
});
