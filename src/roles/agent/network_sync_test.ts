import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { sleep } from "../../base/clock.ts";
import { MissingProgram } from "../../base/installed.ts";
import { assume } from "../../core/network/operations.ts";
import { desiredState } from "../../core/network/desired.ts";
import { applyToPicture, EMPTY_PICTURE } from "../../core/network/picture.ts";
import type { Assignments } from "../../model/calls/session.ts";
import { AUDITS_AFTER_WORK } from "./audit_need.ts";
import { NOTHING_OBSERVED } from "@/tests/support/observed_state.ts";
import { ASSIGNED, FACTS, publishing, setUp } from "@/tests/support/network_sync.ts";

Deno.test("network sync: a removed name disappears at once, even while the engine or the kernel is busy", async () => {
  const { sync, clock, host, names, end } = setUp();
  const address = { networkId: "net", address: "10.0.0.9" };
  const endpoint = { nodeId: "n2", service: "web", names: ["web.1"], serving: true };
  sync.apply({
    ...ASSIGNED,
    update: [...ASSIGNED.update, {
      kind: "endpoint",
      id: "t1",
      endpoint: { ...endpoint, addresses: [address] },
    }],
  });
  await clock.settle();
  const told = () => names().networks.flatMap(({ endpoints }) => endpoints.map((e) => e.owner));
  deepStrictEqual(told(), ["t1"]);
  const { promise: busy, resolve: go } = Promise.withResolvers<void>();
  const observe = host.observe;
  host.observe = () => busy.then(observe);
  await clock.advance(10_000);
  sync.apply({
    kind: "incremental",
    appliesTo: 1,
    resultsIn: 2,
    update: [],
    remove: [{ kind: "endpoint", id: "t1" }],
  });
  deepStrictEqual(told(), []);
  go();
  await end();
});

Deno.test("network sync: nothing changes before the managers' first message; then missing parts are created once", async () => {
  const { sync, clock, done, end } = setUp();
  await clock.advance(60_000);
  deepStrictEqual(done, []);
  sync.apply(ASSIGNED);
  await clock.settle();
  strictEqual(await sync.ready("net", "back", new AbortController().signal), "10.0.0.2");
  await clock.advance(60_000);
  strictEqual(done.length, 1);
  strictEqual(sync.state().drift, 0);
  await end();
});

Deno.test("network sync: a task waits for a temporary problem, and fails at once for a lasting one", async () => {
  const passing = setUp({ failures: 2 });
  passing.sync.apply(ASSIGNED);
  await passing.clock.settle();
  const waiting = passing.sync.ready("net", "back", new AbortController().signal);
  await passing.clock.advance(5_000);
  strictEqual(await waiting, "10.0.0.2");
  await passing.end();

  const lasting = setUp({ foreign: true });
  lasting.sync.apply(ASSIGNED);
  await lasting.clock.settle();
  await rejects(
    lasting.sync.ready("net", "back", new AbortController().signal),
    /the engine has a local network of that name/,
  );
  await lasting.end();
});

Deno.test("network sync: many networks become ready one after the other, and none times out", async () => {
  const { sync, clock, host, end } = setUp();
  const [item] = ASSIGNED.update;
  if (item?.kind !== "network") throw new Error("the assignment is a network");
  const assigned: Assignments = {
    ...ASSIGNED,
    update: Array.from({ length: 100 }, (_, i) => ({
      ...item,
      id: `net${i}`,
      network: {
        ...item.network,
        name: `back${i}`,
        vni: 4096 + i,
        subnet: `10.0.${i}.0/24`,
        gateway: `10.0.${i}.2`,
      },
    })),
  };
  const desired = desiredState(applyToPicture(EMPTY_PICTURE, assigned), FACTS);
  const made = new Set<string>();
  host.execute = async (operations) => {
    for (const operation of operations) {
      if (operation.op !== "create-engine-network") continue;
      await sleep(clock, 1_000);
      made.add(operation.network);
      const networks = desired.networks.filter(({ id }) => made.has(id));
      host.change(assume({ ...desired, networks }, host.state()));
    }
    return [];
  };
  sync.apply(assigned);
  const ready: string[] = [];
  const failed: string[] = [];
  for (const { id } of assigned.update) {
    sync.ready(id, id, new AbortController().signal)
      .then(() => ready.push(id), () => failed.push(id));
  }
  await clock.advance(10_000);
  strictEqual(ready.length > 0 && ready.length < 20, true, `${ready.length} after 10 s`);
  await clock.advance(100_000);
  deepStrictEqual([ready.length, failed], [100, []]);
  await end();
});

