/** Fixed addresses, ports with an address and the nodes' own networks, from the spec to the node. */
import assert from "node:assert/strict";
import { addedHostAccess } from "@/src/core/access/host_access.ts";
import { Allocator } from "@/src/core/allocator/allocator.ts";
import { addNetworks, serviceOf } from "@/src/core/dispatcher/network_assignments.ts";
import { type DesiredState, desiredState } from "@/src/core/network/desired.ts";
import { nftRuleset } from "@/src/core/network/nftables/ruleset.ts";
import { applyToPicture, EMPTY_PICTURE } from "@/src/core/network/picture.ts";
import type { NetworkSpec } from "@/src/model/networks/network.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Assignment } from "@/src/model/calls/session.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { TestCluster } from "../../support/test_cluster.ts";

class World extends TestCluster {
  readonly #allocator = new Allocator();

  constructor(network: NetworkSpec = {}) {
    super();
    this.store.onApply((changes) => changes.forEach((change) => this.#allocator.apply(change)));
    const RootCA = { CACert: "", JoinTokens: { Worker: "", Manager: "" } };
    this.write((tx) =>
      tx.create("cluster", { ID: "c", Spec: {}, RootCA, Policy: { Devices: true } })
    );
    for (const n of [1, 2, 3]) {
      const Overlay = {
        Addr: `10.1.0.${n}`,
        Interfaces: [`eth${n}`],
        EngineNetworks: ["all", `only${n}`],
      };
      this.addNode(`n${n}`, { Description: { Hostname: `n${n}`, Overlay } });
    }
    const IPAMOptions = { Config: [{ Subnet: "10.9.0.0/24" }] };
    this.perform("network.create", { spec: { Name: "net", IPAMOptions, ...network } });
  }

  override look(): boolean {
    const changes = this.#allocator.allocate(this.store, this.nowMs);
    this.commit(changes);
    assert.deepEqual(this.#allocator.audit(this.store), []);
    return super.look() || changes.length > 0;
  }

  /** The state of the kernel on n3. */
  state(): DesiredState {
    const set = new Map<string, Assignment>();
    addNetworks(set, this.store, "n3", []);
    const picture = applyToPicture(EMPTY_PICTURE, {
      kind: "complete",
      appliesTo: 0,
      resultsIn: 1,
      update: [...set.values()],
      remove: [],
    });
    return desiredState(picture, {
      nodeId: "n3",
      dataPathAddr: "10.1.0.3",
      dataPathMtu: 1500,
      apiPort: 2377,
    });
  }

  running(name: string): Task | undefined {
    return this.tasks(name).find(({ Status }) => Status.State === "running");
  }
}

function service(Name: string, where?: string, ipv4_address?: string): ServiceSpec {
  return {
    Name,
    TaskTemplate: {
      ContainerSpec: { Image: "x" },
      RestartPolicy: { Delay: 0 },
      Placement: { Constraints: where ? [`node.id${where}`] : [] },
      Networks: [{ Target: "net", DriverOpts: ipv4_address ? { ipv4_address } : {} }],
    },
  };
}

Deno.test("a fixed address leads to one node through an update and a node's death", async () => {
  const world = new World();
  const nodes = (): string[] =>
    world.state().networks[0]!.remotes.filter(({ address }) => address === "10.9.0.2").map((
      { vtep },
    ) => vtep);
  world.addService(service("db", "==n1", "10.9.0.2"));
  await world.settleWithAgents();
  world.addService(service("app", "==n3", "10.9.0.3"));
  assert.throws(() => world.addService(service("b", "", "10.9.0.2")), /service db has the address/);
  await world.settleWithAgents();
  world.updateService("db", () => service("db", "==n2", "10.9.0.2"));
  world.settle();
  assert.deepEqual(nodes(), ["10.1.0.1"]);
  await world.settleWithAgents();
  assert.deepEqual(nodes(), ["10.1.0.2"]);
  world.updateService("db", () => service("db", "!=n3", "10.9.0.2"));
  world.setNodeState("n2", "down");
  world.settle();
  assert.deepEqual(nodes(), ["10.1.0.1"]);
});

Deno.test("a loopback port stays closed to other machines", async () => {
  const world = new World();
  const spec = (PublishedPort: number): ServiceSpec => ({
    Name: "db",
    TaskTemplate: { ContainerSpec: { Image: "x", Labels: { "fleet.ports": "127.0.0.1::80" } } },
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort }] },
  });
  world.addService(spec(0));
  await world.settleWithAgents();
  assert.match(
    JSON.stringify(serviceOf(world.store, world.service("db"), () => true)),
    /"ports":\[\]/,
  );
  for (const mesh of ["ipvs", "nftables"] as const) {
    const { sets, chains } = nftRuleset(world.state(), mesh);
    const maps = [...sets.values()].filter(({ elements = [] }) =>
      `${[...elements]}`.includes("30000 :")
    );
    assert.deepEqual(maps.map(({ elements }) => [...elements!.keys()]), [["127.0.0.1 . 30000"]]);
    const users = [...chains.values()].filter(({ uses }) => uses.includes(maps[0]!));
    assert.deepEqual(users.map(({ name }) => name), ["output"]);
  }
  assert.throws(() => world.updateService("db", () => spec(81)), /published at another port/);
});

Deno.test("a macvlan task runs at the parent, and is updated with one address", async () => {
  const world = new World({
    Driver: { Name: "macvlan", Options: { parent: "eth2.10" } },
    IPAMOptions: { Config: [{ Subnet: "10.1.0.0/24", IPRange: "10.1.0.53/32" }] },
  });
  world.addService(service("dns"));
  await world.settleWithAgents();
  world.updateService(
    "dns",
    (spec) => ({ ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: 1 } }),
  );
  await world.settleWithAgents();
  const { NodeID, Spec, NetworksAttachments } = world.running("dns")!;
  assert.deepEqual([NodeID, Spec.ForceUpdate, NetworksAttachments![0]!.Addresses], ["n2", 1, [
    "10.1.0.53/24",
  ]]);
  assert.match(addedHostAccess(world.store, service("dns"))!, /network net/);
});

Deno.test("an engine's network keeps its tasks on that node, and is host access", async () => {
  const external = (name: string): World =>
    new World({ Driver: { Name: "external", Options: { name } } });
  const world = external("only3");
  world.addService(service("app"));
  await world.settleWithAgents();
  assert.equal(world.running("app")?.NodeID, "n3");
  assert.match(addedHostAccess(world.store, service("app"))!, /network net/);
  assert.throws(() => external("all"), /3 nodes have/);
});
