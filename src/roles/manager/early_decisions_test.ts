import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { FleetError } from "../../base/errors.ts";
import { silentLogger } from "../../base/log.ts";
import { SeededRandom } from "../../base/random.ts";
import { decodeChanges } from "@/tests/support/codec.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { EPOCH_MS, TestCluster } from "@/tests/support/test_cluster.ts";
import { perform } from "../../core/control/perform.ts";
import { MemoryStore } from "../../core/store/memory_store.ts";
import { type Reconciler, runControlLoop } from "./control_loop.ts";
import { allocatorReconciler, orchestratorReconciler, schedulerReconciler } from "./reconcilers.ts";
import { Writer } from "./writer.ts";

/** The real writer and loops on a log that commits only when the test tells it to. */
class Leader implements Disposable {
  readonly cluster = new TestCluster();
  readonly store = this.cluster.store;
  readonly clock = new ManualClock(EPOCH_MS);
  readonly proposed: { data: Uint8Array; outcome: PromiseWithResolvers<number> }[] = [];
  readonly writer = new Writer({
    store: this.store,
    clock: this.clock,
    proposer: {
      propose: (data) => {
        const outcome = Promise.withResolvers<number>();
        this.proposed.push({ data, outcome });
        return outcome.promise;
      },
    },
  });
  readonly errors: unknown[] = [];
  readonly #stop = new AbortController();
  #ids = 0;

  static async start(...more: Reconciler[]): Promise<Leader> {
    const leader = new Leader();
    leader.cluster.addNode("n1");
    leader.cluster.addNode("n2");
    leader.cluster.write((tx) =>
      tx.create("network", {
        ID: "net",
        Spec: { Name: "net", Driver: { Name: "overlay" } },
        IPAMOptions: { Config: [{ Subnet: "10.0.1.0/24", Gateway: "10.0.1.1" }] },
      })
    );
    const logger = {
      ...silentLogger,
      log: (level: string, text: string) => level === "error" && leader.errors.push(text),
    };
    const loops = [
      allocatorReconciler(logger),
      orchestratorReconciler(new SeededRandom(1)),
      schedulerReconciler(),
    ];
    for (const reconciler of [...loops, ...more]) leader.#run(reconciler);
    await leader.commitAll();
    return leader;
  }

  #run(reconciler: Reconciler): void {
    const { store, clock, writer } = this;
    runControlLoop({
      reconciler,
      store,
      clock,
      early: writer.early,
      logger: silentLogger,
      commit: (changes) => writer.write((tx) => changes.forEach((change) => tx.perform(change))),
    }, this.#stop.signal).catch((error) => this.#stop.signal.aborted || this.errors.push(error));
  }

  async pass(ms: number): Promise<void> {
    await setImmediate();
    await this.clock.advance(ms);
    await setImmediate();
  }

  /** Commits until the loops have nothing left to do, and returns the number of entries. */
  async commitAll(): Promise<number> {
    for (let entries = 0;; entries++) {
      await this.pass(100);
      const next = this.proposed.shift();
      if (!next) return entries;
      this.store.apply(this.store.index + 1, decodeChanges(next.data));
      next.outcome.resolve(this.store.index);
    }
  }

  create(Name: string, Replicas = 1): Promise<unknown> {
    const TaskTemplate = { ContainerSpec: { Image: "app" }, Networks: [{ Target: "net" }] };
    const spec = { Name, TaskTemplate, Mode: { Replicated: { Replicas } } };
    return this.writer.write((tx) => {
      const newId = () => `id${++this.#ids}`;
      return perform({ tx, nowMs: tx.nowMs, newId } as never, "service.create", { spec });
    });
  }

  [Symbol.dispose](): void {
    this.#stop.abort();
  }
}

Deno.test("a new service gets its tasks, addresses and nodes in the request's entry", async () => {
  using leader = await Leader.start();
  void leader.create("web", 2);
  assert.equal(await leader.commitAll(), 1);
  const tasks = leader.cluster.tasks();
  assert.deepEqual(tasks.map(({ NodeID }) => NodeID).sort(), ["n1", "n2"]);
  assert.equal(new Set(tasks.map((task) => task.NetworksAttachments![0]!.Addresses![0])).size, 2);
  assert.deepEqual(Object.keys(leader.store.get("network", "net")!.Gateways!), ["n1", "n2"]);
});

