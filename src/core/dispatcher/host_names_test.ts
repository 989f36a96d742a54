import assert from "node:assert/strict";
import { matches, parseConstraints } from "../../model/services/constraint.ts";
import type { Node } from "../../model/nodes/node.ts";
import type { ControlContext } from "../control/context.ts";
import { removeNode, updateNode } from "../control/nodes.ts";
import { MemoryStore } from "../store/memory_store.ts";
import { Transaction } from "../store/transaction.ts";
import { dropOtherManagers } from "../../roles/manager/force_new_cluster.ts";
import { Sessions } from "./sessions.ts";
import { decodeChanges, encodeChanges } from "@/tests/support/codec.ts";
import { FEATURES } from "../../wiring/features.ts";

const NOW = { wallMs: Date.UTC(2026, 0, 1), monotonicMs: 0 };

/**
 * A test cluster that uses the real sessions, control methods and store. A node is created when it
 * opens its first session.
 */
class Cluster {
  readonly store = new MemoryStore(FEATURES);
  readonly #sessions = new Sessions();

  constructor() {
    this.#write((tx) =>
      tx.create("cluster", {
        ID: "c",
        Spec: {},
        RootCA: { CACert: "", JoinTokens: { Worker: "", Manager: "" } },
      })
    );
  }

  #write(change: (tx: Transaction) => void): number {
    const tx = new Transaction(this.store, NOW.wallMs);
    change(tx);
    const changes = decodeChanges(encodeChanges(tx.changes()));
    if (changes.length > 0) this.store.apply(this.store.index + 1, changes);
    return changes.length;
  }

  /**
   * Reports a host name for the machine of node `nodeId`; returns the number of changed objects.
   */
  says(nodeId: string, Hostname: string | undefined): number {
    return this.#write((tx) => {
      if (!tx.get("node", nodeId)) {
        tx.create("node", { ID: nodeId, Spec: {}, Role: "worker", Status: { State: "unknown" } });
      }
      const hello = {
        nodeId,
        sessionId: "s",
        description: { ...(Hostname === undefined ? {} : { Hostname }), Engine: { Labels: {} } },
        addr: "10.0.0.1",
      };
      for (const change of this.#sessions.open(tx, hello, NOW)) tx.perform(change);
    });
  }

  change(nodeId: string, fields: Partial<Node>): void {
    this.#write((tx) => tx.update("node", { ...this.node(nodeId), ...fields }));
  }

  rename(id: string, Name: string): void {
    const { Spec, Version } = this.node(id);
    const args = { id, version: Version.Index, spec: { ...Spec, Name } };
    this.#write((tx) => updateNode({ tx, managers: [] } as unknown as ControlContext, args));
  }

  /** Reduces the cluster to one manager, as `fleet restore` and `fleet recover` do. */
  recover(id: string): void {
    this.#write((tx) => dropOtherManagers(tx, id));
  }

  remove(id: string): void {
    const context = { nowMs: NOW.wallMs, managers: [] };
    this.#write((tx) =>
      removeNode({ ...context, tx } as unknown as ControlContext, { id, force: true })
    );
  }

  node = (id: string): Node => this.store.get("node", id)!;
  name = (id: string) => this.node(id).Description?.Hostname;
  fits = (id: string, expression: string) =>
    matches(parseConstraints([expression])[0]!, this.node(id));
}

Deno.test("a worker with a new host name gets no task that is meant for that name", () => {
  const cluster = new Cluster();
  cluster.says("a", "h1");
  cluster.says("b", "h2");
  for (const name of ["vault", "h1", "VAULT"]) {
    cluster.says("b", name);
    assert.equal(cluster.name("b"), "h2");
    assert.equal(cluster.node("b").ReportedHostname, name);
    assert.ok(!cluster.fits("b", `node.hostname==${name}`));
  }
  assert.equal(cluster.says("b", "VAULT"), 0, "the same name again is no change");
  cluster.says("b", "h2");
  assert.equal(cluster.node("b").ReportedHostname, undefined);
  cluster.says("b", undefined);
  assert.equal(cluster.name("b"), "h2");
});

