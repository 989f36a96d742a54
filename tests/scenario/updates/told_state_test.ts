/** What a person is told about an app during a safe update, and after one that has failed. */
import assert from "node:assert/strict";
import { listProblems } from "@/src/core/problems/list.ts";
import { shopFile, withShop } from "./update_world.ts";

const SHOP = "/fleet/stacks/shop";

type World = Awaited<ReturnType<typeof withShop>>;

const verdictOf = ({ store, clock }: World) =>
  listProblems(store, clock.now(), { managers: [] } as never).Apps![0]!;

async function onTrial(): Promise<World> {
  const world = await withShop();
  world.push(2);
  await world.ask(`${SHOP}/update`);
  await world.pass(60, () => world.job()?.Step === "judge");
  await world.pass(10);
  assert.equal(world.job()?.Step, "judge");
  return world;
}

Deno.test("an app that is closed for its trial is not called running", async () => {
  using world = await onTrial();
  const { State, Trouble } = verdictOf(world);
  assert.equal(State, "starting");
  assert.deepEqual(Trouble, {
    Service: "shop_app",
    Reason: "it is closed to visitors until the safe update ends",
  });
  assert.equal(await world.ended(), "updated");
  assert.equal(verdictOf(world).State, "running");
  assert.equal(verdictOf(world).Trouble, undefined);
});

Deno.test("a move during an update is refused with one reason", async () => {
  using world = await onTrial();
  world.write((tx) => tx.create("node", { ...tx.get("node", "node1")!, ID: "node2" }));
  await assert.rejects(world.ask(`${SHOP}/move`, { Node: "node2" }), {
    message: /= the stack shop is being updated: wait for that, or run fleet stack cancel shop$/,
  });
});

Deno.test("after a failed file, nobody is sent to the command for newer images", async () => {
  using world = await withShop();
  world.push(9);
  await world.deploy(shopFile("app:9"), { Safe: true });
  assert.equal(await world.ended(), "undone");
  const [problem] = world.problems();
  assert.equal(problem!.WayOut, "to try again, deploy a mended file");
  assert.equal(problem!.Next!.Command, "fleet stack update --status shop");
});
