/** A command that waits for a container says what holds it back, and starts it once. */
import assert from "node:assert/strict";
import { HeldError } from "@/src/core/task/controller.ts";
import { LiveWorld } from "./live_world.ts";

const REASON = "waits, because container other writes to /srv/db";

for (const verb of ["start", "restart"]) {
  Deno.test(`compose ${verb} says why a container does not start yet`, async () => {
    await using world = await LiveWorld.start({ db: { image: "app:1" } });
    await world.fleet("compose -p shop stop");
    let refusals = 5;
    world.sim.nodes[0]!.executor.beforeStart = () => {
      if (refusals-- > 0) throw new HeldError({ Kind: "data-writer", Problem: REASON });
    };
    const { code, text } = await world.fleet(`compose -p shop ${verb}`);
    assert.equal(code, 0, text);
    assert.match(text, new RegExp(`shop_db: ${REASON}\n.*db-1 Started`));
  });
}

Deno.test("compose restart starts a service in the network of another only once", async () => {
  await using world = await LiveWorld.start({
    vpn: { image: "app:1" },
    client: { image: "app:1", network_mode: "service:vpn" },
  });
  const runs = () => world.events.splice(0).filter((event) => event.startsWith("run"));
  const { text } = await world.fleet("compose -p shop restart");
  assert.match(text, /client-1 Started/);
  assert.deepEqual(runs(), ["run vpn", "run client"]);
  await world.fleet("compose -p shop restart client");
  assert.deepEqual(runs(), ["run client"]);
});
