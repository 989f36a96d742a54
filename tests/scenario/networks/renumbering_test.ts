/** The sizes of networks, and another subnet for a network in use. */
import assert from "node:assert/strict";
import { inRange } from "@/src/base/address_range.ts";
import { Allocator } from "@/src/core/allocator/allocator.ts";
import { bootstrap, type Foundation } from "@/src/core/control/bootstrap.ts";
import { switchSubnet } from "@/src/core/orchestrator/next_subnet.ts";
import { addressChecks } from "@/src/core/problems/addresses.ts";
import {
  type Network,
  type NetworkSpec,
  subnetOf,
  withoutLength,
} from "@/src/model/networks/network.ts";
import { yieldSubnets } from "@/src/core/control/yield_subnet.ts";
import { overlaySubnets } from "@/src/core/control/networks.ts";
import { withKeptSubnet } from "@/src/model/networks/kept_subnets.ts";
import type { OverlaySupport } from "@/src/model/nodes/node.ts";
import type { ServiceSpec, TaskSpec } from "@/src/model/services/service_spec.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { TestCluster } from "../../support/test_cluster.ts";
import { World as StackWorld } from "../stacks/world.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";

class World extends TestCluster {
  #allocator = new Allocator();

  /** An old cluster has the addresses of 0.2.0. */
  constructor(age: "new" | "old" = "old") {
    super();
    this.store.onApply((changes) => changes.forEach((change) => this.#allocator.apply(change)));
    const foundation = {
      ...{ clusterId: "c", nodeId: "n0", availability: "active", managerAddr: "", subnetSize: 24 },
      rootCa: { CACert: "", JoinTokens: { Worker: "", Manager: "" } },
      certificate: { notBeforeMs: 0, notAfterMs: 0, keyId: "", issuerKey: "" },
      addrPool: age === "old" ? ["10.0.0.0/8"] : [],
    } as unknown as Foundation;
    this.write((tx) => bootstrap(tx, () => this.newId("e"), foundation));
    this.write((tx) => tx.remove("node", "n0"));
    for (const id of ["n1", "n2"]) {
      this.addNode(id, { Description: { Hostname: id, Levels: { kernel: FORMAT } } });
    }
    if (age === "new") return;
    this.create("ingress", "10.0.0.0/24", { Ingress: true });
    this.create("back", "10.0.1.0/24", { Attachable: true });
  }

  override look(): boolean {
    const { store, nowMs } = this;
    const switched = [...store.all("network")].flatMap(({ ID }) =>
      switchSubnet(store, ID, nowMs).changes
    );
    this.commit(switched);
    const { changes } = yieldSubnets(store, this.#allocator.allocate(store, nowMs), nowMs);
    this.commit(changes);
    assert.deepEqual(this.#allocator.audit(store), []);
    return super.look() || changes.length + switched.length > 0;
  }

  newLeader(): void {
    this.changeLeader();
    (this.#allocator = new Allocator()).resync(this.store);
  }

  create(Name: string, Subnet?: string, more: NetworkSpec = {}): void {
    const IPAMOptions = { Config: Subnet ? [{ Subnet }] : [] };
    this.perform("network.create", { spec: { Name, IPAMOptions, ...more } });
  }

  network(name: string): Network {
    return this.store.byName("network", name)!;
  }

  renumber(name: string, subnet?: string) {
    return this.perform("network.renumber", { id: this.network(name).ID, ...subnet && { subnet } });
  }

  onBack(Name: string, more: TaskSpec = {}, spec: ServiceSpec = {}): void {
    const Networks = [{ Target: this.network("back").ID }];
    this.addService({ Name, TaskTemplate: { ...APP, Networks, ...more }, ...spec });
  }

  publish(count: number): void {
    for (let i = 0; i < count; i++) {
      const Ports = [{ TargetPort: 80, PublishedPort: 10_000 + i }];
      this.addService({ Name: `app${i}`, TaskTemplate: APP, EndpointSpec: { Ports } });
    }
  }

  describe(nodeId: string, Overlay: OverlaySupport): void {
    this.updateNode(nodeId, (node) => ({ ...node, Description: { ...node.Description, Overlay } }));
  }

  running(serviceId?: string): Task[] {
    return this.tasks(serviceId).filter(({ Status }) => Status.State === "running");
  }

  /** Checks that tasks, services and nodes have different addresses of the network's subnet. */
  assertInside(name: string): void {
    const network = this.network(name);
    const isOn = ({ NetworkID }: { NetworkID?: string }) => NetworkID === network.ID;
    const addresses = [
      ...this.running().flatMap(({ NetworksAttachments = [] }) => NetworksAttachments).filter(isOn)
        .map(({ Addresses }) => Addresses![0]!),
      ...[...this.store.all("service")].flatMap(({ Endpoint }) => Endpoint?.VirtualIPs ?? [])
        .filter(isOn).map(({ Addr }) => Addr!),
      ...Object.values(network.Gateways!),
    ].map(withoutLength);
    assert.deepEqual(addresses.filter((one) => !inRange(one, subnetOf(network))), []);
    assert.equal(new Set(addresses).size, addresses.length);
  }
}

const APP = { ContainerSpec: { Image: "app" } };

Deno.test("a new cluster has addresses for 2,000 published services and their successors", () => {
  const world = new World("new");
  world.publish(1);
  world.create("shared");
  assert.equal(subnetOf(world.network("ingress")), "10.232.0.0/19");
  assert.equal(subnetOf(world.network("shared")), "10.232.32.0/22");
  world.create("six", "fd00:9::/112", { IPv6Enabled: true });
  assert.match(subnetOf(world.network("six")), /\/23$/);
});

Deno.test("a full ingress names the command, which makes room for the waiting services", async () => {
  const world = new World();
  world.publish(130);
  await world.settleWithAgents();
  const waiting = world.tasks().find(({ Status }) => Status.State === "new")!;
  assert.match(waiting.Status.Err!, /no free address .*; fleet network renumber ingress enlarges/);
  assert.throws(() => world.renumber("ingress", "10.9.0.0/25"), /needs 262 addresses/);
  assert.equal(world.renumber("ingress").Subnet, "10.0.32.0/19");
  await world.settleWithAgents();
  assert.equal(world.running().length, 130);
  world.assertInside("ingress");
});

Deno.test("the subnet changes after the last task has stopped, also under a new leader", async () => {
  const world = new World();
  world.onBack("db");
  world.onBack("web", {}, { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 80 }] } });
  world.onBack("done", { RestartPolicy: { Condition: "on-failure" } });
  await world.settleWithAgents(({ ServiceID }) => ServiceID === "done" ? "completes" : "runs");
  const [before, { VNI }] = [world.running("db")[0]!, world.network("back")];
  assert.deepEqual(world.renumber("back", "10.9.0.0/20").Running, { db: 1, web: 1 });
  assert.throws(() => world.create("rival", "10.9.1.0/24"), /overlaps with 10.9.0.0\/20/);
  world.settle();
  await world.agentStep(world.running("web")[0]!.ID);
  world.newLeader();
  world.settle();
  assert.equal(subnetOf(world.network("back")), "10.0.1.0/24");
  assert.match(world.tasks("web").at(-1)!.Status.Err!, /new subnet once its tasks have stopped/);
  await world.settleWithAgents();
  assert.equal(subnetOf(world.network("back")), "10.9.0.0/20");
  assert.notEqual(world.network("back").VNI, VNI);
  assert.deepEqual(world.running("db").map(({ NodeID }) => NodeID), [before.NodeID]);
  assert.deepEqual(world.tasks().map(({ ServiceID }) => ServiceID).sort(), [
    ...["db", "db", "done", "web", "web"],
  ]);
  world.assertInside("back");
  assert.equal(
    world.service("web").Endpoint!.VirtualIPs![0]!.NetworkID,
    world.network("ingress").ID,
  );
});

Deno.test("a node that is off follows later, and a task that never stops delays the rest for a while", async () => {
  const world = new World();
  world.onBack("each", {}, { Mode: { Global: {} } });
  await world.settleWithAgents();
  world.setNodeState("n2", "down");
  world.renumber("back", "10.5.0.0/16");
  world.settle();
  assert.equal(subnetOf(world.network("back")), "10.0.1.0/24");
  world.nowMs += 71_000;
  await world.settleWithAgents();
  assert.equal(subnetOf(world.network("back")), "10.5.0.0/16");
  world.setNodeState("n2", "ready");
  await world.settleWithAgents();
  assert.equal(world.running().length, 2);
  world.assertInside("back");
});

Deno.test("a subnet grows around its fixed addresses, and never leaves them", async () => {
  const world = new World();
  world.create("small", "10.7.0.8/29");
  const Target = world.network("small").ID;
  world.onBack("dns", { Networks: [{ Target, DriverOpts: { ipv4_address: "10.7.0.13" } }] });
  await world.settleWithAgents();
  assert.throws(() => world.renumber("small", "10.8.0.0/24"), /fixed address of service dns/);
  assert.equal(world.renumber("small").Subnet, "10.7.0.0/24");
  await world.settleWithAgents();
  assert.deepEqual(world.running("dns")[0]!.NetworksAttachments![0]!.Addresses, ["10.7.0.13/24"]);
  world.updateService(
    "dns",
    (spec) => ({ ...spec, TaskTemplate: { ...APP, Networks: [{ Target }] } }),
  );
  await world.advance(60_000);
  world.renumber("small", "10.8.0.0/24");
  // The old address is still valid when this is asked for.
  world.rollBack("dns");
  await world.settleWithAgents();
  assert.match(world.tasks("dns").at(-1)!.Status.Err!, /10.7.0.13 is outside 10.8.0.0\/24/);
});

Deno.test("nothing stops that would not start again", async () => {
  const refused = async (reason: RegExp, prepare: (world: World) => unknown) => {
    const world = new World();
    world.onBack("db");
    await world.settleWithAgents();
    await prepare(world);
    await world.settleWithAgents();
    assert.throws(() => world.renumber("back", "10.9.0.0/24"), reason);
  };
  await refused(
    /once has the restart condition none/,
    (world) => world.onBack("once", { RestartPolicy: { Condition: "none" } }),
  );
  await refused(
    /node n1 is paused/,
    (world) =>
      world.updateNode(
        "n1",
        (node) => ({ ...node, Spec: { ...node.Spec, Availability: "pause" } }),
      ),
  );
  await refused(/fleet service rollback db/, async (world) => {
    world.updateService("db", (spec) => ({
      ...spec,
      TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { Image: "typo" } },
    }));
    await world.settleWithAgents(({ Spec }) =>
      Spec.ContainerSpec?.Image === "typo" ? "rejected" : "runs"
    );
  });
  await refused(/container mine on n1/, (world) =>
    world.perform("network.attach", {
      ...{ networkId: world.network("back").ID, nodeId: "n1", name: "mine", aliases: [] },
    }));
  await refused(
    /cut node n2 off from 10.9.0.0\/16/,
    (world) => world.describe("n2", { Routes: ["10.9.0.0/16"] }),
  );
});

Deno.test("a node on the subnet of ingress is a problem before any port is published", async () => {
  const world = new World();
  world.describe("n2", { Addr: "10.0.0.7", Subnets: ["10.0.0.0/24"], Routes: ["10.0.32.0/24"] });
  const [problem] = addressChecks(world.store);
  assert.match(JSON.stringify(problem), /would hide 10.0.0.0\/24.*fleet network renumber ingress/);
  assert.equal(world.renumber("ingress").Subnet, "10.0.64.0/19");
  await world.settleWithAgents();
  assert.deepEqual([...addressChecks(world.store)], []);
});

Deno.test("fleet up and a rollback keep the new subnet, and only administrators choose one", async () => {
  await using world = new StackWorld();
  const file = (image: string) => ({
    "compose.yaml": `services: {web: {image: "${image}"}}
networks: {default: {ipam: {config: [subnet: 10.9.0.0/24]}}}`,
  });
  world.write(file("app:1"));
  await world.fleet("up");
  const line = "network renumber -d --subnet 10.8.0.0/20 shop_default";
  assert.match(await world.refused(line), /stop and start again.*--yes/);
  assert.match(await world.refused(`${line} -y`, { as: "dora" }), /dora/);
  await world.fleet(`${line} -y`);
  const network = () => world.store.byName("network", "shop_default")!;
  world.change((tx) => switchSubnet(tx, network().ID, 0).changes.forEach((one) => tx.perform(one)));
  world.write(file("app:2"));
  assert.match(
    await world.fleet("up"),
    /write 10.8.0.0\/20 in the file, or run "fleet network renumber shop_default --subnet 10.9.0.0\/24"/,
  );
  await world.fleet("stack rollback -y shop");
  assert.equal(subnetOf(network()), "10.8.0.0/20");
});

const KEPT = { Subnet: "172.18.0.0/16", Gateway: "172.18.0.1", Node: "n2" };

Deno.test("the project's node has the kept gateway, also if its report is late", async () => {
  const world = new World("new");
  world.create("back", undefined, withKeptSubnet({}, KEPT));
  world.describe("n2", { Subnets: [KEPT.Subnet] });
  world.onBack("web", {}, { Mode: { Replicated: { Replicas: 2 } } });
  await world.settleWithAgents();
  assert.equal(world.network("back").Gateways!["n2"], KEPT.Gateway);
  world.assertInside("back");
});

Deno.test("a kept subnet gives way only when a task must run on a node that uses it", async () => {
  const world = new World("new");
  world.describe("n1", { Subnets: [KEPT.Subnet] });
  world.create("back", undefined, withKeptSubnet({}, KEPT));
  world.onBack("web", {}, { Mode: { Replicated: { Replicas: 2 } } });
  await world.settleWithAgents();
  assert.deepEqual(world.network("back").Gateways, { n2: KEPT.Gateway });
  assert.deepEqual(overlaySubnets(world.store), {}, "a node that joins has no cause to warn");
  world.onBack("far", { Placement: { Constraints: ["node.id==n1"] } });
  await world.settleWithAgents();
  assert.match(subnetOf(world.network("back")), /^10\..*\/22$/);
  assert.equal(world.running().length, 3);
  world.assertInside("back");
});

Deno.test("a restore without the project's node keeps the subnet unless a node uses it", async () => {
  const spec = withKeptSubnet({ Name: "back" }, { ...KEPT, Node: "lost" });
  const [free, taken] = [new World("new"), new World("new")];
  free.perform("network.create", { spec });
  free.onBack("web");
  await free.settleWithAgents();
  assert.deepEqual(Object.values(free.network("back").Gateways!), [KEPT.Gateway]);
  taken.describe("n1", { Subnets: [KEPT.Subnet] });
  assert.match(taken.perform("network.create", { spec }).warning, /because node n1 uses/);
  assert.deepEqual(taken.network("back").Spec.Labels, {});
});

Deno.test("a project that loses its node prefers one on which its subnet is kept", async () => {
  const world = new World("new");
  world.addNode("n3", { Description: { Hostname: "n3" } });
  world.describe("n1", { Subnets: [KEPT.Subnet] });
  world.updateNode("n2", (node) => ({ ...node, Spec: { ...node.Spec, Availability: "drain" } }));
  world.create("back", undefined, withKeptSubnet({}, KEPT));
  const Labels = { "com.docker.stack.namespace": "shop", "io.fleet.rules": "compose" };
  world.onBack("shop_web", {}, { Labels });
  await world.settleWithAgents();
  assert.deepEqual(world.running().map(({ NodeID }) => NodeID), ["n3"]);
});
