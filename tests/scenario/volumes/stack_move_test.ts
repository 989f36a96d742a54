/** Moves of whole stacks. `tests/lab/volumes` has them on real engines. */
import assert from "node:assert/strict";
import { SHOP, shopFile, stackDataWorld } from "./stack_data_world.ts";
import { moveOf } from "@/src/features/volumes/moves/move_job.model.ts";

const down = () => ({ Status: { State: "down" as const } });

Deno.test("a stack's data switches when all of it is copied, and stays if a part fails", async () => {
  for (const fails of [true, false]) {
    using world = await stackDataWorld();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    world.before.set("h3 data-offer", () => promise);
    assert.equal((await world.ask(`${SHOP}/move`, { Node: "h1" })).Moves.length, 2);
    await world.clock.advance(1_000);
    assert.equal(moveOf(world.store, "shop_files")?.Phase, "copy");
    if (fails) reject(new Error("no"));
    else resolve();
    await world.clock.advance(30_000);
    const nodes = ["shop_db", "shop_files", "shop_media"].map((name) =>
      world.homes(name)[0]!.at(-1)
    );
    assert.deepEqual(nodes, fails ? ["3", "2", "2"] : ["1", "1", "1"]);
    assert([...world.store.all("volume")].every(({ Reserved }) => !Reserved));
  }
});

Deno.test("a stack stays whole if the data of one node fails after the tasks have stopped", async () => {
  for (const call of ["node3 data-sent", "node1 data-replace replace"]) {
    using world = await stackDataWorld();
    let calls = 0;
    // Both sources have the target replace data, and only the second of these calls fails.
    const failingCall = call.includes("replace") ? 2 : 1;
    world.leaderCalls.before = (what) =>
      what === call && ++calls >= failingCall ? Promise.reject(new Error("disk error")) : undefined;
    await world.ask(`${SHOP}/move`, { Node: "h1" });
    await world.clock.advance(60_000);
    for (const [name, node] of [["shop_db", "node3"], ["shop_files", "node2"]] as const) {
      const { Places, Reserved, LastMove } = world.store.get("volume", name)!;
      assert.deepEqual([Places.map(({ NodeID }) => NodeID), Reserved], [[node], undefined], call);
      assert.match(LastMove!.Problem!, /disk error/);
    }
    assert.equal(world.seen.includes("h1 replace"), call.includes("replace"));
  }
});

Deno.test("a move says what stays, and is refused as a whole for any other obstacle", async () => {
  using world = await stackDataWorld();
  const logs = { image: "logs", volumes: ["logs:/logs"], deploy: { replicas: 2 } };
  await world.deploy(shopFile("app:1", { logs }));
  world.place("shop_logs", { "shop_logs.1": "node2", "shop_logs.2": "node3" });
  const { Warnings } = await world.ask(`${SHOP}/move`, { Node: "h1", DryRun: true });
  assert.match(Warnings.join(), /shop_logs stays on h2, because several nodes have their own data/);
  world.change("node3", down);
  await assert.rejects(
    world.ask(`${SHOP}/move`, { Node: "h1" }),
    /shop_db cannot move: node h3 is down/,
  );
  assert([...world.store.all("volume")].every(({ Reserved }) => !Reserved));
});