Deno.test("network sync: a task never gets the old gateway after the node's address has changed", async () => {
  const { sync, clock, end } = setUp();
  sync.apply(ASSIGNED);
  await clock.settle();
  const [item] = ASSIGNED.update;
  if (item?.kind !== "network") throw new Error("the assignment is a network");
  const network = { ...item.network, gateway: "10.0.0.5" };
  sync.apply({ ...ASSIGNED, kind: "incremental", update: [{ ...item, network }] });
  const waiting = sync.ready("net", "back", new AbortController().signal);
  await clock.settle();
  strictEqual(await waiting, "10.0.0.5");
  await end();
});

Deno.test("network sync: a network that is being removed is not ready, even if it returns with the same address", async () => {
  const { sync, clock, host, end } = setUp();
  sync.apply(ASSIGNED);
  await clock.settle();
  const { promise: going, resolve: go } = Promise.withResolvers<void>();
  const execute = host.execute;
  host.execute = (operations) => going.then(() => execute(operations));
  const remove = [{ kind: "network", id: "net" }] as const;
  sync.apply({ kind: "incremental", appliesTo: 1, resultsIn: 2, update: [], remove });
  await clock.settle();
  sync.apply({ ...ASSIGNED, kind: "incremental", appliesTo: 2, resultsIn: 3 });
  let isReady = false;
  const waiting = sync.ready("net", "back", new AbortController().signal)
    .then(() => isReady = true);
  await clock.settle();
  strictEqual(isReady, false);
  go();
  await clock.settle();
  await waiting;
  await end();
});

Deno.test("network sync: retries of a lasting failure become less frequent", async () => {
  const { sync, clock, done, end } = setUp({ failures: 1_000 });
  sync.apply(ASSIGNED);
  await clock.advance(60_000);
  // The pauses between attempts are 1, 2, 4 and 8 s, and then 10 s, the time between audits.
  strictEqual(done.length <= 10, true, `${done.length} attempts in a minute`);
  await end();
});

const MANY_CALLS = 100;

/** `count` networks with the ids `<name>0`, `<name>1` and so on. */
function several(name: string, count: number, vni = 4096): Assignments {
  const [item] = ASSIGNED.update;
  if (item?.kind !== "network") throw new Error("the assignment is a network");
  return {
    ...ASSIGNED,
    update: Array.from({ length: count }, (_, i) => ({
      ...item,
      id: `${name}${i}`,
      network: {
        ...item.network,
        name: `${name}${i}`,
        vni: vni + i,
        subnet: `10.0.${i}.0/24`,
        gateway: `10.0.${i}.2`,
      },
    })),
  };
}

const stateOf = (assigned: Assignments) =>
  desiredState(applyToPicture(EMPTY_PICTURE, assigned), FACTS);

