/** What a cluster refuses while one of its nodes is older than 0.6.0, and what it still does. */
import assert from "node:assert/strict";
import { levelsUpTo } from "../../support/levels.ts";
import { stackDataWorld } from "../volumes/stack_data_world.ts";

const SHOP = "/fleet/stacks/shop";
/** The stack has data on h3. h1 is the manager. */
const NODES = { node1: "manager h1", node3: "node h3" };
const WORK = [
  [`${SHOP}/restore`, {}],
  [`${SHOP}/move`, { Node: "h2" }],
  ["/fleet/volumes/shop_db/backup", {}],
] as const;

type World = Awaited<ReturnType<typeof stackDataWorld>>;

const install = (world: World, nodeId: string, level: number) =>
  world.change(
    nodeId,
    ({ Description }) => ({ Description: { ...Description, Levels: levelsUpTo(level) } }),
  );

for (const [nodeId, name] of Object.entries(NODES)) {
  for (const [path, body] of WORK) {
    Deno.test(`${path} is refused while ${name} is below the floor, and works with 0.6.0`, async () => {
      using world = await stackDataWorld();
      await world.ask(`${SHOP}/backup`, {});
      const before = [...world.store.all("volume"), ...world.store.all("service")];
      for (const level of [2, 3, 4, 5]) {
        install(world, nodeId, level);
        await assert.rejects(
          world.ask(path, body),
          new RegExp(`${name} has a version of fleet that is too old for .*fleet upgrade --all`),
        );
      }
      assert.deepEqual([...world.store.all("volume"), ...world.store.all("service")], before);
      install(world, nodeId, 6);
      await world.ask(path, body);
    });
  }

  Deno.test(`a scheduled backup fails with the refusal while ${name} is below the floor`, async () => {
    using world = await stackDataWorld();
    await world.ask(`${SHOP}/plan-backups`, { Schedule: "@every 1h" });
    install(world, nodeId, 5);
    await world.clock.advance(3_610_000);
    assert.match(JSON.stringify(world.state().LastBackup), new RegExp(`${name} has a version`));
    install(world, nodeId, 6);
    await world.clock.advance(3_610_000);
    assert.equal(world.state().LastBackup!.Problem, undefined);
    assert.equal(world.state().LastBackup!.Missing, undefined);
  });
}

Deno.test("a stack's backup is refused while a manager is below the floor", async () => {
  using world = await stackDataWorld();
  install(world, "node1", 5);
  await assert.rejects(world.ask(`${SHOP}/backup`, {}), /manager h1 has a version .*upgrade --all/);
});

Deno.test("a stack's backup saves the parts on other nodes, and names the node below the floor", async () => {
  using world = await stackDataWorld();
  install(world, "node3", 5);
  await world.ask(`${SHOP}/backup`, {});
  const { Names = [], Missing = [] } = world.state().LastBackup!;
  assert.notEqual(Names.length, 0);
  assert.match(Missing[0]!.Problem, /node h3 has a version .*upgrade --all/);
  assert.deepEqual(world.seen.filter((call) => call.startsWith("h3 backup")), []);
});
