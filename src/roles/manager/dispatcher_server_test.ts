import assert from "node:assert/strict";
import { link } from "@/tests/sim/control/link.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { messageOf } from "../../base/errors.ts";
import { Group } from "../../base/group.ts";
import { silentLogger } from "../../base/log.ts";
import { SeededRandom } from "../../base/random.ts";
import { initialClusterSpec } from "../../core/control/cluster.ts";
import { makeRoom } from "@/src/features/domains/core/domains.ts";
import type { Certificate } from "@/src/features/domains/model/certificate.ts";
import type { Assignments, FromDispatcher } from "../../model/calls/session.ts";
import { DispatcherServer } from "./dispatcher_server.ts";
import type { Writer } from "./writer.ts";

/** A dispatcher whose writes wait until the test commits them. */
class Bench {
  readonly clock = new ManualClock();
  readonly cluster = new TestCluster();
  readonly group = new Group();
  readonly #random = new SeededRandom(1);
  /** Each function commits one waiting write. */
  readonly writes: (() => void)[] = [];
  /** The errors with which sessions have ended. */
  readonly refusals: string[] = [];
  readonly server: DispatcherServer;
  /** The nodes' ends of their newest streams. */
  readonly agents = new Map<string, ReturnType<typeof link>["agent"]>();

  constructor(limits: { maxWaitingWrites?: number } = {}) {
    this.server = new DispatcherServer({
      ...limits,
      store: this.cluster.store,
      writer: {
        write: (run: Parameters<TestCluster["write"]>[0]) =>
          new Promise<void>((resolve) => this.writes.push(() => resolve(this.cluster.write(run)))),
      } as Writer,
      clock: this.clock,
      random: this.#random,
      logger: silentLogger,
      managers: () => [{ nodeId: "leader", addr: "192.0.2.1:2377" }],
    });
  }

