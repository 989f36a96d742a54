/** Which ports answer at a node's public address, and which nodes a port leads to. */
import assert from "node:assert/strict";
import { labelsOfJoiner, previewJoin } from "@/src/core/control/node_mesh.ts";
import {
  assignmentsOf,
  completeAssignments,
  type Part,
  refreshParts,
} from "@/src/core/dispatcher/assignments.ts";
import { findReach } from "@/src/core/dispatcher/reach.ts";
import { desiredState } from "@/src/core/network/desired.ts";
import { applyToPicture, EMPTY_PICTURE } from "@/src/core/network/picture.ts";
import { carriedRuleChecks, publicPortChecks } from "@/src/core/problems/public_ports.ts";
import {
  internetAddresses,
  internetAddressesOf,
  lanAddressOf,
  publicSide,
} from "@/src/model/networks/internet_addresses.ts";
import type { Node, OverlaySupport } from "@/src/model/nodes/node.ts";
import { meshOf, type PublicPorts } from "@/src/model/ports/node_mesh.ts";
import type { PortConfig } from "@/src/model/services/service_spec.ts";
import { TestCluster } from "../../support/test_cluster.ts";
import type { Assignment } from "@/src/model/calls/session.ts";
import { chosenAs } from "@/src/model/ports/exposure.ts";
import { appAddress } from "@/src/features/floating/model/app_address.ts";
import { closedNotes } from "@/src/model/ports/public_ports.ts";

const PUBLIC = "203.0.113.1";

const ROOT = { CACert: "", CACertHash: "", JoinTokens: { Worker: "", Manager: "" } };
const SHOP = { "com.docker.stack.namespace": "shop" };
const RENTED = { rented: [PUBLIC] };

/** The first node is the founder. Each node's assignments follow the store as in a session. */
class World extends TestCluster {
  readonly #told = new Map<string, Map<string, Assignment>>();

  constructor(nodes: Record<string, string[]> = { home: [], ...RENTED }) {
    super();
    this.store.onApply((changes) =>
      findReach(this.store, changes, (id, part) => this.#tell(id, part))
    );
    for (const [id, addresses] of Object.entries(nodes)) {
      this.addNode(id, { Status: { State: "ready", Addr: addresses[0] ?? "192.168.1.5" } });
      this.address(id, addresses);
    }
    const ids = Object.keys(nodes);
    this.write((tx) => {
      const Founder = chosenAs(tx, tx.get("node", ids[0]!)!);
      tx.create("cluster", { ID: "c", Spec: {}, RootCA: ROOT, Founder });
      tx.create("network", {
        ID: "mesh",
        Spec: { Name: "ingress", Ingress: true, Driver: { Name: "overlay" } },
        VNI: 4096,
        Gateways: Object.fromEntries(ids.map((id, i) => [id, `10.0.0.${i + 1}`])),
      });
    });
  }

  #tell(nodeId: string, part?: Part): void {
    const told = this.#told.get(nodeId);
    if (part && told) refreshParts(told, this.store, { nodeId, [part.kind]: [part.id] }, 0);
    else this.#told.set(nodeId, assignmentsOf(this.store, nodeId));
  }

  address(Hostname: string, InternetAddrs: string[], Subnets6: string[] = []): void {
    const Description = { Hostname, Overlay: { InternetAddrs, Subnets6 } };
    this.updateNode(Hostname, (node) => ({ ...node, Description }));
  }