Deno.test("network sync: while containers of many removed networks still stop, the engine is asked seldom, and new networks are created", async () => {
  const { sync, clock, host, end } = setUp();
  const old = assume(stateOf(several("old", 6)), host.state());
  host.change(old);
  const wanted = several("new", 6, 5000);
  const made = new Set<string>();
  let calls = 0;
  host.execute = async (operations) => {
    // If a bug made the sync retry without a delay, `clock.advance` would never return. Block after
    // too many calls, so that the test fails instead of hanging.
    if (++calls > MANY_CALLS) await sleep(clock, 3_600_000);
    for (const operation of operations) {
      if (operation.op === "create-engine-network") made.add(operation.network);
    }
    const networks = stateOf(wanted).networks.filter(({ id }) => made.has(id));
    const state = assume({ ...stateOf(wanted), networks }, old);
    host.change({ ...state, engineNetworks: [...old.engineNetworks, ...state.engineNetworks] });
    return operations.filter(({ op }) => op === "remove-engine-network")
      .map((operation) => ({ operation, reason: "network old has active endpoints" }));
  };
  sync.apply({ ...ASSIGNED, update: [] });
  await clock.advance(20_000);
  strictEqual(calls <= 8, true, `${calls} calls while nothing is wanted`);
  // The new networks reuse the subnets of the old networks, so each sync pass first tries to remove
  // the old networks.
  sync.apply(wanted);
  await clock.advance(20_000);
  strictEqual(calls <= 20, true, `${calls} calls with new networks`);
  deepStrictEqual([...made].sort(), ["new0", "new1", "new2", "new3", "new4", "new5"]);
  await end();
});

Deno.test("network sync: of many networks that the engine refuses, each is tried again and reported", async () => {
  const { sync, clock, host, end } = setUp();
  const tries = new Map<string, number>();
  let calls = 0;
  host.execute = async (operations) => {
    // If a bug made the sync retry without a delay, `clock.advance` would never return. Block after
    // too many calls, so that the test fails instead of hanging.
    if (++calls > MANY_CALLS) await sleep(clock, 3_600_000);
    const refused = operations.filter((operation) => operation.op === "create-engine-network");
    for (const { network } of refused) tries.set(network, (tries.get(network) ?? 0) + 1);
    return refused.map((operation) => ({ operation, reason: "no iptables" }));
  };
  sync.apply(several("net", 10));
  await clock.advance(60_000);
  strictEqual(calls <= 14, true, `${calls} calls in a minute`);
  strictEqual(tries.size, 10);
  strictEqual(Math.min(...tries.values()) >= 2, true, JSON.stringify([...tries]));
  strictEqual(Object.keys(sync.state().problems).length, 10);
  await end();
});

Deno.test("network sync: a deleted device is restored and counted as drift", async () => {
  const { sync, clock, host, warnings, end } = setUp();
  sync.apply(ASSIGNED);
  await clock.advance(1_000);
  host.change({ ...host.state(), links: new Map() });
  await clock.advance(15_000);
  strictEqual(host.state().links.has("flx-4096"), true);
  strictEqual(sync.state().drift > 0, true);
  match(warnings.join(), /had been changed; repaired/);
  await end();
});

Deno.test("network sync: a network that is removed while an audit is due does not count as drift", async () => {
  const { sync, clock, host, done, end } = setUp();
  const { promise: made, resolve: go } = Promise.withResolvers<void>();
  const execute = host.execute;
  host.execute = async (operations) => {
    await made;
    const failures = await execute(operations);
    // The engine assigns its own id.
    const engineNetworks = host.state().engineNetworks.map((one) => ({ ...one, engineId: "e1" }));
    host.change({ ...host.state(), engineNetworks });
    return failures;
  };
  sync.apply(ASSIGNED);
  await clock.advance(16_000);
  const remove = [{ kind: "network", id: "net" }] as const;
  sync.apply({ kind: "incremental", appliesTo: 1, resultsIn: 2, update: [], remove });
  go();
  await clock.settle();
  strictEqual(done.at(-1)?.some(({ op }) => op === "remove-engine-network"), true);
  strictEqual(sync.state().drift, 0);
  await end();
});

Deno.test("network sync: a node that leaves the cluster removes everything", async () => {
  const { sync, host, done, clock, end } = setUp();
  sync.apply(ASSIGNED);
  await clock.settle();
  await end();
  strictEqual(host.state().engineNetworks.length, 1);
  await sync.removeAll(new AbortController().signal);
  deepStrictEqual(done.at(-1)?.map(({ op }) => op).sort(), [
    "remove-engine-network",
    "remove-link",
  ]);
});

