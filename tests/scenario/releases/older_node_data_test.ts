/** Jobs on the data of an older node are refused before they begin. `gate_test.ts` has the rest. */
import assert from "node:assert/strict";
import { stackDataWorld } from "../volumes/stack_data_world.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";

const SHOP = "/fleet/stacks/shop";
/** The stack has data on h3. */
const WORK = [
  [`${SHOP}/restore`, {}],
  [`${SHOP}/move`, { Node: "h2" }],
  ["/fleet/volumes/shop_db/backup", {}],
] as const;

type World = Awaited<ReturnType<typeof stackDataWorld>>;

const install = (world: World, nodeId: string, level: number) =>
  world.change(
    nodeId,
    ({ Description }) => ({ Description: { ...Description, Levels: levelsFor(level) } }),
  );

for (const [path, body] of WORK) {
  Deno.test(`${path} is refused while h3 is older, and works after its upgrade`, async () => {
    using world = await stackDataWorld();
    await world.ask(`${SHOP}/backup`, {});
    const before = [...world.store.all("volume"), ...world.store.all("service")];
    for (const level of [2, FORMAT - 1]) {
      install(world, "node3", level);
      await assert.rejects(
        world.ask(path, body),
        new RegExp(`node h3 has a version of fleet that is too old for .*fleet upgrade --all`),
      );
    }
    assert.deepEqual([...world.store.all("volume"), ...world.store.all("service")], before);
    install(world, "node3", FORMAT);
    await world.ask(path, body);
  });
}

Deno.test(`a scheduled backup fails with the refusal while h3 is older`, async () => {
  using world = await stackDataWorld();
  await world.ask(`${SHOP}/plan-backups`, { Schedule: "@every 1h" });
  install(world, "node3", FORMAT - 1);
  await world.clock.advance(3_610_000);
  assert.match(JSON.stringify(world.state().LastBackup), new RegExp(`node h3 has a version`));
  install(world, "node3", FORMAT);
  await world.clock.advance(3_610_000);
  assert.equal(world.state().LastBackup!.Problem, undefined);
  assert.equal(world.state().LastBackup!.Missing, undefined);
});

Deno.test("a stack's backup saves the parts on other nodes, and names the older node", async () => {
  using world = await stackDataWorld();
  install(world, "node3", FORMAT - 1);
  await world.ask(`${SHOP}/backup`, {});
  const { Names = [], Missing = [] } = world.state().LastBackup!;
  assert.notEqual(Names.length, 0);
  assert.match(Missing[0]!.Problem, /node h3 has a version .*upgrade --all/);
  assert.deepEqual(world.seen.filter((call) => call.startsWith("h3 backup")), []);
});
