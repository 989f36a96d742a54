import assert from "node:assert/strict";
import { ipvsServices } from "../balancing/ipvs.ts";
import { desiredState } from "../desired.ts";
import type { Picture } from "../picture.ts";
import { avoiding, watchedPeers, watchedTasks } from "./avoidance.ts";
import type { Silence } from "./detector.ts";

const task = (serviceId: string, nodeId: string, address: string) =>
  [`${serviceId}.${nodeId}`, {
    serviceId,
    nodeId,
    names: [`${serviceId}.${nodeId}`, "host"],
    addresses: [{ networkId: "net", address }],
    serving: true,
  }] as const;

const PICTURE: Picture = {
  networks: new Map([["net", {
    ...{ name: "net", vni: 1, port: 4789, subnet: "10.0.0.0/24", gateway: "10.0.0.1" },
    internal: false,
    ingress: true,
    peers: [2, 3].map((i) => ({ nodeId: `n${i}`, addr: `192.0.2.${i}`, gateway: `10.0.0.${i}` })),
  }]]),
  endpoints: new Map([
    task("web", "n1", "10.0.0.11"),
    task("web", "n2", "10.0.0.12"),
    task("db", "n2", "10.0.0.13"),
    task("cache", "n3", "10.0.0.14"),
  ]),
  services: new Map([["web", {
    name: "web",
    networks: [{ networkId: "net", aliases: [], vip: "10.0.0.100" }],
    ports: (["tcp", "udp"] as const).map((protocol) => ({ protocol, published: 80, target: 80 })),
  }]]),
};
const withN2 = (silence: Silence) => avoiding(PICTURE, new Map([["n2", silence]]));

Deno.test("only peers with replaceable tasks are watched, on networks that are ready", () => {
  assert.deepEqual([...watchedPeers(PICTURE, () => true)], [["n2", "10.0.0.2"]]);
  assert.deepEqual([...watchedPeers(PICTURE, () => false)], []);
});

Deno.test("IPVS keeps the TCP connections to a silent peer, and ends those to a lost one", () => {
  const facts = { nodeId: "n1", dataPathAddr: "192.0.2.1", dataPathMtu: 1500, apiPort: 2377 };
  const weights = (silence: Silence) =>
    ipvsServices(desiredState(withN2(silence), facts))
      .map(({ reals }) => reals.map(({ weight }) => weight));
  // The TCP port, the UDP port and the virtual address.
  assert.deepEqual(weights("silent"), [[1, 0], [1], [1, 0]]);
  assert.deepEqual(weights("lost"), [[1], [1], [1]]);
});

Deno.test("a silent task on a living node drains, unless no better task is left", () => {
  assert.deepEqual([...watchedTasks(PICTURE, "n1", () => true)], [["web.n2", "10.0.0.12"]]);
  const without = (...ids: string[]) => avoiding(PICTURE, new Map(ids.map((id) => [id, "lost"])));
  assert.equal(without("web.n2").endpoints.get("web.n2")?.draining, true);
  assert.deepEqual(without("web.n2").avoided, new Set(["10.0.0.12"]));
  assert.deepEqual(without("web.n2", "n1").avoided, new Set(["10.0.0.11"]));
});

Deno.test("the only task of a service is never avoided", () => {
  assert.equal(withN2("lost").endpoints.get("db.n2"), PICTURE.endpoints.get("db.n2"));
});

Deno.test("an avoided task keeps its own name, and leaves a shared host name to the others", () => {
  assert.deepEqual(withN2("silent").endpoints.get("web.n2")?.names, ["web.n2"]);
});