Deno.test("network sync: a problem with all networks is reported to users and tasks", async () => {
  const { sync, clock, host, warnings, end } = setUp();
  host.observe = () => Promise.reject(new Error("the kernel has no IPVS"));
  sync.apply(ASSIGNED);
  await clock.advance(1_000);
  deepStrictEqual(sync.state().problems, { "this node": "the kernel has no IPVS" });
  const waiting = sync.ready("net", "back", new AbortController().signal);
  const refused = rejects(waiting, /network back: the kernel has no IPVS/);
  await clock.advance(60_000);
  await refused;
  strictEqual(warnings.length, 1, "however often it is tried");
  await end();
});

Deno.test("network sync: clients of tasks that were removed while no agent ran are released, repeatedly for two minutes", async () => {
  const { sync, clock, forgotten, end } = setUp();
  sync.apply(ASSIGNED);
  await clock.settle();
  // The fake host reports unanswered connections to 10.0.0.7 and 172.17.0.2. The second address is
  // not on a fleet network, so its conntrack entries are kept.
  deepStrictEqual(forgotten, ["10.0.0.7"]);
  await clock.advance(60_000);
  deepStrictEqual(forgotten, Array(7).fill("10.0.0.7"));
  await clock.advance(600_000);
  deepStrictEqual(forgotten.length, 13);
  await end();
});

Deno.test("network sync: the name server keeps the port of its sockets, and the part that is not served is reported", async () => {
  const { sync, clock, relayed, end } = setUp();
  sync.apply(publishing({ name: "odd", published: 253, since: "1" }, {
    name: "pihole",
    published: 53,
    since: "2",
  }));
  await clock.settle();
  deepStrictEqual([...relayed], [
    ["tcp", ["tcp/53"]],
    // Over IPv6, no other program listens on the UDP port, so the relay serves it.
    ["udp", ["udp/53", "udp/253"]],
    ["sctp", []],
  ]);
  match(
    sync.state().problems["tcp/253"]!,
    /^port 253\/tcp of service odd is not answered over IPv6 on this node: the name server/,
  );
  deepStrictEqual(sync.described().Scopes, [{ Kind: "ipv6", Port: "253/tcp", Service: "odd" }]);
  await end();
});

Deno.test("network sync: a port that is taken or free again is announced at once", async () => {
  const { sync, clock, host, end } = setUp();
  const told: unknown[] = [];
  sync.onPortNews(() => told.push(sync.described().Scopes?.[0]?.Port));
  host.portUsers = () => Promise.resolve(new Map([["tcp/8080", "nginx"]]));
  sync.apply(publishing({ name: "web", published: 8080, since: "1" }));
  await clock.settle();
  deepStrictEqual(told, ["8080/tcp"]);
  await clock.advance(30_000);
  host.portUsers = () => Promise.resolve(new Map());
  await clock.advance(30_000);
  deepStrictEqual(told, ["8080/tcp", undefined]);
  await end();
});

Deno.test("network sync: if two services publish the same port, the newer one is reported", async () => {
  const { sync, clock, end } = setUp();
  sync.apply(publishing({ name: "young", published: 8080, since: "2" }, {
    name: "old",
    published: 8080,
    since: "1",
  }));
  await clock.settle();
  deepStrictEqual(Object.keys(sync.state().problems), ["tcp/8080 of young", "udp/8080 of young"]);
  deepStrictEqual(sync.described().Scopes?.[0], {
    Kind: "port",
    Port: "8080/tcp",
    Service: "young",
  });
  // One service's port conflict does not prevent another service's tasks from running on this node.
  strictEqual(await sync.ready("net", "back", new AbortController().signal, "s1"), "10.0.0.2");
  await end();
});

