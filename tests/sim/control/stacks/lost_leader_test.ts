import assert from "node:assert/strict";
import { kindOf } from "@/src/base/errors.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { StackChecker } from "./checker.ts";
import { requestFor } from "./workload.ts";
import { StackWorld } from "./world.ts";

/**
 * Deploys a stack twice, takes it down and rolls it back. The leader is lost while it proposes the
 * entry number `lostAt`, which the next leader has only with `survives`.
 * @returns the number of entries that were proposed
 */
async function play(lostAt: number, survives: boolean): Promise<number> {
  await using world = await StackWorld.start();
  const { managers, client, store } = world;
  const checker = new StackChecker(store);
  const where = `leader lost at entry ${lostAt}, which ${survives ? "survives" : "is lost too"}`;
  let proposed = 0;
  managers.onPropose = () => {
    if (++proposed === lostAt) world.time.after(0, () => managers.elect(true, survives));
  };
  /** A person repeats a command that has lost its leader. */
  const command = async (send: () => Promise<Deployment | undefined>) => {
    const first = await send().catch(async (error) => {
      if (kindOf(error) !== "unavailable") throw error;
      await world.pass(0.1);
      return await send();
    });
    if (first) assert.ok((await world.follow(first)).ok, `${first.ID} fails: ${where}`);
    assert.equal(checker.failure, undefined, `${checker.failure}: ${where}`);
  };
  const deploy = (image: string, others: Record<string, object>) =>
    command(async () =>
      (await client.deploy("shop", requestFor(store, "shop", image, others))).Deployment
    );
  await deploy("db:1", { web: { image: "web:1" } });
  await deploy("db:2", {});
  assert.deepEqual([world.running("shop_db"), world.running("shop_web")], [["db:2"], []], where);
  await command(() => client.down("shop"));
  assert.deepEqual(world.nodes[0]!.executor.running(), [], where);
  assert.equal(store.byName("network", "shop_default"), undefined, where);
  await command(async () => (await client.rollBack("shop", 1)).Deployment);
  assert.deepEqual([...world.running("shop_db"), ...world.running("shop_web")], ["db:1", "web:1"]);
  assert.deepEqual(
    [...store.all("deployment")].map(({ ID, Result }) => `${ID} ${Result}`).sort(),
    ["1", "2", "3", "down"].map((id) => `shop.${id} converged`),
    where,
  );
  assert.equal(managers.elections, Number(lostAt > 0), where);
  return proposed;
}

Deno.test("stacks: deployments, down and a rollback outlast a lost leader at every step", async () => {
  const steps = await play(0, false);
  assert.ok(steps > 15, `only ${steps} steps`);
  for (let step = 1; step <= steps; step++) {
    for (const survives of [false, true]) await play(step, survives);
  }
});
