import assert from "node:assert/strict";
import { controlContext } from "@/tests/support/control_context.ts";
import type { Cluster } from "../../model/cluster/cluster.ts";
import { FORMAT } from "../../model/upgrade/format.ts";
import type { Node } from "../../model/nodes/node.ts";
import { tunnelPlan } from "../../model/networks/tunnel_plan.ts";
import { perform } from "./perform.ts";
import { checkJoiningTunnel, disableTunnel, enableTunnel, seatNode } from "./tunnel.ts";

function world(worker: Partial<Node> = {}) {
  const context = controlContext();
  const { tx } = context;
  tx.create("cluster", { ID: "c", Spec: { Name: "default" } } as Cluster);
  const Description = { Levels: { kernel: FORMAT }, Overlay: { Subnets: ["192.168.1.0/24"] } };
  const common: Partial<Node> = { Spec: {}, Status: { State: "ready" }, Description };
  tx.create("node", { ...common, ID: "a", Role: "worker", ...worker } as Node);
  tx.create("node", { ...common, ID: "b", Role: "manager" } as Node);
  const seat = (id: string, letter: string, Mtu = 1500, Addrs: string[] = []) =>
    seatNode(context, id, { Key: `${letter.repeat(42)}A=`, Addrs, Mtu }, "203.0.113.1");
  return { context, tx, seat };
}

Deno.test("wireguard: old or absent nodes, and subnets and ports in use, are refused", () => {
  assert.throws(
    () => enableTunnel(world({ Description: { Levels: {} } }), {}),
    /node a .* upgrade it first/,
  );
  assert.throws(() => enableTunnel(world({ Status: { State: "down" } }), {}), /a is not ready/);
  assert.throws(() => enableTunnel(world(), { Subnet: "192.168.0.0/23" }), /overlaps 192.168.1/);
  assert.throws(() => enableTunnel(world(), { Subnet: "10.0.0.0/8" }), /name one like/);
  assert.throws(() => enableTunnel(world(), { Port: 4789 }), /name a free one/);
});

Deno.test("wireguard: no old node joins, and no service takes the tunnel's port", () => {
  const { context, tx } = world();
  enableTunnel(context, {});
  assert.throws(() => checkJoiningTunnel(tx, FORMAT - 1), /upgrade it first/);
  const port = {
    Protocol: "udp",
    PublishedPort: 4788,
    TargetPort: 1,
    PublishMode: "host",
  } as const;
  const spec = {
    Name: "web",
    TaskTemplate: { ContainerSpec: { Image: "web" } },
    EndpointSpec: { Ports: [port] },
  };
  assert.throws(() => perform(context, "service.create", { spec }), /WireGuard/);
});

Deno.test("wireguard: a node keeps its address, and its card cannot harm others", () => {
  const { context, tx, seat } = world();
  enableTunnel(context, {});
  seat("a", "x");
  seat("b", "y");
  const bad = ["example.com", "127.0.0.1", "198.19.0.2", "fe80::1", "2001:::1", "2001:1"];
  seat("a", "z", 68, [...bad, "192.168.1.2"]);
  assert.throws(() => seat("a", "y"), /another node has this/);
  assert.throws(() => seat("a", " "), /expected a WireGuard key/);
  const { members, mtu } = tunnelPlan(tx)!;
  assert.equal(mtu, 1200);
  assert.deepEqual(members.map(({ addr, hosts }) => [addr, ...hosts]), [
    ["198.19.0.2", "203.0.113.1"],
    ["198.19.0.1", "203.0.113.1", "192.168.1.2"],
  ]);
  disableTunnel(context);
  assert.deepEqual([tunnelPlan(tx), tx.get("node", "a")?.Tunnel], [undefined, undefined]);
});

Deno.test("wireguard: a stored MTU narrows the tunnel until it is removed", () => {
  const { context, tx } = world();
  const mtuAfter = (wanted: Parameters<typeof enableTunnel>[1]) => {
    enableTunnel(context, wanted);
    return tunnelPlan(tx)?.mtu;
  };
  assert.equal(mtuAfter({ Mtu: 1100 }), 1100);
  assert.equal(mtuAfter({ Carries: true }), 1100);
  for (const Mtu of [100, 1500]) assert.throws(() => mtuAfter({ Mtu }), /from 626 to 1420/);
  assert.equal(mtuAfter({ Mtu: 0 }), 1420);
});