Deno.test("network sync: a missing program is named, and is one problem however much it breaks", async () => {
  const { sync, clock, host, end } = setUp();
  const error = new MissingProgram("iptables");
  host.openMesh = () => Promise.reject(error);
  sync.apply(publishing());
  await clock.settle();
  deepStrictEqual(sync.described(), { Problems: [error.message], Scopes: [{ Kind: "mesh" }] });
  host.observe = () => Promise.reject(error);
  await clock.advance(10_000);
  deepStrictEqual(sync.state().missing, { back: "iptables", "this node": "iptables" });
  deepStrictEqual(sync.described(), { Problems: [error.message], Scopes: [{ Kind: "node" }] });
  deepStrictEqual(sync.described(error.message), {});
  await end();
});

Deno.test("network sync: a stop during a pass ends the loop without waiting for the next audit", async () => {
  const { sync, clock, host, end } = setUp();
  const { promise: busy, resolve: go } = Promise.withResolvers<void>();
  host.openMesh = () => busy;
  sync.apply(ASSIGNED);
  await clock.settle();
  let hasEnded = false;
  const ending = end().then(() => hasEnded = true);
  go();
  await clock.settle();
  strictEqual(hasEnded, true);
  await ending;
});

Deno.test("network sync: the problem of the last network ends with it, also if nothing is left to remove", async () => {
  const { sync, clock, host, end } = setUp({ foreign: true });
  sync.apply(ASSIGNED);
  await clock.settle();
  deepStrictEqual(Object.keys(sync.state().problems), ["back"]);
  deepStrictEqual(sync.described().Scopes, [{ Kind: "none" }]);
  // A reload of the firewall deletes the rules.
  host.nft.tables.clear();
  sync.apply({ ...ASSIGNED, update: [] });
  await clock.advance(60_000);
  deepStrictEqual(sync.state().problems, {});
  await end();
});

/** A node with one network and a kernel that reports changes. `reads` counts the real audits. */
async function watchedNode(options: { foreign?: boolean } = {}) {
  const kernel = { changed: false, closed: 0, reads: 0 };
  const watch = {
    hasChanged: () => [kernel.changed, kernel.changed = false][0]!,
    close: () => void kernel.closed++,
  };
  const node = setUp({ ...options, watch });
  const { observe } = node.host;
  node.host.observe = () => (kernel.reads++, observe());
  node.sync.apply(ASSIGNED);
  await node.clock.advance((AUDITS_AFTER_WORK + 1) * 10_000);
  const readsIn = async (ms: number) => {
    const before = kernel.reads;
    await node.clock.advance(ms);
    return kernel.reads - before;
  };
  return { ...node, kernel, readsIn };
}

Deno.test("network sync: an idle node reads its state once a minute, and within 10 s of a change", async () => {
  const { sync, host, kernel, readsIn, end } = await watchedNode();
  const { audits } = sync.state();
  strictEqual(await readsIn(600_000), 10);
  strictEqual(sync.state().audits, audits + 60);
  const whole = host.state();
  host.change({ ...whole, links: new Map() });
  kernel.changed = true;
  strictEqual(await readsIn(10_000), 1);
  deepStrictEqual(host.state().links, whole.links);
  await end();
  strictEqual(kernel.closed, 1);
});

Deno.test("network sync: no audit is skipped after new assignments, or while there is a problem", async () => {
  const changed = await watchedNode();
  changed.sync.apply(ASSIGNED);
  strictEqual(await changed.readsIn(120_000), 12);
  strictEqual(changed.kernel.closed, 1);
  await changed.end();
  const troubled = await watchedNode({ foreign: true });
  strictEqual(await troubled.readsIn(60_000) >= 6, true);
  await troubled.end();
});

