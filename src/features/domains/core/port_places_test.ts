import assert from "node:assert/strict";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { PortConfig } from "@/src/model/services/service_spec.ts";
import type { ListedFloating } from "@/src/features/floating/model/floating.ts";
import { portPlaces } from "./port_places.ts";

const PORT: PortConfig = { PublishedPort: 25, TargetPort: 25, Protocol: "tcp" };
const LOCAL = { "fleet.source": "node-local" };

/** The command talks to node 1, and the task runs on node 2. */
function places(
  Labels: Record<string, string>,
  bound?: string,
  closedOn = 0,
  mesh = "all",
  floating: readonly ListedFloating[] = [],
): string {
  const nodes = [1, 2].map((n) => ({
    ID: `${n}`,
    Spec: { Name: `h${n}`, Labels: { "fleet.mesh": mesh } },
    Status: { Addr: `192.0.2.${n}` },
    Description: { Overlay: { Scopes: n === closedOn ? [{ Kind: "port", Port: "25/tcp" }] : [] } },
  }));
  const ContainerSpec = { Labels: bound ? { "fleet.ports": `${bound}:25:25` } : {} };
  const Spec = { Labels, TaskTemplate: { ContainerSpec }, EndpointSpec: { Ports: [PORT] } };
  const task = { NodeID: "2", Status: {} } as Task;
  return portPlaces({
    service: { Spec, Endpoint: { Ports: [PORT] } },
    running: [task],
    nodes: nodes as unknown as Node[],
    ownId: "1",
    floating,
    closed: [],
  }).map(({ place, isKnown }) => isKnown ? place : `${place}?`).join();
}

Deno.test("up prints a port only where it answers", () => {
  assert.equal(places({}), "192.0.2.1:25");
  assert.equal(places({}, undefined, 1), "192.0.2.2:25");
  assert.equal(places({}, undefined, 0, "local"), "192.0.2.2:25");
  assert.equal(places({}, "192.0.2.1", 0, "local"), "");
  assert.equal(places(LOCAL), "192.0.2.2:25");
  assert.equal(places({}, "127.0.0.1"), "127.0.0.1:25");
  assert.equal(places(LOCAL, "127.0.0.1"), "127.0.0.1:25 on h2");
  assert.equal(places(LOCAL, "192.0.2.1"), "");
  assert.equal(places(LOCAL, "192.0.2.250"), "192.0.2.250:25?");
  assert.equal(places({}, "192.0.2.2"), "192.0.2.2:25");
});

Deno.test("up prints the floating address if the port answers at its holder", () => {
  const node = (ID: string) => ({ ID, Name: `h${ID}` });
  const held = { Address: "192.0.2.250", Holders: [node("1")], Standby: [node("2")] };
  assert.equal(places({}, undefined, 0, "all", [held]), "192.0.2.250:25");
  assert.equal(places(LOCAL, undefined, 0, "all", [held]), "192.0.2.2:25");
  assert.equal(places({}, undefined, 0, "all", [{ ...held, Standby: [] }]), "192.0.2.1:25");
});

Deno.test("up prints the own address of a node at home, and not that of its router", () => {
  const Tunnel = { Addrs: ["192.168.1.5"] };
  const nodes = [{
    ID: "1",
    Spec: {},
    Status: { Addr: "198.51.100.9" },
    Tunnel,
  }] as unknown as Node[];
  const service = { Spec: { EndpointSpec: { Ports: [PORT] } }, Endpoint: { Ports: [PORT] } };
  const [shown] = portPlaces({ service, running: [], nodes, ownId: "1", floating: [], closed: [] });
  assert.equal(shown?.place, "192.168.1.5:25");
});
