import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import fc from "fast-check";
import { portOwners } from "./balancing/balancer.ts";
import { desiredState, type NodeFacts } from "./desired.ts";
import { ipvsServices } from "./balancing/ipvs.ts";
import { nftScript } from "./nftables/patch.ts";
import { nftRuleset } from "./nftables/ruleset.ts";
import type { ObservedState } from "./observed.ts";
import { assume, describeOperation, planOperations } from "./operations.ts";
import type { Picture } from "./picture.ts";
import { portionOf } from "./portion.ts";
import { NOTHING_OBSERVED } from "@/tests/support/observed_state.ts";

const FACTS: NodeFacts = {
  nodeId: "n1",
  dataPathAddr: "192.168.1.1",
  dataPathMtu: 1500,
  apiPort: 2377,
};

/**
 * Creates `count` networks, each with a task on n1, a task on n2 and a service that owns both
 * tasks. The service on the network with index `ingress` publishes port 8080.
 */
function picture(count: number, ingress = -1): Picture {
  const networks = new Map();
  const endpoints = new Map();
  const services = new Map();
  for (let i = 0; i < count; i++) {
    networks.set(`net${i}`, {
      name: `name${i}`,
      vni: 4096 + i,
      port: 4789,
      subnet: `10.0.${i}.0/24`,
      gateway: `10.0.${i}.2`,
      internal: false,
      ...(i === ingress ? { ingress: true } : {}),
      peers: [{ nodeId: "n2", addr: "192.168.1.2", gateway: `10.0.${i}.3` }],
    });
    for (const [at, nodeId] of ["n1", "n2"].entries()) {
      endpoints.set(`t${i}${nodeId}`, {
        nodeId,
        serviceId: `s${i}`,
        names: [],
        addresses: [{ networkId: `net${i}`, address: `10.0.${i}.${10 + at}` }],
        serving: true,
      });
    }
    services.set(`s${i}`, {
      name: `web${i}`,
      networks: [{ networkId: `net${i}`, aliases: [], vip: `10.0.${i}.5` }],
      ...(i === ingress ? { ports: [{ protocol: "tcp", published: 8080, target: 80 }] } : {}),
    });
  }
  return { networks, endpoints, services };
}

Deno.test("network operations: they set up everything from nothing, then nothing is left to do", () => {
  const desired = desiredState(picture(2), FACTS);
  const { operations, problems } = planOperations(desired, NOTHING_OBSERVED);
  strictEqual(problems.size, 0);
  const words = operations.map(describeOperation);
  ok(words.includes("create engine network name0"));
  ok(words.includes("add device flx-4096"));
  ok(words.includes("add forwarding 02:42:0a:00:00:0b to 192.168.1.2 on flx-4096"));
  deepStrictEqual(planOperations(desired, assume(desired, NOTHING_OBSERVED)).operations, []);
});

Deno.test("network operations: after one pass nothing is left to do, whatever the state before", () => {
  fc.assert(fc.property(
    fc.integer({ min: 0, max: 4 }),
    fc.integer({ min: 0, max: 4 }),
    fc.subarray(["links", "addresses", "neighbours", "forwarding", "engineNetworks"] as const),
    (before, now, lost) => {
      const had = assume(desiredState(picture(before), FACTS), NOTHING_OBSERVED);
      const blank = Object.fromEntries(
        lost.map((part) => [part, part === "engineNetworks" ? [] : new Map()]),
      );
      const desired = desiredState(picture(now), FACTS);
      const observed: ObservedState = { ...had, ...blank };
      const { operations } = planOperations(desired, observed);
      deepStrictEqual(planOperations(desired, assume(desired, observed)).operations, []);
      // Networks that are wanted and intact stay untouched.
      if (lost.length === 0) {
        for (const operation of operations) {
          if (!("network" in operation)) continue;
          ok(Number(operation.network.slice(3)) >= before, describeOperation(operation));
        }
      }
    },
  ));
});

Deno.test("network operations: several limited passes lead to the same state as a single one", () => {
  fc.assert(fc.property(
    fc.integer({ min: 0, max: 12 }),
    fc.integer({ min: 0, max: 12 }),
    fc.integer({ min: 0, max: 12 }),
    (before, now, renamed) => {
      const desired = desiredState(picture(now), FACTS);
      let observed = assume(desiredState(picture(before), FACTS), NOTHING_OBSERVED);
      // Turn some engine networks into leftovers by giving them other ids. They keep their names
      // and subnets, so they block the creation of the desired networks.
      const engineNetworks = observed.engineNetworks.map((one, i) =>
        i < renamed ? { ...one, id: `old${i}`, engineId: `e${i}` } : one
      );
      observed = { ...observed, engineNetworks };
      for (let pass = 0;; pass++) {
        ok(pass <= 12, "the passes do not end");
        const { groups } = planOperations(desired, observed);
        if (groups.length === 0) break;
        const { now: part, later } = portionOf(groups, new Set());
        ok(part.length > 0);
        observed = assume(desired, observed, later);
      }
      deepStrictEqual(observed, assume(desired, observed));
    },
  ));
});