/** A service with a virtual address, a task on this node and a task on the node at 10.0.0.3. */
const ON_TWO_NODES: Assignments = {
  ...ASSIGNED,
  update: [
    ...ASSIGNED.update.filter((item) => item.kind === "network").map((item) => ({
      ...item,
      network: {
        ...item.network,
        peers: [{ nodeId: "n2", addr: "192.168.1.2", gateway: "10.0.0.3" }],
      },
    })),
    {
      kind: "service",
      id: "web",
      service: { name: "web", networks: [{ networkId: "net", vip: "10.0.0.5", aliases: [] }] },
    },
    ...[1, 2].map((i) => ({
      kind: "endpoint" as const,
      id: `t${i}`,
      endpoint: {
        ...{ nodeId: `n${i}`, service: "web", serviceId: "web", names: [], serving: true },
        addresses: [{ networkId: "net", address: `10.0.0.1${i}` }],
      },
    })),
  ],
};

Deno.test("network sync: an ended task leaves IPVS at once, without an audit", async () => {
  const { sync, clock, host, end } = setUp();
  const desired = desiredState(applyToPicture(EMPTY_PICTURE, ON_TWO_NODES), FACTS);
  host.change({ ...assume(desired, NOTHING_OBSERVED), ipvs: [] });
  const balanced = () => host.state().ipvs?.[0]?.reals.map(({ address }) => address);
  sync.apply(ON_TWO_NODES);
  await clock.settle();
  deepStrictEqual(balanced(), ["10.0.0.11", "10.0.0.12"]);
  const { audits } = sync.state();
  const remove = [{ kind: "endpoint", id: "t2" }] as const;
  sync.apply({ kind: "incremental", appliesTo: 1, resultsIn: 2, update: [], remove });
  await clock.settle();
  deepStrictEqual([balanced(), sync.state().audits], [["10.0.0.11"], audits]);
  await end();
});

for (const engine of ["hangs", "is down"]) {
  Deno.test(`network sync: a silent peer is avoided and used again while the engine ${engine}`, async () => {
    const { sync, clock, host, dead, end } = setUp();
    const desired = desiredState(applyToPicture(EMPTY_PICTURE, ON_TWO_NODES), FACTS);
    host.change({ ...assume(desired, NOTHING_OBSERVED), ipvs: [] });
    const weights: string[] = [];
    const { observe, applyIpvs } = host;
    host.applyIpvs = (services) => {
      const now = services[0]!.reals.map(({ weight }) => weight).join();
      if (now !== weights.at(-1)) weights.push(now);
      return applyIpvs(services);
    };
    sync.apply(ON_TWO_NODES);
    await clock.settle();
    const { promise: busy, resolve: go } = Promise.withResolvers<void>();
    host.observe = () => engine === "hangs" ? busy.then(observe) : Promise.reject(new Error("off"));
    await clock.advance(10_000);

    dead.add("10.0.0.3");
    await clock.advance(2_000);
    deepStrictEqual(weights, ["1,1", "1,0"]);
    dead.clear();
    await clock.advance(4_000);
    dead.add("10.0.0.3");
    await clock.advance(2_000);

    // The audit that began before must not bring the peer back, or count a repair.
    host.observe = observe;
    go();
    await clock.advance(10_000);
    deepStrictEqual(weights, ["1,1", "1,0", "1,1", "1,0"]);
    strictEqual(sync.state().drift, 0);
    await end();
  });
}

Deno.test("network sync: a UDP client from a gap is released by a new task, and by restored rules", async () => {
  const { sync, clock, host, forgotten, end } = setUp();
  const released = (): boolean => forgotten.splice(0).includes(FACTS.dataPathAddr);
  const served = publishing({ name: "syslog", published: 514, since: "1" });
  sync.apply({ ...served, update: served.update.filter(({ kind }) => kind !== "endpoint") });
  await clock.settle();
  strictEqual(released(), false);
  sync.apply(served);
  await clock.settle();
  strictEqual(released(), true);
  await clock.advance(600_000);
  released();
  await clock.advance(20_000);
  strictEqual(released(), false, "an idle node does not read conntrack");
  host.nft.tables.clear();
  await clock.advance(10_000);
  strictEqual(released(), true);
  await end();
});
