/** The data that a stack's restore has set aside comes back with the version that wrote it. */
import assert from "node:assert/strict";
import { forgetSuperseded } from "@/src/core/orchestrator/superseded.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { SHOP, shopFile, stackDataWorld } from "../volumes/stack_data_world.ts";

const NAMES = ["shop_db", "shop_files", "shop_media"];

/** `shop` ran `file` with the second password, and was then restored to its first version. */
async function restoredShop(
  file = shopFile("app:2", { cache: { image: "cache" } }),
  word = "second",
) {
  const world = await stackDataWorld();
  await world.ask(`${SHOP}/backup`, {});
  await world.deploy(file, word);
  const restore = async () => {
    await world.clock.advance(1_000);
    await world.ask(`${SHOP}/restore`, {});
    return [...world.store.all("former")].map(({ At }) => At).sort().at(-1)!;
  };
  const Time = await restore();
  const setAside = (entries: readonly { name: string; isPartial?: true }[], Empty?: string[]) =>
    world.answers.set("kept-trees", () => ({
      Trees: entries.map((entry) => ({ ...entry, time: Time, reason: "replaced" })),
      Empty,
    }));
  setAside(NAMES.map((name) => ({ name })));
  await world.clock.advance(1_000);
  const query = new URLSearchParams({ volumes: `["shop_db@${Time}"]`, node: "h3" });
  return {
    ...world,
    Time,
    restore,
    setAside,
    plan: () => world.ask(`/fleet/repository/restore-plan?${query}`),
    undo: (DryRun = false) => world.ask(`${SHOP}/undo-restore`, { Time, DryRun }),
    word: () => atob(world.store.byName("secret", "shop_word")!.Spec.Data!),
  };
}

Deno.test("an undo brings back all data, the services, the secrets and the version", async () => {
  using world = await restoredShop();
  assert.deepEqual([world.image(), world.word()], ["app:1", "first"]);
  assert.deepEqual((await world.plan()).Undo, { Stack: "shop", Time: world.Time });
  await world.backend.call("repository.remove", {});
  const { Lines, Warnings, Version } = await world.undo(true);
  assert.match(Lines.join("\n"), /shop_db on h3: put back[^]*gets app:2 instead of app:1/);
  assert.match(Warnings.join(), /secret shop_word gets its value of then$/);
  assert.equal(Version, 2);

  await world.undo();
  const { Problem, Names } = world.state().LastRestore!;
  assert.deepEqual([Problem, Names], [undefined, NAMES]);
  assert.match(JSON.stringify(world.requests.get("replace")), new RegExp(`"aside".*${world.Time}`));
  assert.deepEqual([world.image(), world.word()], ["app:2", "second"]);
  assert(world.store.byName("service", "shop_cache"));
  assert.match(versionInUse(world.store, "shop")!.File, /app:2/);
  assert.equal(world.store.count("former"), 2);
});

Deno.test("the newer data does not come back alone while an older version runs", async () => {
  using world = await restoredShop();
  const refusal = /another version of shop has written this data: fleet volume restore shop_db@/;
  const { Restores, Problems } = await world.plan();
  assert.deepEqual(Restores, []);
  assert.match(Problems.join(), refusal);
  const Parts = [{ Name: "shop_db", Slots: ["shop_db.1"], Time: world.Time }];
  await assert.rejects(world.ask("/fleet/volumes/shop_db/restore", { Node: "h3", Parts }), refusal);

  using same = await restoredShop(shopFile(), "first");
  assert.equal((await same.plan()).Restores.length, 1);
});

Deno.test("an undo names the data that it cannot bring back, and needs its nodes", async () => {
  using world = await restoredShop();
  world.setAside([{ name: "shop_db" }, { name: "shop_files", isPartial: true }]);
  assert.match(
    (await world.undo(true)).Warnings.join(),
    /shop_files on h2 stays as it is, because it has no whole set-aside data.*shop_media/,
  );
  world.fail("h2 kept-trees");
  await assert.rejects(world.undo(), /shop_files on h2 cannot be reached/);
  assert.equal(world.image(), "app:1");
});

Deno.test("an undo empties the data that was empty, unless no old files are left", async () => {
  using world = await restoredShop();
  const Empty = [`shop_files@${world.Time}`, "shop_media@2001-01-01T00:00:00.000Z"];
  world.setAside([], Empty);
  await assert.rejects(world.undo(), /no node has all the old files of shop/);

  world.setAside([{ name: "shop_db" }], Empty);
  const { Lines, Warnings } = await world.undo();
  assert.match(Lines.join(), /shop_files on h2: emptied, as it was/);
  assert.match(
    Warnings.join(),
    /^volume shop_media on \w+ stays as it is, because it has no whole set-aside data/,
  );
  assert.deepEqual(world.state().LastRestore!.Names, ["shop_db", "shop_files"]);
});

Deno.test("the last ten former states stay, with their secrets", async () => {
  using world = await restoredShop();
  const { ID } = [...world.store.all("secret")].find(({ Spec }) => Spec.Data === btoa("second"))!;
  const isKept = () => {
    world.write((tx) => [...tx.all("version")].forEach(({ ID }) => tx.remove("version", ID)));
    return forgetSuperseded(world.store, "secret", ID).length === 0;
  };
  for (let count = 1; count < 10; count++) await world.restore();
  assert(isKept());
  await world.restore();
  assert.deepEqual([world.store.count("former"), isKept()], [10, false]);
});

Deno.test("a result names what the plan has left out, and what a node has", async () => {
  using world = await restoredShop();
  const unrestored = () => world.store.get("backup", "shop")!.LastRestore!.Unrestored;
  assert.equal(unrestored(), undefined);
  world.setAside([{ name: "shop_db" }, { name: "shop_files" }]);
  const spared = [{ path: "/disk/locked", why: "read-only" }];
  world.answers.set("replace", () => [{ name: "shop_db", bytes: 1, kept: "whole", spared }]);
  await world.undo();
  assert.deepEqual(unrestored(), ["shop_media", "/disk/locked"]);
});
