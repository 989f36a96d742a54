import assert from "node:assert/strict";
import type { NetworkAssignment } from "../../../model/calls/session.ts";
import { hidingNames } from "./engine_names.ts";

const NETWORKS = ["ingress", "shop", "blog", "proxy"];
type Row = readonly [service: string, node: string, networks: string, via?: string | undefined];

/** Whether the first task may not have `name`, which is an alias of its service. */
function hides(name: string, ...rows: Row[]): boolean {
  const at = (network: string, host: number): string => `10.0.${NETWORKS.indexOf(network)}.${host}`;
  return hidingNames({
    networks: new Map(NETWORKS.map((name) => [
      name,
      {
        name,
        subnet: `${at(name, 0)}/24`,
        gateway: at(name, 1),
        ingress: name === "ingress",
      } as NetworkAssignment,
    ])),
    services: new Map(rows.map(([service, , on], i) => {
      const [stack = "", key = ""] = service.split("_");
      const aliases = service === rows[0]![0] ? [key, name] : [key];
      const networks = on.split(" ").map((networkId) => ({
        networkId,
        aliases,
        vip: at(networkId, 100 + i),
      }));
      return [service, { name: service, stack, networks }];
    })),
    endpoints: new Map(rows.map(([service, nodeId, on, via], i) => [`t${i}`, {
      ...{ nodeId, service, serviceId: service, names: [], serving: true },
      ...(via && { publishing: { ports: [], via } }),
      addresses: on.split(" ").map((networkId) => ({ networkId, address: at(networkId, 10 + i) })),
    }])),
  })("t0", name);
}

Deno.test("a container's name hides no replica", () => {
  assert.ok(!hides("web", ["shop_web", "n1", "shop"], ["shop_db", "n1", "shop"]));
  assert.ok(hides("web", ["shop_web", "n1", "shop"], ["shop_web", "n2", "shop"]));
  assert.ok(hides("Web", ["shop_db", "n1", "shop"], ["shop_web", "n2", "shop"]));
});

Deno.test("a container's name hides nothing of another stack from a neighbour on its node", () => {
  for (const shared of ["ingress", "proxy"]) {
    const beside = (node: string, on: string): boolean =>
      hides("db", ["shop_pg", "n1", `shop ${shared}`], ["blog_web", node, on], [
        "blog_db",
        "n2",
        "blog",
      ]);
    assert.ok(beside("n1", `${shared} blog`));
    assert.ok(!beside("n2", `${shared} blog`));
    assert.ok(!beside("n1", "blog"));
  }
});

Deno.test("a container that stays off the mesh's network, as a clone's does, takes no name away", () => {
  const beside = (ownVia?: string, otherVia?: string): boolean =>
    hides("web", ["shop_app", "n1", "shop ingress", ownVia], [
      "blog_web",
      "n1",
      "blog ingress",
      otherVia,
    ]);
  assert.ok(beside());
  assert.ok(!beside(undefined, "blog"));
  assert.ok(!beside("shop"));
});

Deno.test("a container's name stands for no outside address on the mesh's network", () => {
  const own: Row = ["shop_web", "n1", "shop ingress"];
  assert.ok(!hides("pay.example.com", own, ["shop_db", "n1", "shop ingress"]));
  assert.ok(hides("pay.example.com", own, ["blog_web", "n1", "blog ingress"]));
  assert.ok(hides("pay.example.com", own, ["blog_web", "n1", "ingress"]));
});
