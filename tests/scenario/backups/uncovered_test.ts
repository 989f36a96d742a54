/** What checkpoints and backups cover beside other stacks, links and shares, and what people hear. */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { companions, savedTogether } from "@/src/core/data/failover/companions.ts";
import { mustLeaveData } from "@/src/core/data/jobs/switching.ts";
import { reportVolumes } from "@/src/features/volumes/inventory/core/volume_reports.ts";
import { backupCover } from "@/src/features/backups/schedules/core/covered_data.ts";
import { tryStackMove } from "@/src/features/volumes/moves/core/stack_moves.ts";
import { checkOwnData } from "@/src/features/backups/restore/core/restore_rights.ts";
import { STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";
import type { Person } from "@/src/model/access/person.ts";
import type { NodeData } from "@/src/model/data/volume.ts";
import { shopFile, withShop } from "../updates/update_world.ts";
import { rehearsal } from "@/src/features/volumes/jobs/core/rehearsal.ts";

const SHOP = "/fleet/stacks/shop";
const DATA = "/srv/apps/shop/data";
type Facts = Record<string, Partial<NodeData>>;

/** `shop` mounts `own`, and the stack `tool` mounts `others`. The node reports the `facts`. */
async function withMounts(
  own: string[],
  others: string[] = [],
  facts: Facts = {},
  mode = "replicated",
) {
  const file = shopFile("app:latest", { volumes: own.map((path, i) => `${path}:/m${i}`) });
  const world = await withShop(file);
  const tool = {
    services: { main: { image: "tool:1", restart: "always", volumes: others, deploy: { mode } } },
  };
  if (others[0]) await world.deploy(JSON.stringify(tool), {}, "tool");
  await world.pass(8);
  const folders = [...own, ...others.map((text) => text.split(":")[0]!)];
  const data = ["shop_db", ...folders].map((name) => ({
    name,
    isShared: false,
    isEmpty: false,
    birth: "then",
    ...facts[name],
  }));
  const report = { nodeId: "node1", volumes: [], exact: { data, folders } };
  world.write((tx) => {
    tx.remove("volume", "shop_media");
    for (const cluster of [...tx.all("cluster")]) {
      tx.update("cluster", { ...cluster, Policy: { Volumes: "stay" } });
    }
    reportVolumes({ tx, nowMs: tx.nowMs }, report);
  });
  world.push(9);
  const plan = async (): Promise<string[]> =>
    (await world.ask(`${SHOP}/update`, { DryRun: true })).Data;
  const told = () =>
    world.problems().map(({ Sentence, WayOut }) => `${Sentence} -> ${WayOut}`).join("\n");
  return Object.assign(world, { file, report, plan, told });
}

for (const mount of ["/srv/apps:/a:ro", `${DATA}:/a:ro`, `${DATA}/db:/a:ro`, "/srv/apps:/a"]) {
  Deno.test(`another stack with ${mount} costs no checkpoint, and runs on`, async () => {
    using world = await withMounts([DATA], [mount]);
    const { store } = world;
    assert.deepEqual(await world.plan(), [DATA, "shop_db"]);
    const [tool] = store.tasksOfService(store.byName("service", "tool_main")!.ID);
    await world.ask(`${SHOP}/update`);
    await world.pass(90, () => assert.ok(!mustLeaveData(store, tool!)));
    assert.equal(await world.ended(), "undone");
    assert.match(world.told(), /the old version and its data are back;/);
  });
}

Deno.test("a reader of a single file starts again, to see the restored file", async () => {
  using world = await withMounts([DATA], [`${DATA}:/a:ro`], { [DATA]: { birth: "" } });
  const [tool] = world.store.tasksOfService(world.store.byName("service", "tool_main")!.ID);
  await world.ask(`${SHOP}/update`);
  await world.pass(90, () => world.job()?.Step === "undo");
  assert.ok(mustLeaveData(world.store, tool!));
});

Deno.test("a deployer may replace data that others read, but not a link's target on the host", async () => {
  const [data, link] = [`${STACKS_FOLDER}/shop/data`, `${STACKS_FOLDER}/shop/data/db`];
  using world = await withMounts([data, link], [`${data}:/a:ro`], { [link]: { path: "/srv/db" } });
  const person = { name: "dan", role: "deployer", stacks: ["shop"] } as unknown as Person;
  checkOwnData(world.store, person, "shop", data);
  assert.throws(() => checkOwnData(world.store, person, "shop", link), /of a host/);
});

for (const [mode, path] of [["replicated", "/srv/apps"], ["global", DATA]]) {
  Deno.test(`a ${mode} reader of ${path} does not keep a stack from moving`, async () => {
    using world = await withMounts([DATA], [`${path}:/a:ro`], {}, mode);
    world.write((tx) => {
      const node = tx.get("node", "node1")!;
      tx.create("node", {
        ...node,
        ID: "node2",
        Description: { ...node.Description, Hostname: "h2" },
      });
    });
    const { Problems, Moves } = tryStackMove(rehearsal(world.store, Date.now()), {
      name: "shop",
      to: "node2",
    });
    assert.deepEqual([Problems, Moves[0]!.Names], [[], [DATA, "shop_db"]]);
  });
}

Deno.test("a reader moves with the data, but is no part of its backup", async () => {
  using world = await withMounts([DATA], [`${DATA}:/a:ro`, "/srv/tool:/b"]);
  assert.deepEqual(companions(world.store, DATA, "node1"), [DATA, "/srv/tool"]);
  assert.deepEqual(savedTogether(world.store, DATA, "node1"), [DATA]);
});

Deno.test("an undone update names the data that another stack writes through a link", async () => {
  using world = await withMounts([DATA], ["/srv/link:/a"], { "/srv/link": { path: DATA } });
  assert.deepEqual(await world.plan(), ["shop_db"]);
  await world.ask(`${SHOP}/update`);
  assert.equal(await world.ended(), "undone");
  assert.match(world.told(), /but not the old data of \S+data \(shared with tool_main\)/);
  assert.doesNotMatch(world.told(), /nothing is lost|its data are back/);
});

Deno.test("a folder is a part of another only if the node says so", async () => {
  const inner = `${DATA}/db`;
  using plain = await withMounts([DATA, inner]);
  assert.deepEqual(await plain.plan(), [DATA, "shop_db"]);
  const link = { [inner]: { path: "/ssd/db" } };
  using foreign = await withMounts([DATA], [`${inner}:/a`], link);
  assert.deepEqual(await foreign.plan(), [DATA, "shop_db"]);
  using linked = await withMounts([DATA, inner], [], link);
  const all = [DATA, inner, "shop_db"];
  assert.deepEqual(await linked.plan(), all);
  assert.deepEqual(backupCover(linked.store, "shop").parts.map(({ Name }) => Name), all);
  assert.deepEqual(savedTogether(linked.store, DATA, "node1"), [DATA, inner]);
  await linked.ask(`${SHOP}/update/settings`, { Exclude: [inner] });
  assert.deepEqual(await linked.plan(), [DATA, "shop_db"]);
});

Deno.test("a linked folder stays covered after its restore, and while its stack is down", async () => {
  const inner = `${DATA}/db`;
  for (const isDown of [false, true]) {
    using world = await withMounts([DATA, inner], [], { [inner]: { path: "/ssd/db" } });
    if (isDown) {
      world.write((tx) => {
        for (const table of ["task", "service"] as const) {
          for (const { ID } of [...tx.all(table)]) tx.remove(table, ID);
        }
        reportVolumes({ tx, nowMs: tx.nowMs }, world.report);
      });
    } else {
      await world.ask(`${SHOP}/update`);
      assert.equal(await world.ended(), "undone");
    }
    assert.ok(backupCover(world.store, "shop").parts.some(({ Name }) => Name === inner));
  }
});

Deno.test("a schedule and Git skip an update with uncovered data, until that is excluded", async () => {
  using world = await withMounts(["/nas/films"], [], { "/nas/films": { isShared: true } });
  world.push(2);
  await world.ask(`${SHOP}/update/settings`, { Schedule: "* * * * *", MinAgeMs: 0, Always: true });
  await world.pass(130);
  assert.equal(world.runs(), 1);
  const skipped = /skipped.*\(on a network file system\).*--exclude \/nas\/films shop/;
  assert.match(world.told(), skipped);
  await assert.rejects(world.deploy(world.file, { Repo: "apps" }), skipped);
  await world.ask(`${SHOP}/update/settings`, { Exclude: ["/nas/films"] });
  await world.pass(130, () => world.job());
  assert.equal(await world.ended(), "updated");
  assert.deepEqual(world.state()!.Last!.Uncovered, [{ Name: "/nas/films", Reason: "excluded" }]);
});

Deno.test("the problems name all data that a stack's backups lack", async () => {
  const facts = { "/nas/films": { isShared: true } };
  using world = await withMounts(Object.keys(facts), [], facts);
  const Plan = { Schedule: "@daily", Since: new Date().toISOString() };
  world.write((tx) => tx.create("backup", { ID: "*", Plan }));
  assert.match(world.told(), /films \(on a network file system\)/);
  await world.ask(`${SHOP}/plan-backups`, { Exclude: Object.keys(facts) });
  assert.deepEqual(world.problems().map(({ Severity }) => Severity), ["notice"]);
});

Deno.test("a mount that hangs ends an update before the app stops", async () => {
  using world = await withMounts(["/nas/films"], [], { "/nas/films": { isShared: true } });
  world.before = (what) => {
    if (what === "data-mounts") throw new FleetError("invalid", "the mount /nas does not answer");
  };
  await world.ask(`${SHOP}/update`);
  assert.equal(await world.ended(), "unchanged");
  assert.match(world.told(), /h1: the mount \/nas does not answer/);
  assert.ok(!world.seen.includes("shop_app stops"));
});