  /** The ports that the node was told to close. */
  closedOn(nodeId: string): string {
    const ports = [...this.#told.get(nodeId)!.values()]
      .flatMap((item) => item.kind === "limits" ? item.ports : [])
      .filter(({ closed }) => closed).sort((a, b) => a.published - b.published);
    return ports.map((port) => `${port.published}${port.closed === "ipv4" ? " ipv4" : ""}`).join();
  }

  block(nodeId: string, Clients: string[], Fingerprint?: number): void {
    const Doubtful = Fingerprint === undefined
      ? {}
      : { Doubtful: { Clients: ["::-ffff::"], Fingerprint } };
    const Overlay = { Blocked: [{ Ports: ["tcp/11"], Clients, ...Doubtful }] };
    this.updateNode(nodeId, (node) => ({ ...node, Description: { Hostname: nodeId, Overlay } }));
  }

  /** The clients that the node was told to refuse. */
  blockedOn(nodeId: string): string {
    return [...this.#told.get(nodeId)!.values()]
      .flatMap((item) => item.kind === "limits" ? item.ports : [])
      .flatMap(({ blocked = [] }) => blocked).join();
  }

  edit(port: number, labels: Record<string, string>, ...Constraints: string[]): void {
    const service = this.service(`s${port}`);
    const TaskTemplate = { ...service.Spec.TaskTemplate, Placement: { Constraints } };
    const Spec = { ...service.Spec, Labels: labels, TaskTemplate };
    this.write((tx) => tx.update("service", { ...service, Spec }));
  }

  put(stack: string, nodeId: string): void {
    const Chosen = chosenAs(this.store, this.store.get("node", nodeId)!);
    this.write((tx) => tx.create("stack", { ID: stack, Rules: "compose", Data: [], Chosen }));
  }

  /** A service that is named after its port, with one task on `NodeID`. */
  publish(
    NodeID: string,
    port: number,
    more: PortConfig = {},
    source = "masquerade",
    at = "",
  ): void {
    const [ID, Ports] = [`s${port}`, [{ PublishedPort: port, TargetPort: 80, ...more }]];
    const ContainerSpec = { Labels: at ? { "fleet.ports": `${at}:${port}:80` } : {} };
    const Labels = { "fleet.source": source };
    const Spec = { Name: ID, Labels, TaskTemplate: { ContainerSpec }, EndpointSpec: { Ports } };
    this.write((tx) => {
      tx.create("service", { ID, Spec, Endpoint: { Ports } });
      tx.create("task", {
        ...{ ID: `t${port}`, ServiceID: ID, NodeID, Spec: {}, EndpointSpec: { Ports } },
        ...{ DesiredState: "running", Status: { State: "running" } },
        NetworksAttachments: [{ NetworkID: "mesh", Addresses: [`10.0.0.${port}/24`] }],
      });
    });
  }

  label(id: string, value: string, more: Record<string, string> = {}): void {
    const { Version, Spec } = this.store.get("node", id)!;
    const spec = { ...Spec, Labels: { "fleet.mesh": value, ...more } };
    this.perform("node.update", { id, version: Version.Index, spec });
  }

  checks(): string {
    return JSON.stringify([...publicPortChecks(this.store)]);
  }
}

function withEachKindOfPort(): World {
  const world = new World();
  world.publish("rented", 10);
  world.publish("home", 11);
  world.publish("home", 12, { Protocol: "sctp" });
  world.publish("home", 13, {}, "proxy");
  world.publish("home", 14, {}, "preserve", PUBLIC);
  world.publish("home", 15, {}, "masquerade", "127.0.0.1");
  world.publish("home", 16, {}, "node-local");
  world.publish("home", 17, { PublishMode: "host" });
  world.publish("home", 100, { Protocol: "udp", Count: 100 });
  return world;
}

Deno.test("a machine is public by its own or its advertised address", () => {
  const found = (advertised: string, ...own: string[]): string =>
    internetAddresses(own.map((address) => ({ name: "eth0", address })), advertised).join();
  for (
    const own of ["192.168.1.5", "100.64.0.1", "169.254.0.1", "127.0.0.1", "fd00::1", "fe80::1"]
  ) {
    assert.equal(found(own, own), "");
  }
  assert.equal(found("192.168.1.5", "192.168.1.5", "2001:db8::5"), "");
  assert.equal(found("10.0.0.1", "10.0.0.1", PUBLIC), PUBLIC);
  assert.equal(found(PUBLIC, "10.0.0.1"), `${PUBLIC},10.0.0.1`);
  assert.equal(found("100.64.0.1", "100.64.0.1", "2001:db8::5"), "2001:db8::5");
  const older = (Addr: string): Node =>
    ({ Description: { Overlay: { Addr } }, Status: { Addr: PUBLIC } }) as Node;
  assert.deepEqual([PUBLIC, "192.168.1.5"].map(older).map(internetAddressesOf), [[PUBLIC], []]);
});

Deno.test("a node has an address in its LAN only if the managers see its router", () => {
  const found = (Addr: string, ...Addrs: readonly string[]): string | undefined =>
    lanAddressOf({ Status: { Addr }, Tunnel: { Addrs } } as Node);
  assert.equal(found(PUBLIC, "192.168.1.5"), "192.168.1.5");
  assert.equal(found(PUBLIC, "10.0.0.1", PUBLIC), undefined);
  assert.equal(found("203.0.113.2", PUBLIC, "10.0.0.1"), undefined);
  assert.equal(found(PUBLIC), undefined);
});

Deno.test("only an interface of a home's LAN keeps its IPv6 addresses open", () => {
  const side = (...own: string[]) =>
    publicSide(own.map((address) => ({ name: "eth0", address })), own[0]!);
  assert.deepEqual(side("192.168.1.5", "2001:db8::5").homeInterfaces, ["eth0"]);
  assert.deepEqual(side("10.0.0.1", PUBLIC, "2001:db8::5").homeInterfaces, []);
  assert.deepEqual(side("2001:db8::5"), { isPublic: true, hasIPv4: false, homeInterfaces: [] });
});

Deno.test("a node closes all ports that name no address, also those of its own tasks", () => {
  const world = withEachKindOfPort();
  world.publish("rented", 18, { PublishMode: "host" });
  assert.equal(world.closedOn("rented"), "10,11,12,13,16,18,100");
  assert.equal(world.closedOn("home"), "");
  assert.match(world.checks(), /closed at its public address 203.0.113.1, .*: 10\/tcp \(s10\), 11/);
});

Deno.test("a node closes the ports before it has a public address", () => {
  const world = new World({ home: [], later: [] });
  world.publish("later", 11);
  assert.equal(world.closedOn("later"), "11");
  assert.equal(world.checks(), "[]");
});

Deno.test("the labels of a service and of a node open ports, until they are removed", () => {
  const world = new World();
  world.publish("home", 11);
  world.publish("rented", 12, { PublishMode: "host" });
  world.edit(11, { "fleet.open": "other, rented" });
  assert.equal(world.closedOn("rented"), "12");
  world.edit(12, { "io.fleet.open": "all" });
  assert.equal(world.closedOn("rented"), "");
  for (const port of [11, 12]) world.edit(port, { "fleet.open": "other" });
  assert.equal(world.closedOn("rented"), "11,12");
  world.label("rented", "all");
  assert.equal(world.closedOn("rented"), "");
  world.label("rented", "local");
  assert.equal(world.closedOn("rented"), "11,12");
});

Deno.test("a constraint opens a node only if it chooses public nodes", () => {
  const world = new World();
  world.publish("rented", 11);
  world.label("rented", "local", { edge: "yes" });
  const closedWith = (constraint: string): string => {
    world.edit(11, {}, constraint);
    return world.closedOn("rented");
  };
  assert.equal(closedWith("node.hostname==rented"), "");
  assert.equal(world.closedOn("home"), "11");
  assert.equal(closedWith("node.hostname!=home"), "11");
  assert.equal(closedWith("node.role==worker"), "11");
  assert.equal(closedWith("node.labels.edge==yes"), "");
  world.label("home", "local", { edge: "yes" });
  assert.equal(world.closedOn("rented"), "11");
});

Deno.test("an app is open on the machine on which the owner has put it, and on no other", () => {
  const world = new World({ home: [], ...RENTED, other: ["203.0.113.2"] });
  world.publish("home", 11);
  world.edit(11, SHOP);
  world.put("shop", "rented");
  assert.deepEqual(["rented", "other"].map((id) => world.closedOn(id)), ["", "11"]);
});

Deno.test("a cluster that began in public closes only the apps that the owner has put at home", () => {
  const world = new World({ ...RENTED, other: ["203.0.113.2"], home: [] });
  for (const port of [11, 12, 13]) world.publish("home", port);
  assert.equal(world.closedOn("other"), "");
  world.edit(12, {}, "node.hostname==home");
  world.edit(13, SHOP);
  world.put("shop", "home");
  assert.deepEqual(["rented", "other"].map((id) => world.closedOn(id)), ["12,13", "12,13"]);
  world.write((tx) => ["rented", "home"].forEach((id) => tx.remove("node", id)));
  assert.equal(world.closedOn("other"), "12,13");
});

Deno.test("a cluster that began in public stays open for the backends in its private network", () => {
  const world = new World({ ...RENTED, backend: [], home: [] });
  const describe = (Hostname: string, Overlay: OverlaySupport): void =>
    world.updateNode(Hostname, (node) => ({ ...node, Description: { Hostname, Overlay } }));
  describe("rented", { InternetAddrs: [PUBLIC], Subnets: ["10.1.0.0/24"] });
  describe("backend", { InternetAddrs: [], Addr: "10.1.0.2" });
  describe("home", { InternetAddrs: [], Addr: "192.168.1.5" });
  for (const port of [11, 12, 13]) world.publish("backend", port);
  world.edit(11, {}, "node.hostname==backend");
  world.edit(12, {}, "node.hostname==home");
  world.edit(13, SHOP);
  world.put("shop", "backend");
  assert.equal(world.closedOn("rented"), "12");
});

Deno.test("a home that has only IPv6, or advertises its router, is no public cluster", () => {
  for (const own of [["2001:db8::1"], ["198.51.100.1", "192.168.1.5"]]) {
    const world = new World({
      first: own,
      second: ["2001:db8::2"],
      far: ["2001:db8:9::1"],
      ...RENTED,
    });
    world.publish("first", 11);
    world.address("first", own, ["2001:db8::/64"]);
    const closed = ["first", "second", "far", "rented"].map((id) => world.closedOn(id));
    assert.deepEqual(closed, ["", "11 ipv4", "11", "11"]);
  }
});

Deno.test("a service whose ports no node can close stays off a public node", async () => {
  const world = new World({ home: [], ...RENTED, later: [] });
  world.write((tx) =>
    tx.create("network", {
      ID: "h",
      Spec: { Name: "host", Driver: { Name: "host" }, Scope: "local" },
    })
  );
  const Spec = { ContainerSpec: { Image: "x" } };
  world.addService({
    Name: "exporter",
    Mode: { Global: {} },
    TaskTemplate: { ...Spec, Networks: [{ Target: "h" }] },
  });
  world.addService({
    Name: "any",
    Mode: { Replicated: { Replicas: 3 } },
    TaskTemplate: Spec,
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishMode: "host" }] },
  });
  const nodesOf = async (id: string): Promise<string> => {
    await world.advance(60_000);
    const wanted = world.tasks(id).filter(({ DesiredState }) => DesiredState === "running");
    return [...new Set(wanted.map(({ NodeID }) => NodeID))].sort().join();
  };
  assert.deepEqual([await nodesOf("exporter"), await nodesOf("any")], ["home,later", "home,later"]);
  world.address("later", ["203.0.113.2"]);
  assert.deepEqual([await nodesOf("exporter"), await nodesOf("any")], ["home", "home"]);
  assert.match(world.checks(), /kept away.*fleet.open=later: any, exporter/);
  world.label("rented", "all");
  assert.equal(await nodesOf("exporter"), "home,rented");
});

