/** Which paths between nodes are cut, and how the leader encrypts them. */
import assert from "node:assert/strict";
import { silentLogger } from "@/src/base/log.ts";
import { assignmentsOf, completeAssignments } from "@/src/core/dispatcher/assignments.ts";
import { findReach } from "@/src/core/dispatcher/reach.ts";
import { desiredState } from "@/src/core/network/desired.ts";
import { foreignFrames } from "@/src/core/network/nftables/foreign_frames.ts";
import { applyToPicture, EMPTY_PICTURE } from "@/src/core/network/picture.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { isCut } from "@/src/model/networks/clear_paths.ts";
import { GRACE_MS } from "@/src/features/encryption/grace.core.ts";
import { mayCarry, needsTunnel } from "@/src/features/encryption/need.core.ts";
import { problems } from "@/src/features/encryption/problems.core.ts";
import { EncryptionWatch } from "@/src/features/encryption/watch.leader.ts";
import { OPTION } from "@/src/model/networks/network.ts";
import type { OverlaySupport } from "@/src/model/nodes/node.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { setFormats } from "../../support/formats.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { migrate } from "../../support/migration.ts";
import { TestCluster } from "../../support/test_cluster.ts";

const HOME = { Addr: "192.168.1.2" };
const NAS = { Addr: "192.168.1.3" };
const RENTED = { Addr: "203.0.113.1" };

/** All nodes are on the network `net`. */
class World extends TestCluster {
  readonly clock = new ManualClock();

  constructor(nodes: Record<string, OverlaySupport>, Options: Record<string, string> = {}) {
    super();
    setFormats(this, { cluster: FORMAT });
    for (const [Hostname, Overlay] of Object.entries(nodes)) {
      this.addNode(Hostname, { Description: { Hostname, Levels: levelsFor(FORMAT), Overlay } });
    }
    const gateways = Object.keys(nodes).map((id, i) => [id, `10.0.1.${i + 2}`]);
    this.write((tx) =>
      tx.create("network", {
        ID: "net",
        Spec: { Name: "net", Driver: { Name: "overlay", Options } },
        IPAMOptions: { Config: [{ Subnet: "10.0.1.0/24" }] },
        VNI: 4097,
        Gateways: Object.fromEntries(gateways),
      })
    );
  }

  desired(nodeId: string) {
    const told = completeAssignments(assignmentsOf(this.store, nodeId), 1);
    const dataPathAddr = this.store.get("node", nodeId)!.Description!.Overlay!.Addr!;
    const facts = { nodeId, dataPathAddr, dataPathMtu: 1500, apiPort: 2377 };
    return desiredState(applyToPicture(EMPTY_PICTURE, told), facts);
  }

  /** The addresses to which the node's kernel sends frames. */
  sendsTo(nodeId: string): string[] {
    return [...new Set(this.desired(nodeId).networks[0]!.remotes.map(({ vtep }) => vtep))];
  }

  addOnNetwork(Name: string, TargetPort?: number): void {
    const Ports = TargetPort ? [{ TargetPort, PublishedPort: TargetPort }] : [];
    const Spec = { Name, TaskTemplate: { Networks: [{ Target: "net" }] } };
    this.write((tx) => tx.create("service", { ID: Name, Spec, Endpoint: { Ports } }));
  }

  enterTunnel(id: string, Addr: string): void {
    this.updateNode(id, (node) => ({
      ...node,
      Tunnel: { Key: id, Addrs: [], Mtu: 1500, Addr },
      Description: { ...node.Description, Overlay: { Addr } },
    }));
  }

  problems(): string[] {
    return [...problems(this.store)].map((one) => `${one.Severity} ${one.Subject}: ${one.WayOut}`);
  }

  /** Runs the leader's loop. No node answers it, so every trial fails. */
  lead(): AsyncDisposable {
    const stop = new AbortController();
    const leader = {
      store: this.store,
      clock: this.clock,
      logger: silentLogger,
      writer: { write: async (change: (tx: Transaction) => void) => this.write(change) },
      ask: () => Promise.reject(new Error("no answer")),
    };
    const running = new EncryptionWatch(leader as unknown as Leader).run(stop.signal);
    return {
      [Symbol.asyncDispose]: async () => {
        stop.abort();
        await running.catch(() => {});
      },
    };
  }
}

Deno.test("no frame in clear goes to or comes from a public address", () => {
  const world = new World({ home: HOME, nas: NAS, rented: RENTED });
  assert.deepEqual(world.sendsTo("home"), [NAS.Addr]);
  assert.deepEqual(world.sendsTo("rented"), []);
  assert.deepEqual(foreignFrames(world.desired("rented"), "ip"), ["udp dport { 4789 }"]);
  assert.deepEqual(foreignFrames(world.desired("home"), "ip"), [
    `udp dport { 4789 } ip saddr != { ${NAS.Addr} }`,
    `udp dport { 4789 } ip daddr != ${HOME.Addr}`,
  ]);
});

Deno.test("a path is public by the addresses that its frames have", () => {
  const behindNat = { Addr: "172.31.0.5", PublicAddr: "203.0.113.5" };
  const cases: [OverlaySupport, OverlaySupport, boolean][] = [
    [HOME, NAS, false],
    [{ Addr: "100.64.0.1" }, { Addr: "100.64.0.2" }, false],
    [behindNat, { Addr: "172.31.0.6" }, false],
    [behindNat, HOME, true],
    [RENTED, { Addr: "203.0.113.2" }, true],
    [{ Addr: "2001:db8::1" }, { Addr: "2001:db8::2" }, true],
  ];
  for (const [a, b, isPublic] of cases) {
    const world = new World({ a, b });
    const found = [needsTunnel(world.store), world.sendsTo("a").length === 0];
    assert.deepEqual(found, [isPublic, isPublic], `${a.Addr} ${b.Addr}`);
  }
  assert.equal(needsTunnel(new World({ rented: RENTED }).store), false);
});