Deno.test("a user can accept a machine's new host name as the node's name", () => {
  const cluster = new Cluster();
  cluster.says("a", "h1");
  cluster.says("b", "h2");
  cluster.says("a", "kitchen");
  cluster.rename("a", "kitchen");
  assert.ok(cluster.fits("a", "node.hostname==kitchen"));
  assert.equal(cluster.node("a").ReportedHostname, undefined);
  // The user can also rename the node first, and the machine afterwards.
  cluster.rename("b", "garden");
  assert.equal(cluster.name("b"), "h2");
  cluster.says("b", "garden");
  assert.ok(cluster.fits("b", "node.hostname==garden"));
  cluster.says("b", "h1");
  assert.throws(() => cluster.rename("b", "kitchen"), /the name kitchen is taken by node a;/);
});

Deno.test("a second machine with the same host name gets a name of its own", () => {
  const cluster = new Cluster();
  for (const id of ["a", "b", "c"]) cluster.says(id, "raspberrypi");
  assert.deepEqual(["a", "b", "c"].map(cluster.name), [
    "raspberrypi",
    "raspberrypi-2",
    "raspberrypi-3",
  ]);
  cluster.change("a", { Status: { State: "down" } });
  cluster.says("d", "RaspberryPi");
  assert.equal(cluster.name("d"), "RaspberryPi-4", "a node that is down keeps its name");
  assert.throws(() => cluster.rename("d", "raspberrypi"), /is down: remove that one first/);
  cluster.remove("a");
  cluster.rename("d", "RaspberryPi");
  assert.ok(cluster.fits("d", "node.hostname==raspberrypi"));
});

Deno.test("a machine that left, or whose node was removed, can join again under its name", () => {
  const cluster = new Cluster();
  cluster.says("a", "h1");
  cluster.says("b", "h2");
  cluster.change("b", { HostnameReleased: true });
  cluster.says("c", "h2");
  assert.equal(cluster.name("c"), "h2");
  // The machine that left comes back with its old certificate, so it is still node b. It now
  // reports the host name `vault`, but that does not rename the node. Node b becomes `h2-2`,
  // because node c has taken `h2`.
  cluster.says("b", "vault");
  assert.equal(cluster.name("b"), "h2-2");
  assert.equal(cluster.node("b").HostnameReleased, undefined);
  cluster.remove("c");
  cluster.says("d", "h2");
  assert.equal(cluster.name("d"), "h2");
});

Deno.test("a machine that left and joins again has one entry, without its old labels", () => {
  const cluster = new Cluster();
  cluster.says("a", "h1");
  cluster.says("b", "h2");
  cluster.change("b", { Spec: { Labels: { vault: "yes" } } });
  // Node b has left the cluster but is not marked as down yet. Another machine may take b's host
  // name, but b's node object stays in the store.
  cluster.change("b", { HostnameReleased: true });
  cluster.says("c", "h2");
  assert.ok(cluster.store.get("node", "b"));
  cluster.change("b", { Status: { State: "down" } });
  cluster.change("c", { HostnameReleased: true, Status: { State: "down" } });
  cluster.says("d", "H2");
  assert.deepEqual([...cluster.store.all("node")].map(({ ID }) => ID).sort(), ["a", "d"]);
  assert.equal(cluster.node("d").Spec.Labels, undefined);
  const [{ BlockedNodes = {} } = {}] = [...cluster.store.all("cluster")];
  assert.deepEqual(Object.keys(BlockedNodes).sort(), ["b", "c"], "their certificates are refused");
});

Deno.test("after a recovery, a worker that is off keeps its entry when its name is taken", () => {
  const cluster = new Cluster();
  cluster.says("a", "h1");
  for (const id of ["b", "c"]) cluster.says(id, `raspberry-${id}`);
  cluster.change("c", { Role: "manager", Spec: { Role: "manager" } });
  cluster.recover("a");
  for (const id of ["b", "c"]) cluster.change(id, { Status: { State: "down" } });
  cluster.says("d", "raspberry-b");
  assert.equal(cluster.name("d"), "raspberry-b");
  assert.ok(cluster.store.get("node", "b"), "its entry is gone, and its certificate refused");
  cluster.says("b", "raspberry-b");
  assert.equal(cluster.name("b"), "raspberry-b-2", "it is a node as before");
  // After a recovery, a former manager such as node c must join again as a new node. Node e has c's
  // host name, so it is taken to be the same machine and replaces c.
  cluster.says("e", "raspberry-c");
  assert.equal(cluster.store.get("node", "c"), undefined);
});