Deno.test("network operations: a network that was created just now can be removed at once", () => {
  const desired = desiredState(picture(1), FACTS);
  const { operations } = planOperations(
    desiredState(picture(0), FACTS),
    assume(desired, NOTHING_OBSERVED),
  );
  const removal = operations.find(({ op }) => op === "remove-engine-network");
  // The engine's id of the network is not known yet, so its name is used.
  ok(removal?.op === "remove-engine-network" && removal.engineId === "name0");
});

Deno.test("network operations: a device or network of another program is left alone and reported", () => {
  const desired = desiredState(picture(2), FACTS);
  const { operations, problems } = planOperations(desired, {
    ...NOTHING_OBSERVED,
    foreignNames: new Set(["name0"]),
    foreignVxlans: [{ name: "vx9", vni: 4097, port: 4789 }],
  });
  deepStrictEqual(operations, []);
  match(problems.get("net0") ?? "", /local network of that name; remove it/);
  match(problems.get("net1") ?? "", /VNI 4097 is in use by device vx9/);
});

Deno.test("nftables: a virtual address and a published port lead to serving tasks only", () => {
  const base = picture(1, 0);
  const before = nftScript(nftRuleset(desiredState(base, FACTS)));
  match(before, /map vips-out .* \{ 10\.0\.0\.5 : goto vip-10-0-0-5 \}[^]*ip daddr vmap @vips-out/);
  match(before, /dnat to numgen inc mod 2 map \{ 0 : 10\.0\.0\.10, 1 : 10\.0\.0\.11 \}/);
  match(before, /map ports-tcp .* \{ 8080 : goto port-tcp-8080 \}/);
  match(before, /fib daddr type local tcp dport vmap @ports-tcp/);
  match(before, /map \{ 0 : 10\.0\.0\.10 \. 80, 1 : 10\.0\.0\.11 \. 80 \}/);
  const drained = {
    ...base,
    endpoints: new Map(
      [...base.endpoints].map(([id, e]) => [id, { ...e, serving: e.nodeId === "n1" }]),
    ),
  };
  const after = nftScript(nftRuleset(desiredState(drained, FACTS)));
  match(after, /dnat to 10\.0\.0\.10:80/);
  ok(!/dnat.*10\.0\.0\.11/.test(after));
});

Deno.test("with IPVS, nftables only sets marks, except for clients on 127.0.0.1", () => {
  const rules = nftScript(nftRuleset(desiredState(picture(1, 0), FACTS), "ipvs"));
  match(rules, /map marks-in .* \{ "fl-4096" \. 10\.0\.0\.5 : 0x71000005 \}/);
  match(rules, /meta mark set iifname \. ip daddr map @marks-in/);
  match(rules, /map marks-tcp .* \{ 8080 : 0x70001f90 \}/);
  match(rules, /!= 127\.0\.0\.0\/8 ip daddr != @subnets .* meta mark set tcp dport map @marks-tcp/);
  match(rules, /ip daddr 127\.0\.0\.0\/8 tcp dport vmap @ports-tcp/);
  match(rules, /meta mark & 0xfe000000 == 0x70000000 .* snat to 10\.0\.0\.2/);
  ok(!rules.includes("goto vip"));
});

Deno.test("node-local: only tasks of the same node answer, and they see the client's address", () => {
  const base = picture(1, 0);
  const services = new Map([["s0", {
    name: "web",
    networks: [],
    ports: [{
      protocol: "tcp" as const,
      published: 8080,
      target: 80,
      source: "node-local" as const,
    }],
  }]]);
  const state = desiredState({ ...base, services }, FACTS);
  deepStrictEqual(state.published[0]?.reals, [{ address: "10.0.0.10", weight: 1 }]);
  const kept = "ip saddr != 127.0.0.0/8 ip saddr != @subnets";
  const rules = nftScript(nftRuleset(state));
  const asked = "meta l4proto tcp ct original proto-dst";
  ok(rules.includes(`chain kept-tcp-8080 {\n    ${asked} 8080 accept`));
  ok(
    rules.includes(`${kept} ct status dnat ${asked} vmap @kept-tcp\n    oifname vmap`),
    "before the rule that translates",
  );
  match(
    nftScript(nftRuleset(state, "ipvs")),
    new RegExp(`set kept-marks .*{ 0x70001f90 }[^]*${kept} meta mark @kept-marks accept`),
  );
});

Deno.test("nftables: VXLAN frames are accepted from other nodes only, never from a container", () => {
  const rules = nftScript(nftRuleset(desiredState(picture(2), FACTS)));
  const input = rules.slice(rules.indexOf("chain input {"), rules.indexOf("chain forward {"));
  match(rules, /set bridges .* \{ "fl-4096", "fl-4097" \}/);
  match(input, /iifname @bridges udp dport \{ 4789 \} drop/);
  match(input, /udp dport \{ 4789 \} ip saddr != \{ 192\.168\.1\.2 \} drop/);
});