Deno.test("an encrypted network and the tunnel open a public path, but only with both ends", () => {
  const sealed = new World({ home: HOME, rented: RENTED }, { [OPTION.encrypted]: "" });
  assert.deepEqual(sealed.sendsTo("home"), [RENTED.Addr]);
  const world = new World({ home: HOME, rented: RENTED });
  world.enterTunnel("rented", "198.19.0.1");
  assert.deepEqual(world.sendsTo("home"), []);
  world.enterTunnel("home", "198.19.0.2");
  assert.deepEqual([world.sendsTo("home"), world.problems()], [["198.19.0.1"], []]);
});

Deno.test("a network is cut at home once an HTTPS proxy shares it, and its nodes hear of that", () => {
  const world = new World({ home: HOME, nas: NAS });
  world.addOnNetwork("caddy", 443);
  assert.deepEqual([world.sendsTo("home"), needsTunnel(world.store)], [[NAS.Addr], false]);
  const reached = new Set<string>();
  world.store.onApply((changes) =>
    findReach(world.store, changes, (id, part) => part?.kind === "network" && reached.add(id))
  );
  world.addOnNetwork("wiki");
  assert.deepEqual([world.sendsTo("home"), needsTunnel(world.store)], [[], true]);
  assert.deepEqual([...reached], ["home", "nas"]);
  assert.deepEqual(world.problems(), ["error network net: fleet network wireguard on"]);
});

Deno.test("traffic moves into the tunnel only if no working path is lost", () => {
  const { store } = new World({ home: HOME, nas: NAS, rented: RENTED });
  const carries = (paths: Record<string, string[]>): boolean => {
    const ends = Object.entries(paths).map(([id, others]) =>
      [id, { Routes: others.map((NodeID) => ({ NodeID, Path: "direct" as const })) }] as const
    );
    return mayCarry(store, new Map(ends));
  };
  assert.equal(carries({}), false);
  assert.equal(carries({ home: ["rented"], rented: ["home"] }), false);
  assert.equal(carries({ home: ["nas"], nas: ["home"] }), false);
  assert.equal(carries({ home: ["nas", "rented"], nas: ["home"], rented: ["home"] }), true);
});

Deno.test("the leader tries WireGuard, and leaves a person's off alone while its need lasts", async () => {
  const world = new World({ home: HOME, rented: RENTED });
  await using _ = world.lead();
  await world.clock.advance(2_000);
  assert.equal(clusterOf(world.store)?.Tunnel?.Carries, false);
  assert.match(world.problems().join(), /^error rented: open UDP port 4788/);
  world.perform("cluster.wireguard-off", {});
  await world.clock.advance(60_000);
  assert.deepEqual(world.problems(), ["error rented: fleet network wireguard on"]);
  world.write((tx) => tx.remove("node", "rented"));
  await world.clock.advance(2_000);
  world.addNode("other", { Description: { Levels: levelsFor(FORMAT), Overlay: RENTED } });
  await world.clock.advance(2_000);
  assert.equal(clusterOf(world.store)?.Tunnel?.Carries, false);
});

Deno.test("an upgrade cuts no path until five minutes after both of its nodes have this version", async () => {
  const world = new World({ home: HOME, rented: RENTED });
  setFormats(world, { cluster: 7, rented: 7 });
  assert.deepEqual(world.sendsTo("home"), [RENTED.Addr]);
  migrate(world);
  await using _ = world.lead();
  await world.clock.advance(3 * GRACE_MS);
  assert.deepEqual(world.sendsTo("home"), [RENTED.Addr]);
  assert.match(world.problems().join(), /^warning rented/);
  setFormats(world, { rented: FORMAT });
  await world.clock.advance(GRACE_MS - 10_000);
  assert.deepEqual(world.sendsTo("home"), [RENTED.Addr]);
  await world.clock.advance(30_000);
  assert.deepEqual(world.sendsTo("home"), []);
  assert.match(world.problems().join(), /^error rented/);
});

Deno.test("an upgrade never cuts off a home's own proxy, although WireGuard does not work", async () => {
  const world = new World({ home: HOME, nas: NAS });
  world.addOnNetwork("caddy", 443);
  world.addOnNetwork("wiki");
  setFormats(world, { cluster: 7 });
  migrate(world);
  await using _ = world.lead();
  await world.clock.advance(3 * GRACE_MS);
  assert.deepEqual([world.sendsTo("home"), world.sendsTo("nas")], [[NAS.Addr], [HOME.Addr]]);
  assert.match(world.problems().join(), /^warning network net: open UDP port 4788/);

  // The exception ends with the first success, and holds for no other path.
  const cutAt = (id: string) =>
    isCut(world.store, world.store.get("node", "home")!, world.store.get("node", id)!, true);
  world.addNode("new", { Description: { Overlay: { Addr: "192.168.1.4" } } });
  assert.deepEqual([cutAt("nas"), cutAt("new")], [false, true]);
  world.enterTunnel("nas", "198.19.0.2");
  await world.clock.advance(10_000);
  assert.equal(world.store.get("node", "nas")!.KeepsPrivatePaths, undefined);
});
