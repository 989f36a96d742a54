/** Counts the programs that a node runs for its networks while a day's commands pass. */
import assert from "node:assert/strict";
import type { Flow } from "@/src/core/network/balancing/stale_flows.ts";
import type { Assignment, Assignments } from "@/src/model/calls/session.ts";
import { publishing, setUp } from "../../support/network_sync.ts";

const WEB = { name: "web", published: 8080, since: "1" };
const NO_RULES = { four: [], six: [], tables: [] };

/** A plain task on this node, whose port the engine publishes. */
const plainTask = (serving: boolean): Assignment => ({
  kind: "endpoint",
  id: "t0",
  endpoint: {
    nodeId: "n1",
    serviceId: "s0",
    names: [],
    addresses: [{ networkId: "net", address: "10.0.0.20" }],
    publishing: { ports: [{ protocol: "tcp", published: 8080, target: 80 }] },
    serving,
  },
});

const change = (parts: Partial<Assignments>): Assignments => (
  { kind: "incremental", appliesTo: 0, resultsIn: 0, update: [], remove: [], ...parts }
);

async function countedNode() {
  const node = setUp();
  let listings = 0;
  node.host.guardPorts = (_ports, _signal, recent) => {
    if (!recent) listings++;
    return Promise.resolve({ listing: NO_RULES, forwarded: [], blocked: [] });
  };
  const workOf = async (act: () => unknown) => {
    listings = 0;
    node.host.nft.scripts.length = 0;
    await act();
    await node.clock.settle();
    return { listings, patches: node.host.nft.scripts.length };
  };
  const workFor = (assignments: Assignments) => workOf(() => node.sync.apply(assignments));
  await workFor(publishing(WEB));
  await workFor(change({ update: [plainTask(true)] }));
  return { ...node, workOf, workFor };
}

Deno.test("the stop and the start of a task take one call of nft each, and read no firewall", async () => {
  const { workFor, end } = await countedNode();
  const stop = change({ remove: [{ kind: "endpoint", id: "t0" }] });
  assert.deepEqual(await workFor(stop), { listings: 0, patches: 1 });
  const start = change({ update: [plainTask(true)] });
  assert.deepEqual(await workFor(start), { listings: 0, patches: 1 });
  assert.deepEqual(await workFor(start), { listings: 0, patches: 0 });
  await end();
});

Deno.test("an audit reads the firewall, and so does a port that is new or has returned", async () => {
  const { workFor, workOf, clock, end } = await countedNode();
  assert.equal((await workOf(() => clock.advance(10_000))).listings, 1);
  const both = publishing(WEB, { name: "api", published: 9090, since: "2" });
  assert.equal((await workFor(both)).listings, 1);
  assert.equal((await workFor(publishing(WEB))).listings, 0);
  assert.equal((await workFor(both)).listings, 1);
  await end();
});

Deno.test("no start waits for conntrack, and the changes during one listing share the next", async () => {
  const { sync, host, workFor, clock, end } = await countedNode();
  const listings: PromiseWithResolvers<Flow[]>[] = [];
  host.flows = () => {
    listings.push(Promise.withResolvers());
    return listings.at(-1)!.promise;
  };
  for (let restarts = 0; restarts < 3; restarts++) {
    await workFor(change({ remove: [{ kind: "endpoint", id: "t0" }] }));
    assert.equal((await workFor(change({ update: [plainTask(true)] }))).patches, 1);
    await sync.applied(new AbortController().signal);
  }
  for (const listing of listings) {
    listing.resolve([]);
    await clock.settle();
  }
  assert.equal(listings.length, 2);
  await end();
});