  /** Adds a node if it is new, and sends its hello. Returns the assignments that it gets. */
  connect(nodeId: string, remoteAddress = ""): Assignments[] {
    if (!this.cluster.store.get("node", nodeId)) this.cluster.addNode(nodeId);
    const { agent, manager } = link(this.clock, this.#random, nodeId, () => true);
    this.agents.set(nodeId, agent);
    const told: Assignments[] = [];
    agent.onMessage = (raw) => {
      const message = raw as FromDispatcher;
      if (message.type === "assignments") told.push(message.assignments);
    };
    const { peer, signal } = manager;
    this.server.serveSession(manager, { route: "", peer, remoteAddress, signal })
      .catch((error: unknown) => this.refusals.push(messageOf(error)));
    void agent.send({ type: "hello", description: { Hostname: nodeId } });
    return told;
  }

  async commitAll(): Promise<void> {
    while (this.writes.length > 0) {
      for (const commit of this.writes.splice(0)) commit();
      await this.clock.advance(50);
    }
  }
}

Deno.test("a task that is assigned while the hello is being stored comes with the complete set", async () => {
  const bench = new Bench();
  const assign = async (id: string) => {
    const task = makeTask(id, { NodeID: "a", Status: { State: "assigned" } });
    bench.cluster.write((tx) => tx.create("task", task));
    await bench.clock.advance(50);
  };
  bench.server.start(bench.group);
  const told = bench.connect("a");
  await bench.clock.advance(50);
  await assign("t1");
  await bench.commitAll();
  await assign("t2");
  assert.deepEqual(told.map(({ kind }) => kind), ["complete", "incremental"]);
  await bench.group.stop();
});

Deno.test("many hellos at once do not fill the writer's queue, and all are answered", async () => {
  const bench = new Bench();
  const nodes = Array.from({ length: 900 }, (_, i) => bench.connect(`n${i}`));
  await bench.clock.advance(50);
  assert.equal(bench.writes.length, 800);
  await bench.commitAll();
  assert.ok(nodes.every((told) => told.length === 1));
});

Deno.test("hellos are refused while too many writes wait, and accepted again afterwards", async () => {
  const bench = new Bench({ maxWaitingWrites: 3 });
  for (let i = 0; i < 805; i++) bench.connect(`n${i}`);
  await bench.clock.advance(50);
  assert.deepEqual(bench.refusals, Array(2).fill("the leader is busy; try again later"));
  await bench.commitAll();
  const told = bench.connect("late");
  await bench.clock.advance(50);
  await bench.commitAll();
  assert.equal(told.length, 1);
});

Deno.test("a node without networks loses the certificates when the proxy makes room for a service", async () => {
  const bench = new Bench();
  const { cluster, clock } = bench;
  cluster.write((tx) => {
    tx.create("cluster", {
      ID: "cluster",
      Spec: initialClusterSpec(undefined),
      RootCA: { CACert: "", JoinTokens: { Worker: "", Manager: "" } },
      Web: { ServiceID: "proxy" },
    });
    const certificate = { ID: "c1", Spec: { Name: "a.example" }, Chain: "chain", Key: "key" };
    tx.create("certificate", certificate as Certificate);
    tx.create("task", makeTask("t1", { NodeID: "a", ServiceID: "proxy" }));
  });
  bench.server.start(bench.group);
  const told = bench.connect("a");
  await clock.advance(50);
  await bench.commitAll();
  assert.deepEqual(told[0]?.update.map(({ kind }) => kind), [
    "task",
    "web",
    "certificate",
    "stamp",
  ]);
  const Ports = [{ TargetPort: 80, PublishedPort: 80, PublishMode: "host" }] as const;
  cluster.write((tx) => makeRoom({ tx }, { EndpointSpec: { Ports } }, "traefik"));
  cluster.write((tx) => tx.update("task", { ...tx.get("task", "t1")!, DesiredState: "remove" }));
  await clock.advance(50);
  const removed = told.flatMap(({ remove }) => remove.map(({ kind }) => kind));
  assert.deepEqual(removed, ["web", "certificate"]);
  await bench.group.stop();
});

Deno.test("a manager that connects to itself by loopback keeps its advertised address", async () => {
  for (
    const [nodeId, remote, expected] of [
      ["leader", "127.0.0.1:40000", "192.0.2.1"],
      ["leader", "[::1]:40000", "192.0.2.1"],
      ["leader", "[::ffff:127.0.0.1]:40000", "192.0.2.1"],
      ["leader", "192.0.2.7:40000", "192.0.2.7"],
      ["worker", "127.0.0.1:40000", "127.0.0.1"],
    ] as const
  ) {
    const bench = new Bench();
    bench.connect(nodeId, remote);
    await bench.clock.advance(50);
    await bench.commitAll();
    assert.equal(bench.cluster.store.get("node", nodeId)?.Status.Addr, expected, remote);
  }
});

Deno.test("a refused report ends no session, and hides no other report", async () => {
  const bench = new Bench();
  const task = makeTask("t1", { NodeID: "a", Status: { State: "assigned" } });
  bench.cluster.write((tx) => tx.create("task", task));
  bench.connect("a");
  await bench.clock.advance(50);
  await bench.commitAll();
  const agent = bench.agents.get("a")!;
  const acks: unknown[] = [];
  agent.onMessage = (raw) => void ((raw as FromDispatcher).type === "ack" && acks.push(raw));
  const updates = ["king", "running"].map((State) => ({ taskId: "t1", status: { State } }));
  for (
    const message of [
      { type: "hello", description: { Overlay: { Addr: "none" } } },
      { type: "of a later version" },
      { type: "status", updates: "all" },
      { type: "status", updates },
    ]
  ) void agent.send(message);
  await bench.clock.advance(200);
  await bench.commitAll();
  assert.deepEqual([bench.refusals, acks.length], [[], 2]);
  assert.equal(bench.cluster.store.get("task", "t1")?.Status.State, "running");
});