Deno.test("status names an address that answers, and says how to open the closed one", () => {
  const world = new World();
  world.publish("rented", 11);
  const told = (): unknown[] => {
    const services = [world.service("s11")];
    return [appAddress(world.store, services), ...closedNotes(world.store, services)];
  };
  assert.deepEqual(told(), [
    "http://192.168.1.5:11",
    's11 is closed at 203.0.113.1, the public address of rented; to open it there, run "fleet service update --label-add fleet.open=rented s11"',
  ]);
  world.setNodeState("home", "down");
  assert.equal(told()[0], undefined);
  world.edit(11, { "fleet.open": "rented" });
  assert.deepEqual(told(), ["http://203.0.113.1:11"]);
});

Deno.test("a node with fleet.mesh=local leads ports only to its own tasks", () => {
  const world = withEachKindOfPort();
  const open = (nodeId: string): string => {
    const told = completeAssignments(assignmentsOf(world.store, nodeId), 1);
    const facts = { nodeId, dataPathAddr: "10.1.0.1", dataPathMtu: 1500, apiPort: 2377 };
    return desiredState(applyToPicture(EMPTY_PICTURE, told), facts).published
      .filter(({ reals }) => reals.length > 0).map(({ published }) => published).join();
  };
  assert.equal(open("rented"), "10,11,12,13,14,15,100");
  world.label("rented", "local");
  assert.deepEqual([open("rented"), open("home")], ["10", "10,11,12,13,14,15,16,100"]);
});

