import assert from "node:assert/strict";
import { ASSIGNED, setUp } from "@/tests/support/network_sync.ts";
import type { OwnRoutes } from "../../model/networks/hidden_routes.ts";

const { signal } = new AbortController();

function withRoutes(routes: OwnRoutes) {
  const world = setUp();
  const host = Object.assign(world.host, { routes, ownRoutes: () => Promise.resolve(host.routes) });
  world.sync.apply(ASSIGNED);
  return { ...world, host };
}

Deno.test("a node creates no network that hides its LAN or a route, until that is gone", async () => {
  for (const routes of [{ Subnets: ["10.0.0.0/24"] }, { Routes: ["10.0.0.0/16"] }]) {
    const { sync, host, clock, done, end } = withRoutes(routes);
    await assert.rejects(sync.ready("net", "back", signal), {
      message: /back \(10.0.0.0\/24\) stays off this node.*fleet network renumber back$/,
      fault: { NodeOnly: true },
    });
    assert.deepEqual(done, []);
    assert.doesNotMatch(host.nft.listing("ip"), /10\.0\.0\./);
    assert.deepEqual(sync.state().subnets, {});
    host.routes = {};
    await clock.advance(10_000);
    assert.equal(await sync.ready("net", "back", signal), "10.0.0.2");
    await end();
  }
});

Deno.test("a route to a whole private range refuses no network, and a later route removes none", async () => {
  const { sync, host, clock, end } = withRoutes({ Routes: ["10.0.0.0/8", "0.0.0.0/1"] });
  assert.equal(await sync.ready("net", "back", signal), "10.0.0.2");
  host.routes = { Subnets: ["10.0.0.0/24"] };
  await clock.advance(20_000);
  assert.deepEqual(sync.state().problems, {});
  await end();
});
