/** A range of ports, from the client to the node's rules. */
import assert from "node:assert/strict";
import { serviceJson } from "@/src/core/projection/service.ts";
import { serviceOf } from "@/src/core/dispatcher/network_assignments.ts";
import { portOwners } from "@/src/core/network/balancing/balancer.ts";
import { desiredState } from "@/src/core/network/desired.ts";
import { nftScript } from "@/src/core/network/nftables/patch.ts";
import { nftRuleset } from "@/src/core/network/nftables/ruleset.ts";
import { applyToPicture, EMPTY_PICTURE } from "@/src/core/network/picture.ts";
import { hostPortsOf } from "@/src/core/scheduler/node_info.ts";
import { eachPort, mappingText } from "@/src/model/ports/port_ranges.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { PortConfig } from "@/src/model/services/service_spec.ts";
import type { Assignment, Assignments } from "@/src/model/calls/session.ts";
import { ASSIGNED, FACTS } from "../../support/network_sync.ts";
import { TestCluster } from "../../support/test_cluster.ts";
import { World } from "../stacks/world.ts";

/** The ports as Docker's client sends them. */
const singles = (first: number, Count: number, PublishMode = "ingress"): readonly PortConfig[] =>
  eachPort([{ Protocol: "udp", TargetPort: first, PublishedPort: first, PublishMode, Count }]);

class Cluster extends TestCluster {
  constructor() {
    super();
    const RootCA = { CACert: "", JoinTokens: { Worker: "", Manager: "" } };
    this.write((tx) => tx.create("cluster", { ID: "c", Spec: {}, RootCA }));
    this.addNode("n1", { Role: "manager", Description: { Hostname: "n1" } });
    this.addNode("n2", { Description: { Hostname: "n2" } });
  }

  publish(Name: string, Ports: readonly PortConfig[]): Service {
    const TaskTemplate = { ContainerSpec: { Image: "turn" } };
    const spec = { Name, TaskTemplate, EndpointSpec: { Ports } };
    return this.service(this.perform("service.create", { spec }).id);
  }

  /** What a node with a task of the service gets. */
  assignments(service: Service): Assignments {
    const [item] = ASSIGNED.update;
    assert(item?.kind === "network");
    const addresses = [{ networkId: "net", address: "10.0.0.7" }];
    const endpoint = { nodeId: "n1", serviceId: service.ID, names: [], addresses, serving: true };
    const update: Assignment[] = [
      { ...item, network: { ...item.network, ingress: true } },
      { kind: "endpoint", id: "t1", endpoint },
      serviceOf(this.store, service, () => true)!,
    ];
    return { ...ASSIGNED, update };
  }
}

const rulesOf = (assignments: Assignments, mesh: "ipvs" | "nftables" = "nftables"): string =>
  nftScript(nftRuleset(desiredState(applyToPicture(EMPTY_PICTURE, assignments), FACTS), mesh));

Deno.test("20,000 ports are one entry in the store, on the wire and in the kernel", () => {
  const cluster = new Cluster();
  const ports = singles(10_000, 20_000);
  const service = cluster.publish("turn", ports.toReversed());
  cluster.settle();
  const assignments = cluster.assignments(service);
  for (const part of [service, cluster.tasks(), assignments]) {
    assert(JSON.stringify(part).length < 2_000);
  }
  for (const mesh of ["ipvs", "nftables"] as const) {
    assert.match(rulesOf(assignments, mesh), /udp dport 10000-29999 .* goto port-udp-10000/);
    assert(rulesOf(assignments, mesh).length < 5_000);
  }
  const { Spec, Endpoint } = serviceJson(service) as Required<Service>;
  for (const shown of [Spec.EndpointSpec, Endpoint.Spec, Endpoint]) {
    assert.deepEqual(shown?.Ports, ports);
  }
});

Deno.test("each port of a range belongs to its service, and none to the cluster", () => {
  const cluster = new Cluster();
  cluster.publish("turn", singles(10_000, 20_100));
  assert.throws(() => cluster.publish("a", singles(12_345, 1)), /'12345' .* service 'turn'/);
  assert.throws(() => cluster.publish("a", singles(9_000, 2_000)), /'10000' .* service 'turn'/);
  assert.throws(() => cluster.publish("a", singles(4_000, 1_000)), /'4789\/udp' is the networks'/);
  const chosen = cluster.publish("a", [{ Protocol: "udp", TargetPort: 100, Count: 50 }]);
  assert.deepEqual(chosen.Endpoint?.Ports?.map((one) => mappingText(one)), [
    "30100-30149:100-149/udp",
  ]);
});

Deno.test("a node gives overlapping ranges to the older service only", () => {
  const service = (since: string, published: number, count?: number) => {
    const ports = [{ protocol: "udp" as const, published, target: 1, ...(count && { count }) }];
    return [since, { name: since, networks: [], since, ports }] as const;
  };
  const services = new Map([service("a", 100, 50), service("b", 149), service("c", 90, 20)]);
  const { owners, clashes } = portOwners({ ...EMPTY_PICTURE, services });
  assert.deepEqual([[...owners.values()], clashes.size], [["a"], 2]);
});

Deno.test("ports in host mode keep their limits", () => {
  const cluster = new Cluster();
  assert.throws(() => cluster.publish("a", singles(10_000, 1_001, "host")), /=node-local/);
  cluster.publish("a", singles(10_000, 20, "host"));
  cluster.settle();
  const task = cluster.tasks()[0]!;
  assert.equal(hostPortsOf(task).length, 20);
});

Deno.test("a compose file with 3,000 ports is deployed, listed and changed in a few lines", async () => {
  await using world = new World();
  const file = (last: number) => ({
    "compose.yaml":
      `services: {turn: {image: "app:1", ports: ["127.0.0.1:10000-${last}:10000-${last}/udp"]}}`,
  });
  world.write(file(12_999));
  await world.fleet("up");
  assert(JSON.stringify(world.spec("turn")).length < 2_000);
  await world.fleet("up");
  assert.equal(world.versions().length, 1);
  for (const line of ["service ls", "stack export shop", "service inspect --pretty shop_turn"]) {
    const output = await world.fleet(line);
    assert(output.length < 2_000 && output.includes("10000-12999"), output.slice(0, 2_000));
  }
  world.write(file(13_999));
  await world.fleet("up");
  await world.fleet("service update --detach --publish-rm 10000-11999/udp shop_turn");
  assert.deepEqual(world.spec("turn").EndpointSpec?.Ports?.map((one) => mappingText(one)), [
    "12000-13999:12000-13999/udp",
  ]);
});
