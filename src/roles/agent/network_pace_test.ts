/** Counts the programs that the passes start for a task's stop and start. */
import { deepStrictEqual, doesNotMatch, match, strictEqual } from "node:assert/strict";
import { publishing, setUp } from "@/tests/support/network_sync.ts";
import type { Assignment, Assignments, EndpointAssignment } from "../../model/calls/session.ts";

const WEB = publishing({ name: "web", published: 8080, since: "1" });
const ADDRESS = /10\.0\.0\.20/;

/** The plain task of the service, which is on this node and does not serve by default. */
function task(more: Partial<EndpointAssignment> = {}, id = "t0"): Assignment {
  const ports = WEB.update.flatMap((item) => item.kind === "service" ? item.service.ports : []);
  const addresses = [{ networkId: "net", address: id === "t0" ? "10.0.0.20" : "10.0.0.21" }];
  const endpoint = { nodeId: "n1", serviceId: "s0", names: [], addresses, serving: false };
  return { kind: "endpoint", id, endpoint: { ...endpoint, publishing: { ports }, ...more } };
}

const NO_CHANGE: Assignments = { ...WEB, kind: "incremental", update: [] };
const ENDED: Assignments = { ...NO_CHANGE, remove: [{ kind: "endpoint", id: "t0" }] };
const updated = (item: Assignment): Assignments => ({ ...NO_CHANGE, update: [item] });

/** A node that has applied these tasks. `work` counts what it does from then on. */
async function nodeWith(...tasks: Assignment[]) {
  const node = setUp();
  const { sync, clock, host } = node;
  const others = WEB.update.filter(({ kind }) => kind !== "endpoint");
  sync.apply({ ...WEB, update: [...others, ...tasks] });
  await clock.settle();
  const work = { patches: 0, audits: 0 };
  const { observe, patchRuleset } = host;
  host.observe = () => {
    work.audits++;
    return observe();
  };
  host.patchRuleset = (...script) => {
    work.patches++;
    return patchRuleset(...script);
  };
  const rules = (): string => host.nft.listing("ip") + host.nft.listing("bridge");
  return { ...node, work, rules };
}

Deno.test("a task that ends and begins again changes no rule", async () => {
  const { sync, clock, work, end } = await nodeWith(task());
  sync.apply(ENDED);
  await clock.advance(100);
  sync.apply(updated(task()));
  await clock.advance(1_000);
  strictEqual(work.patches, 0);
  await end();
});

Deno.test("the rules of an ended task go soon, and at once for a task that waits", async () => {
  for (const isAwaited of [false, true]) {
    const { sync, clock, rules, end } = await nodeWith(task({ draining: true }));
    let isDone = false;
    sync.apply(ENDED, () => isDone = true);
    await clock.settle();
    match(rules(), ADDRESS);
    if (isAwaited) await sync.applied(new AbortController().signal);
    else await clock.advance(200);
    doesNotMatch(rules(), ADDRESS);
    strictEqual(isDone, true);
    await end();
  }
});

Deno.test("an ended task goes at once if clients can be served, or it is on another node", async () => {
  const cases = [
    [task({ serving: true })],
    [task({ draining: true }), task({ nodeId: "n2", serving: true }, "t1")],
    [task({ draining: true, nodeId: "n2" })],
  ];
  for (const tasks of cases) {
    const { sync, clock, end } = await nodeWith(...tasks);
    let isDone = false;
    sync.apply(ENDED, () => isDone = true);
    await clock.settle();
    strictEqual(isDone, true);
    await end();
  }
});

Deno.test("an audit waits for the end of a command, but not for steady changes", async () => {
  const { sync, clock, work, end } = await nodeWith(task());
  const auditsAfter = async (seconds: number, isBusy: boolean): Promise<number> => {
    for (let second = 0; second < seconds; second++) {
      if (isBusy) sync.apply(updated(task({ serving: second % 2 === 0 })));
      await clock.advance(1_000);
    }
    return work.audits;
  };
  const audits = [
    await auditsAfter(12, true),
    await auditsAfter(2, false),
    await auditsAfter(12, true),
  ];
  deepStrictEqual(audits, [0, 1, 2]);
  await end();
});

Deno.test("a new address before the first assignments starts no pass", async () => {
  const { sync, clock, done, end } = setUp();
  sync.lookAgain();
  await clock.settle();
  deepStrictEqual(done, []);
  await end();
});

Deno.test("a network that cannot be removed is tried again, and makes no pass an audit", async () => {
  const { sync, clock, host, work, end } = await nodeWith(task());
  const [own] = host.state().engineNetworks;
  const names = { engineId: "e-old", id: "old", name: "old", bridge: "fl-9" };
  const leftover = { ...own!, ...names, subnet: "10.9.0.0/24", gateway: "10.9.0.2" };
  host.change({ ...host.state(), engineNetworks: [own!, leftover] });
  let removals = 0;
  host.execute = (operations) => {
    const refused = operations.filter(({ op }) => op === "remove-engine-network");
    removals += refused.length;
    return Promise.resolve(refused.map((operation) => ({ operation, reason: "active endpoints" })));
  };
  await clock.advance(12_000);
  const before = { audits: work.audits, removals };
  sync.apply(updated(task({ serving: true })));
  await clock.settle();
  deepStrictEqual([work.audits, removals], [before.audits, before.removals + 1]);
  await end();
});
