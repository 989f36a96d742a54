import assert from "node:assert/strict";
import type { EndpointAssignment, NetworkAssignment } from "../../../model/calls/session.ts";
import { desiredState } from "../desired.ts";
import { nameTable } from "../names/name_table.ts";
import { NameIndex } from "../names/names.ts";
import type { Picture } from "../picture.ts";
import { nftRuleset } from "./ruleset.ts";

const FACTS = { nodeId: "n1", dataPathAddr: "192.0.2.1", dataPathMtu: 1500, apiPort: 2377 };

const network = (vni: number, more: Partial<NetworkAssignment>): NetworkAssignment => ({
  name: `net${vni}`,
  vni,
  port: 4789,
  subnet: `10.0.${vni}.0/24`,
  gateway: `10.0.${vni}.1`,
  internal: false,
  peers: [],
  ...more,
});

/** A sealed task with a port in the mesh, which its node's engine does not publish. */
function picture(nodeId: string): Picture {
  const task: EndpointAssignment = {
    nodeId,
    serviceId: "web",
    names: [],
    addresses: [{ networkId: "own", address: "10.0.2.5" }, {
      networkId: "mesh",
      address: "10.0.1.5",
    }],
    publishing: { ports: [], via: "own" },
    serving: true,
  };
  const ports = [{ protocol: "tcp", published: 30_000, target: 80 }] as const;
  return {
    networks: new Map([
      ["mesh", network(1, { ingress: true })],
      ["own", network(2, { internal: true, isSealed: true })],
    ]),
    endpoints: new Map([["task", task]]),
    services: new Map([["web", { name: "web", networks: [], ports }]]),
  };
}

Deno.test("an address in the mesh gives a sealed task no way out, and no outside names", () => {
  assert.deepEqual(desiredState(picture("n1"), FACTS).networks.flatMap((one) => one.leaving), []);
  const names = new NameIndex(nameTable(picture("n1")));
  assert.deepEqual(names.answer("10.0.2.5", { name: "example.com", type: "A" }), {
    kind: "absent",
  });
});

Deno.test("a sealed task's node leads the mesh to its own network, and other nodes to that node", () => {
  const realsOf = (nodeId: string) =>
    desiredState(picture(nodeId), FACTS).published[0]!.reals.map(({ address }) => address);
  assert.deepEqual([realsOf("n1"), realsOf("n2")], [["10.0.2.5"], ["10.0.1.5"]]);
  const standIns = (nodeId: string) =>
    nftRuleset(desiredState(picture(nodeId), FACTS)).sets.get("sealed-tasks")?.elements;
  assert.deepEqual([...standIns("n1")!.values()], ["10.0.1.5 : 10.0.2.5"]);
  assert.equal(standIns("n2"), undefined);
});