Deno.test("a loop makes no pass while its early decisions are on their way", async () => {
  let passes = 0;
  using leader = await Leader.start({
    name: "every second",
    decidesEarly: true,
    allKeys: () => ["key"],
    keysOf: () => ["key"],
    reconcile(view, _key, nowMs) {
      if (view instanceof MemoryStore) passes++;
      return { changes: [], wakeAtMs: nowMs + 1_000 };
    },
  });
  void leader.create("web");
  await leader.pass(0);
  passes = 0;
  await leader.pass(5_000);
  assert.equal(passes, 0);
  await leader.commitAll();
  assert.ok(passes > 0);
});

Deno.test("a refused entry leaves no trace in the scheduler and the allocator", async () => {
  using leader = await Leader.start();
  const refused = assert.rejects(leader.create("lost"), /no leader/);
  await leader.pass(0);
  leader.proposed.shift()!.outcome.reject(new FleetError("unavailable", "no leader"));
  await refused;
  await leader.commitAll();
  void leader.create("web");
  await leader.commitAll();
  assert.deepEqual(leader.cluster.tasks().map(({ NodeID }) => NodeID), ["n1"]);
  // The allocator compares its memory with the store once a minute.
  await leader.pass(120_000);
  assert.deepEqual(leader.errors, []);
});

Deno.test("the end of a task has its own entry, so that watchers see it", async () => {
  using leader = await Leader.start();
  void leader.create("web");
  await leader.commitAll();
  const [task] = leader.cluster.tasks();
  const seen: string[] = [];
  leader.store.onApply((changes) => {
    for (const { table, object } of changes) {
      if (table !== "task" || object.ID !== task!.ID) continue;
      seen.push(`${object.Status.State}, desired ${object.DesiredState}`);
    }
  });
  const Status = { ...task!.Status, State: "failed" } as const;
  void leader.writer.write((tx) => tx.update("task", { ...task!, Status }));
  await leader.commitAll();
  assert.deepEqual(seen, ["failed, desired running", "failed, desired shutdown"]);
});

Deno.test("the loss of a node has its own entry, so that watchers see the tasks that it had", async () => {
  using leader = await Leader.start();
  void leader.create("web");
  await leader.commitAll();
  const node = leader.store.get("node", "n1")!;
  let wanted: string[] = [];
  leader.store.onApply(() => {
    wanted = [...leader.store.tasksOfNode("n1")].map(({ DesiredState }) => DesiredState);
  }, ["node"]);
  void leader.writer.write((tx) => tx.update("node", { ...node, Status: { State: "down" } }));
  await leader.commitAll();
  assert.deepEqual(wanted, ["running"]);
});

Deno.test("a service with many replicas is left to the loops' own passes", async () => {
  using leader = await Leader.start();
  void leader.create("web", 500);
  await leader.pass(0);
  assert.ok(decodeChanges(leader.proposed[0]!.data).every(({ table }) => table !== "task"));
  await leader.commitAll();
  assert.equal(leader.cluster.tasks().length, 500);
});

Deno.test("a leader that has used up its time for early decisions makes none for a while", async () => {
  let slowMs = 0;
  using leader: Leader = await Leader.start({
    name: "slow",
    decidesEarly: true,
    allKeys: () => [],
    keysOf: () => ["key"],
    reconcile() {
      leader.clock.work(slowMs);
      slowMs = 0;
      return { changes: [] };
    },
  });
  const entriesFor = (name: string) => {
    void leader.create(name);
    return leader.commitAll();
  };
  slowMs = 200;
  assert.equal(await entriesFor("first"), 1);
  assert.ok(await entriesFor("second") > 1);
  await leader.pass(10_000);
  assert.equal(await entriesFor("third"), 1);
});

Deno.test("a reconciler's failure ends its loop, and not the request", async () => {
  const failure = new Error("broken");
  using leader = await Leader.start({
    name: "broken",
    decidesEarly: true,
    allKeys: () => [],
    keysOf: () => ["key"],
    reconcile: () => {
      throw failure;
    },
  });
  const created = leader.create("web");
  await leader.commitAll();
  await created;
  assert.ok(leader.store.byName("service", "web"));
  assert.deepEqual(leader.errors, [failure]);
});
