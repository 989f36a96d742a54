/** The plan, the job and the removal of a clone, on three fake nodes. */
import assert from "node:assert/strict";
import { controlFeatures } from "@/src/core/control/feature.ts";
import type { CloneAnswer, CloneStatus } from "@/src/features/clones/records/model/clone_api.ts";
import type { Person } from "@/src/model/access/person.ts";
import { timeText } from "@/src/model/meta.ts";
import { MEMORY_BYTES, SHOP, shopFile, stackDataWorld } from "../volumes/stack_data_world.ts";

type World = Awaited<ReturnType<typeof stackDataWorld>>;

const deployer = (...stacks: string[]): Person => ({
  id: "d",
  name: "d",
  role: "deployer",
  stacks,
});

const clone = (world: World, more: object = {}, person?: Person) =>
  world.ask<CloneAnswer>(`${SHOP}/clone`, { Name: "trial", ...more }, person);

const status = (world: World) => world.ask<CloneStatus>("/fleet/stacks/trial/clone");

/** All stored objects that mention the word, except in the logs. */
function objectsWith({ store }: World, word: string): string[] {
  const tables = [
    ...["service", "network", "secret", "config", "volume"] as const,
    ...["stack", "version", "deployment", "edit", "carryover", "job", "backup"] as const,
  ];
  return tables.flatMap((table) => [...store.all(table)].map((row) => JSON.stringify(row)))
    .filter((text) => text.includes(word));
}

const ofOriginal = (world: World) =>
  objectsWith(world, "shop").filter((text) => !text.includes("trial"));

/** Gives the database's data to h2, which has the rest. */
function gather(world: World): void {
  world.write((tx) => tx.remove("volume", "shop_db"));
  world.place("shop_db", { "shop_db.1": "node2" });
}

async function remove(world: World): Promise<void> {
  await world.backend.call("clone.remove", { name: "trial" });
  await world.clock.advance(1_000);
}

Deno.test("a clone gets the data of two nodes at one moment, and the original stays as it is", async () => {
  using world = await stackDataWorld();
  const before = ofOriginal(world);
  const thaw = world.hold("h3 freezes");
  await clone(world);
  assert.ok(world.seen.includes("h2 freezes") && !world.seen.includes("h2 thaws"));
  assert.deepEqual(ofOriginal(world), before);
  await assert.rejects(world.deploy(shopFile(), "x", "trial"), /the clone trial is being made/);
  await thaw();

  assert.equal((await status(world)).State, "made");
  assert.deepEqual(world.homes("trial_db"), ["trial_db.1 node3"]);
  assert.deepEqual(world.homes("trial_files"), ["trial_app.1 node2"]);
  const { Mounts, Secrets } = world.store.byName("service", "trial_app")!.Spec.TaskTemplate!
    .ContainerSpec!;
  assert.deepEqual(Mounts!.map(({ Source }) => Source), ["trial_files", "trial_media"]);
  assert.equal(world.store.get("secret", Secrets![0]!.SecretID!)!.Spec.Name, "trial_word");
  assert.deepEqual(ofOriginal(world), before);
});

Deno.test("a clone of a backup has that version and its secret, also after the app is gone", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  await world.deploy(shopFile("app:2"), "second");
  for (const kind of ["service", "secret", "config"] as const) {
    for (const { ID: id } of [...world.store.all(kind)]) {
      if (world.store.get(kind, id)) await world.backend.call(`${kind}.remove`, { id });
    }
  }
  await assert.rejects(clone(world), /shop has no services now.*--backup/);
  await clone(world, { Backup: world.backups[0]!.ID });

  const { Image } = world.store.byName("service", "trial_app")!.Spec.TaskTemplate!.ContainerSpec!;
  assert.equal(Image, "app:1");
  assert.equal(world.store.byName("secret", "trial_word")!.Spec.Data, btoa("first"));
  assert.match(JSON.stringify(world.requests.get("replace")), /"trial_\w+".*"savedAs":"shop_/);
  assert.ok(!world.seen.some((call) => call.endsWith("clone-copy")));
});

