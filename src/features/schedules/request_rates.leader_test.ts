import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { RequestRates } from "./request_rates.leader.ts";

async function world() {
  const cluster = new TestCluster();
  for (const node of ["n1", "n2"]) cluster.addNode(node);
  const JoinTokens = { Worker: "", Manager: "" };
  cluster.write((tx) =>
    tx.create("cluster", {
      ID: "c",
      Spec: {},
      RootCA: { CACert: "", JoinTokens },
      Web: { ServiceID: "p" },
    })
  );
  cluster.addService({
    Name: "p",
    Mode: { Global: {} },
    TaskTemplate: { ContainerSpec: { Image: "p" } },
  });
  await cluster.settleWithAgents();
  /** The counters of each node's proxy; undefined if it does not answer. */
  const totals: Record<string, Record<string, number> | undefined> = {
    n1: { web: 50, api: 7 },
    n2: { web: 1_000 },
  };
  const clock = new ManualClock(0);
  const rates = new RequestRates({
    store: cluster.store,
    clock,
    ask: (node, path) => {
      assert.equal(path, "proxy-requests");
      if (!totals[node]) return Promise.reject(new FleetError("timeout", "no answer"));
      const body = (async function* () {
        yield new TextEncoder().encode(JSON.stringify(totals[node]));
      })();
      return Promise.resolve({ status: 200, contentType: "application/json", body });
    },
  });
  const { signal } = new AbortController();
  const look = async () => Object.fromEntries(await rates.look(signal));
  return { cluster, totals, clock, look };
}

Deno.test("rates come from all proxies' counters, which may start again", async () => {
  const { totals, clock, look } = await world();
  assert.deepEqual(await look(), {});
  await clock.advance(10_000);
  // The proxy on n2 was reloaded, so its counter has started again.
  totals["n1"] = { web: 350, api: 7 };
  totals["n2"] = { web: 200 };
  assert.deepEqual(await look(), { web: 50, api: 0 });
});

Deno.test("request rates are unknown while the proxy of a running node gives no counters", async () => {
  const { cluster, totals, clock, look } = await world();
  await look();
  await clock.advance(10_000);
  Object.assign(totals, { n1: { web: 150 }, n2: undefined });
  assert.deepEqual(await look(), {});
  await clock.advance(10_000);
  Object.assign(totals, { n1: { web: 250 }, n2: { web: 1_600 } });
  assert.deepEqual(await look(), { web: 40 }, "each proxy's mean since its last answer");
  // A node that is down gets no requests, so the rates can be computed without a response from its
  // proxy.
  cluster.setNodeState("n2", "down");
  totals["n2"] = undefined;
  await clock.advance(10_000);
  totals["n1"] = { web: 350 };
  assert.deepEqual(await look(), { web: 10 });
});