Deno.test("the label is refused where it would close nothing", () => {
  assert.throws(() => new World().label("rented", "locl"), /local or all/);
  assert.throws(
    () => new World().label("rented", "all", { "io.fleet.mesh": "local" }),
    /one value/,
  );
});

Deno.test("a join opens ports only on request, and none that its token closes", () => {
  const world = new World({ home: [] });
  world.publish("home", 11);
  const joined = (choice?: PublicPorts, labels = {}, internetAddrs = [PUBLIC]): string => {
    const joiner = { labels, internetAddrs, choice };
    return [meshOf(labelsOfJoiner(joiner)), ...previewJoin(world.store, joiner).Offers].join();
  };
  assert.equal(joined(), "");
  assert.equal(joined("close"), "local");
  assert.equal(joined("keep"), "all,the new node would answer at 203.0.113.1 for 11/tcp (s11)");
  assert.equal(joined("keep", { "fleet.mesh": "local" }), "local");
  assert.equal(joined("keep", {}, []), "");
});

Deno.test("the firewall of an app's machine holds on the others, also after a drain", () => {
  const world = new World({ a: [], b: [], c: [] });
  world.block("c", ["192.0.2.3"]);
  world.block("a", ["192.0.2.1"]);
  world.publish("a", 11);
  assert.deepEqual(["a", "b"].map((id) => world.blockedOn(id)), ["", "192.0.2.1"]);
  world.block("a", ["192.0.2.2"]);
  assert.equal(world.blockedOn("b"), "192.0.2.2");

  const offer = (Availability: "active" | "drain"): void =>
    world.updateNode("a", (node) => ({ ...node, Spec: { Availability } }));
  offer("drain");
  world.write((tx) =>
    tx.update("task", { ...tx.get("task", "t11")!, Status: { State: "shutdown" } })
  );
  assert.equal(world.blockedOn("b"), "192.0.2.2");
  world.edit(11, { "fleet.open": "b" });
  assert.deepEqual(["b", "c"].map((id) => world.blockedOn(id)), ["", "192.0.2.2"]);
  offer("active");
  assert.equal(world.blockedOn("c"), "");
});

Deno.test("a rule that fleet cannot read closes the nodes that lack it, and the doctor says so", () => {
  const world = new World({ a: [], b: [] });
  world.publish("a", 11);
  world.block("a", [], 1);
  world.block("b", [], 2);
  const said = (): string => JSON.stringify([...carriedRuleChecks(world.store)]);
  assert.equal(world.blockedOn("b"), "::-ffff::");
  assert.match(said(), /refuses every client that the firewall of a may block.*same rules on b/);
  world.block("b", [], 1);
  assert.deepEqual([world.blockedOn("b"), said()], ["", "[]"]);
});