Deno.test("a clone gets the writes that a failover has left behind", async () => {
  using world = await stackDataWorld();
  await world.clock.advance(60_000);
  const At = timeText(world.clock.now());
  const Users = [{ Slot: "shop_db.1", At, Stack: "shop" }];
  world.write((tx) => {
    const volume = tx.get("volume", "shop_db")!;
    const taken = { NodeID: "node1", Filled: true, UsedAt: At, Users };
    tx.update("volume", { ...volume, Places: [...volume.Places, taken] });
  });
  await assert.rejects(clone(world, { Kept: "shop_db@2001-01-01T00:00:00.000Z" }), /no old data/);
  const { Lines, Warnings } = await clone(world, { Kept: `shop_db@${At}` });

  assert.deepEqual(Lines, ["volume shop_db: to be copied to h3"]);
  assert.match(Warnings.join(), /trial_files begins empty/);
  assert.deepEqual(world.homes("trial_db"), ["trial_db.1 node3"]);
  assert.deepEqual(world.seen.filter((call) => call.endsWith("clone-copy")), ["h3 clone-copy"]);
});

Deno.test("a clone goes to a node with memory and room, or is refused before any copy", async () => {
  using world = await stackDataWorld();
  gather(world);
  const lines = async () => (await clone(world, { DryRun: true })).Lines.join();
  assert.match(await lines(), /copied to h2$/);
  world.usedMemory.set("h2", MEMORY_BYTES);
  assert.match(await lines(), /copied to h1$/);
  world.fail("h1 data-room");
  assert.match(await lines(), /copied to h3$/);
  world.usedMemory.set("h3", MEMORY_BYTES);
  await assert.rejects(
    clone(world),
    /no machine can take trial; h2: the clone needs 64 MiB of memory[^;]* \(likewise h3\); h1: the disk is full$/,
  );
  assert.deepEqual(objectsWith(world, "trial"), []);
  assert.ok(!world.seen.some((call) => /clone-copy|data-offer/.test(call)));

  world.usedMemory.delete("h3");
  await clone(world);
  assert.deepEqual(world.seen.filter((call) => /data-(offer|fetch)/.test(call)), [
    "h2 data-offer",
    "h3 data-fetch",
  ]);
  assert.deepEqual(world.homes("trial_db"), ["trial_db.1 node3"]);
});

Deno.test("a clone takes no name under which other data exists", async () => {
  using world = await stackDataWorld();
  world.place("old_db", { "old_db.1": "node1" });
  await assert.rejects(clone(world, { Name: "old" }), /old_db would count as a part of old/);
  await assert.rejects(clone(world, { Name: "shop" }), /name of the original/);
  await assert.rejects(clone(world, { Name: "../x" }), /invalid stack name/);
  await clone(world);
  await assert.rejects(clone(world), /trial exists already/);
  await assert.rejects(world.ask("/fleet/stacks/trial/clone", { Name: "b" }), /clone shop instead/);
});

Deno.test("a service that cannot be sealed is refused, and can be left out", async () => {
  using world = await stackDataWorld();
  const watch = { image: "watch:1", volumes: ["/var/run/docker.sock:/var/run/docker.sock"] };
  await world.deploy(shopFile("app:1", { watch }));
  await assert.rejects(clone(world), /because watch .*socket.*--without watch/);
  await assert.rejects(clone(world, { Without: ["wach"] }), /no service wach: choose from/);
  await clone(world, { Without: ["watch", "db"] });
  const names = [...world.store.all("service")].map(({ Spec }) => Spec.Name!);
  assert.deepEqual(names.filter((name) => name.startsWith("trial")), ["trial_app"]);
  assert.equal(world.store.get("volume", "trial_db"), undefined);
});