Deno.test("nftables: the managers' port is never published, and a hostile service name stays a comment", () => {
  const base = picture(1, 0);
  const services = new Map([["s0", {
    name: 'x"; flush ruleset; "',
    networks: [{ networkId: "net0", aliases: [], vip: "10.0.0.5" }],
    ports: [{ protocol: "tcp" as const, published: 2377, target: 80 }],
  }]]);
  const rules = nftScript(nftRuleset(desiredState({ ...base, services }, FACTS)));
  ok(!rules.includes("port-tcp-2377"));
  match(rules, /comment "x___flush_ruleset___"/);
});

Deno.test("two services with one port: the older one gets it, and the clash is reported", () => {
  const base = picture(2, 0);
  const ports = [{ protocol: "tcp" as const, published: 8080, target: 80 }];
  const services = new Map([
    ["s0", { name: "young", networks: [], ports, since: "2026-01-02T00:00:00.000Z" }],
    ["s1", { name: "old", networks: [], ports, since: "2026-01-01T00:00:00.000Z" }],
  ]);
  const desired = desiredState({ ...base, services }, FACTS);
  deepStrictEqual(desired.published.map(({ name }) => name), ["old"]);
  const marks = ipvsServices(desired).map(({ mark }) => mark);
  strictEqual(new Set(marks).size, marks.length);
  const { clashes } = portOwners({ ...base, services });
  deepStrictEqual([...clashes.keys()], ["tcp/8080 of young"]);
  match(
    [...clashes.values()][0]!.sentence,
    /^port 8080\/tcp of service young is not answered: service old, which is older/,
  );
  // The same port number with another protocol is no clash.
  const udp = [{ ...ports[0]!, protocol: "udp" as const }];
  services.set("s1", { ...services.get("s1")!, ports: udp as never });
  strictEqual(portOwners({ ...base, services }).clashes.size, 0);
});

Deno.test("a published port 53 does not hide the node's name server, with nftables and IPVS", () => {
  const base = picture(2, 0);
  const ports = [
    { protocol: "udp" as const, published: 53, target: 53 },
    { protocol: "tcp" as const, published: 53, target: 53 },
  ];
  const services = new Map([["s0", { name: "pihole", networks: [], ports }]]);
  const desired = desiredState({ ...base, services }, FACTS);
  for (const kind of ["nftables", "ipvs"] as const) {
    const rules = nftScript(nftRuleset(desired, kind)).split("\n").filter((line) =>
      line.includes("fib daddr type local") && / (udp|tcp) dport v?map /.test(line)
    );
    // Each protocol has one rule for incoming packets and one for the node's own packets.
    strictEqual(rules.length, 4);
    for (const rule of rules) {
      match(rule, /ip daddr != @subnets fib daddr type local/);
    }
  }
});

Deno.test("network operations: if the engine filters by nftables, the mesh's network is replaced by one that accepts packets", () => {
  const desired = desiredState(picture(2, 0), FACTS);
  const before = assume(desired, NOTHING_OBSERVED);
  const steps = (observed: ObservedState) =>
    planOperations(desired, observed).operations.filter(({ op }) => /engine-network/.test(op));
  deepStrictEqual(steps(before), []);
  const [removed, created, ...others] = steps({ ...before, engineFilters: true });
  ok(removed?.op === "remove-engine-network" && removed.network === "net0");
  ok(created?.op === "create-engine-network" && created.network === "net0" && created.open);
  deepStrictEqual(others, []);
  deepStrictEqual(steps(assume(desired, { ...before, engineFilters: true })), []);
});

Deno.test("network rules: only containers that have another network leave through an internal one", () => {
  const { networks, endpoints, services } = picture(2);
  const inner = { ...networks.get("net0")!, internal: true };
  const both = {
    nodeId: "n1",
    names: [],
    serving: true,
    addresses: [{ networkId: "net0", address: "10.0.0.20" }, {
      networkId: "net1",
      address: "10.0.1.20",
    }],
  };
  const rules = (more: [string, typeof both][]) =>
    nftScript(nftRuleset(desiredState({
      networks: new Map([...networks, ["net0", inner]]),
      endpoints: new Map([...endpoints, ...more]),
      services,
    }, FACTS)));
  const closed = rules([]);
  ok(closed.includes('no-exit-fl-4096 {\n    oifname != "fl-4096" drop'));
  ok(!closed.includes("masquerade"));
  // A container on another node does not affect this node's rules, because the container's outgoing
  // packets leave through its own node.
  strictEqual(rules([["t", { ...both, nodeId: "n2" }]]), closed);
  const open = rules([["t", both]]);
  ok(open.includes('no-exit-fl-4096 {\n    oifname != "fl-4096" ip saddr != { 10.0.0.20 } drop'));
  match(
    open,
    /no-entry-fl-4096 {\n.*\n {4}iifname != "fl-4096" ct state new ct status & dnat == 0 drop/,
  );
  ok(open.includes('oifname != "fl-4096" ip saddr { 10.0.0.20 } masquerade'));
});
