import assert from "node:assert/strict";
import { link } from "../../../tests/sim/control/link.ts";
import { makeTask } from "../../../tests/support/make_task.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { TestCluster } from "../../../tests/support/test_cluster.ts";
import { Group } from "../../base/group.ts";
import { silentLogger } from "../../base/log.ts";
import { SeededRandom } from "../../base/random.ts";
import type { FromDispatcher } from "../../model/session.ts";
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
  readonly server = new DispatcherServer({
    store: this.cluster.store,
    writer: {
      write: (run: Parameters<TestCluster["write"]>[0]) =>
        new Promise<void>((resolve) => this.writes.push(() => resolve(this.cluster.write(run)))),
    } as Writer,
    clock: this.clock,
    random: this.#random,
    logger: silentLogger,
    managers: () => [],
  });

  /** Adds a node and sends its hello. Returns the kinds of the assignments that it gets. */
  connect(nodeId: string): string[] {
    this.cluster.addNode(nodeId);
    const { agent, manager } = link(this.clock, this.#random, nodeId, () => true);
    const kinds: string[] = [];
    agent.onMessage = (raw) => {
      const message = raw as FromDispatcher;
      if (message.type === "assignments") kinds.push(message.assignments.kind);
    };
    const { peer, signal } = manager;
    void this.server.serveSession(manager, { route: "", peer, remoteAddress: "", signal });
    void agent.send({ type: "hello", description: { Hostname: nodeId } });
    return kinds;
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
  const kinds = bench.connect("a");
  await bench.clock.advance(50);
  await assign("t1");
  await bench.commitAll();
  await assign("t2");
  assert.deepEqual(kinds, ["complete", "incremental"]);
  await bench.group.stop();
});

Deno.test("many hellos at once do not fill the writer's queue, and all are answered", async () => {
  const bench = new Bench();
  const nodes = Array.from({ length: 900 }, (_, i) => bench.connect(`n${i}`));
  await bench.clock.advance(50);
  assert.equal(bench.writes.length, 800);
  await bench.commitAll();
  assert.ok(nodes.every((kinds) => kinds.length === 1));
});