Deno.test("a deployer needs the rights to both names, and copies no data of others", async () => {
  using world = await stackDataWorld();
  await assert.rejects(clone(world, {}, deployer("shop")), /and not the stack trial/);
  await assert.rejects(clone(world, {}, deployer("trial")), /shop/);
  await clone(world, {}, deployer("shop", "trial"));
  const { Labels } = world.store.byName("service", "trial_db")!.Spec;
  assert.equal(Labels!["io.fleet.plain-volumes"], "trial_db");

  world.write((tx) => {
    const { Places: [place], ...volume } = tx.get("volume", "shop_db")!;
    const Users = [...place!.Users!, { Slot: "bank_db.1", At: place!.UsedAt!, Stack: "bank" }];
    tx.update("volume", { ...volume, Places: [{ ...place!, Users }] });
  });
  await assert.rejects(
    clone(world, { Name: "second" }, deployer("shop", "second")),
    /may not copy volume shop_db, which others use/,
  );
});

Deno.test("a clone fails and leaves nothing if its original gets another image meanwhile", async () => {
  using world = await stackDataWorld();
  const goOn = world.hold("h3 replace");
  await clone(world);
  await world.deploy(shopFile("app:2"));
  await goOn();
  await world.clock.advance(1_000);
  const { State, Problem } = await status(world);
  assert.deepEqual([State, Problem], [
    "gone",
    "shop has changed while it was copied: clone it again",
  ]);
  assert.deepEqual(objectsWith(world, "trial"), []);

  await clone(world);
  assert.equal((await status(world)).State, "made");
});

Deno.test("a removed clone leaves nothing, also on a node that returns later", async () => {
  using world = await stackDataWorld();
  await assert.rejects(world.backend.call("clone.remove", { name: "shop" }), /shop is no clone/);
  const before = ofOriginal(world);
  await clone(world);
  world.change("node3", () => ({ Status: { State: "down" } }));
  world.seen.length = 0;
  await remove(world);
  assert.deepEqual((await status(world)).Obstacles, ["h3: it is down"]);
  await assert.rejects(world.deploy(shopFile(), "x", "trial"), /the clone trial is being removed/);

  await world.lead();
  world.change("node3", () => ({ Status: { State: "ready", Addr: "10.0.0.1" } }));
  await world.clock.advance(20_000);
  assert.deepEqual(world.seen.filter((call) => call.endsWith("clone-delete")), [
    "h2 clone-delete",
    "h3 clone-delete",
  ]);
  assert.deepEqual(objectsWith(world, "trial"), []);
  assert.deepEqual([...world.store.all("leftover")], []);
  assert.deepEqual(ofOriginal(world), before);
});

Deno.test("a restored cluster deletes an unfinished or removed clone only on request", async () => {
  const states = {
    unfinished: (world: World) => {
      world.hold("h3 replace");
      return clone(world);
    },
    "being removed": async (world: World) => {
      await clone(world);
      world.stopLeading();
      await remove(world);
    },
  };
  for (const [state, reach] of Object.entries(states)) {
    using world = await stackDataWorld();
    await reach(world);
    world.stopLeading();
    world.write((tx) => controlFeatures(tx).forEach((feature) => feature.afterRestore?.(tx)));
    world.endDeployments();
    world.seen.length = 0;
    const deletions = () => world.seen.filter((call) => call.endsWith("clone-delete"));
    await world.lead();
    await world.clock.advance(60_000);
    assert.deepEqual(deletions(), [], state);

    await remove(world);
    assert.ok(["h2", "h3"].every((node) => deletions().includes(`${node} clone-delete`)), state);
    assert.deepEqual(objectsWith(world, "trial"), [], state);
  }
});

Deno.test("the clone of a backup waits for nodes that a new leader has not heard yet", async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  const setAll = (State: "unknown" | "ready" | "down") =>
    ["node1", "node2", "node3"].forEach((id) => world.change(id, () => ({ Status: { State } })));
  const ofBackup = () => clone(world, { Backup: world.backups[0]!.ID, DryRun: true });
  setAll("unknown");
  const planned = ofBackup();
  await world.clock.advance(1_000);
  setAll("ready");
  assert.equal((await planned).Name, "trial");

  setAll("down");
  await assert.rejects(ofBackup(), /no node with restic is ready: see fleet node ls$/);
});
