/** The managers are put back in time, as by the snapshot of a virtual machine. */
import assert from "node:assert/strict";
import { SeededRandom } from "@/src/base/random.ts";
import { initialClusterSpec } from "@/src/core/control/cluster.ts";
import { faultsOf } from "@/src/core/problems/nodes.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Assignment } from "@/src/model/calls/session.ts";
import { dropOtherManagers } from "@/src/roles/manager/force_new_cluster.ts";
import { AsyncTime } from "../../sim/control/async_time.ts";
import { Managers } from "../../sim/control/managers.ts";
import { SimNode } from "../../sim/control/node.ts";

class World {
  readonly time = new AsyncTime();
  readonly #random = new SeededRandom(1);
  /** The managers that the worker reaches. */
  managers = new Managers(this.time, this.#random, 3);
  /** The worker's file of assignments. */
  stored: readonly Assignment[] | undefined;
  /** The images of all programs that have started. */
  readonly starts: string[] = [];
  readonly worker = new SimNode("w", {
    clock: this.time,
    random: this.#random,
    managers: this,
    weather: { calm: true, instant: true },
    parts: {
      storage: { read: () => this.stored, write: async (items) => void (this.stored = items) },
    },
  });

  static async start(): Promise<World> {
    const world = new World();
    const { executor } = world.worker;
    executor.description = { ...executor.description, Volumes: {} };
    executor.onRun = (task) => void world.starts.push(task.Spec.ContainerSpec!.Image!);
    world.managers.start();
    await world.done(world.managers.write((tx) => {
      const RootCA = { CACert: "", JoinTokens: { Worker: "worker", Manager: "manager" } };
      tx.create("cluster", { ID: "cluster", Spec: initialClusterSpec(undefined), RootCA });
      const Spec = { Role: "worker", Availability: "active" } as const;
      tx.create("node", { ID: "w", Spec, Status: { State: "unknown" }, Role: "worker" });
    }));
    world.worker.start();
    await world.deploy("shop", "shop:1");
    return world;
  }

  get truth() {
    return this.managers.truth;
  }

  get work() {
    return this.managers.work;
  }

  get problems(): string {
    return [...faultsOf(this.truth.get("node", "w")!)].filter(({ Severity }) =>
      Severity === "error"
    ).map(({ Sentence }) => Sentence).join();
  }

  get isDoubted(): boolean {
    return this.truth.get("node", "w")!.Unheard === true;
  }

  async done(work: Promise<unknown>, seconds = 30): Promise<void> {
    await Promise.all([work, this.time.pass(seconds * 1000)]);
  }

  async deploy(Name: string, Image: string, Replicas = 1): Promise<void> {
    const spec: ServiceSpec = {
      Name,
      TaskTemplate: { ContainerSpec: { Image } },
      Mode: { Replicated: { Replicas } },
    };
    const service = this.truth.byName("service", Name);
    await this.done(
      service
        ? this.managers.call("service.update", {
          id: service.ID,
          version: service.Version.Index,
          spec,
        })
        : this.managers.call("service.create", { spec }),
    );
  }

  /** Cuts the worker's session, and lets it reach `managers` from now on. */
  async switchTo(managers: Managers, whileAway = async () => {}): Promise<void> {
    this.worker.connected = false;
    await this.time.pass(20_000);
    this.managers = managers;
    if (!managers.leader) managers.start();
    await whileAway();
    this.worker.connected = true;
    await this.time.pass(60_000);
  }

  async restartAgent(): Promise<void> {
    this.worker.stop();
    this.worker.start();
    await this.done(this.worker.settled());
  }
}

const CHANGES: Record<string, [(world: World) => Promise<void>, RegExp]> = {
  "an update": [(world) => world.deploy("shop", "shop:2"), /shop has shop:2 there, and shop:1 on/],
  "a new service": [(world) => world.deploy("blog", "blog:1"), /blog is unknown to the managers/],
  "more replicas": [(world) => world.deploy("shop", "shop:1", 2), /shop has tasks there that/],
  "a stop": [(world) => world.deploy("shop", "shop:1", 0), /shop no longer runs there/],
};

for (const [name, [change, sentence]] of Object.entries(CHANGES)) {
  Deno.test(`an old disk does not undo ${name}, and repeating the change ends the hold`, async () => {
    const world = await World.start();
    const snapshot = world.managers.copy();
    await change(world);
    const running = world.worker.executor.running();
    const starts = [...world.starts];
    await world.switchTo(snapshot);
    assert.deepEqual(world.worker.executor.running(), running);
    assert.deepEqual(world.starts, starts);
    assert.match(world.problems, sentence);
    assert.ok(world.isDoubted);

    await change(world);
    assert.equal(world.problems, "");
    assert.equal(world.worker.executor.running().length, running.length);
    if (name === "an update") assert.deepEqual(world.starts, ["shop:1", "shop:2", "shop:2"]);
  });
}

Deno.test("a leader that comes back with its memory holds the worker too", async () => {
  const world = await World.start();
  const yesterday = world.managers;
  await world.switchTo(yesterday.copy());
  await world.deploy("shop", "shop:2");
  await world.switchTo(yesterday);
  assert.deepEqual(world.starts, ["shop:1", "shop:2"]);
  assert.match(world.problems, /put back in time/);
});

Deno.test("the hold survives a log that overtakes the worker, new leaders and a new agent", async () => {
  const world = await World.start();
  const snapshot = world.managers.copy();
  await world.deploy("shop", "shop:2");
  const newest = world.truth.index;
  await world.restartAgent();
  await world.switchTo(snapshot, async () => {
    await world.time.pass(60_000);
    for (let i = 0; world.truth.index < 3 * newest; i++) await world.deploy(`idle${i}`, "idle", 0);
    await world.done(world.managers.elect(true));
  });
  await world.done(world.managers.elect(true));
  await world.restartAgent();
  assert.deepEqual(world.starts, ["shop:1", "shop:2"]);
  assert.match(world.problems, /put back in time/);
});

Deno.test("a person can choose the older state", async () => {
  const world = await World.start();
  const snapshot = world.managers.copy();
  await world.deploy("shop", "shop:2");
  await world.switchTo(snapshot);
  await world.managers.stop();
  await world.switchTo(
    snapshot.copy(),
    () => world.done(world.managers.write((tx) => dropOtherManagers(tx, "m1"))),
  );
  assert.deepEqual(world.starts, ["shop:1", "shop:2", "shop:1"]);
  assert.equal(world.problems, "");
});

Deno.test("a worker whose services are the same as in the snapshot goes on", async () => {
  const world = await World.start();
  const snapshot = world.managers.copy();
  await world.deploy("shop", "shop:2");
  await world.deploy("shop", "shop:1");
  await world.switchTo(snapshot);
  assert.equal(world.problems, "");
  await world.deploy("blog", "blog:1");
  assert.equal(world.starts.at(-1), "blog:1");
});

Deno.test("restarts, new leaders and changes while the worker is away raise no alarm", async () => {
  const world = await World.start();
  await world.restartAgent();
  await world.done(world.managers.elect(true));
  await world.deploy("shop", "shop:2");
  await world.switchTo(world.managers.copy(), () => world.deploy("shop", "shop:3"));
  await world.switchTo(world.managers, () => world.deploy("shop", "shop:4"));
  assert.equal(world.starts.at(-1), "shop:4");
  assert.equal(world.problems, "");
  assert.ok(!world.isDoubted);
});

Deno.test("a worker that invents a stamp is not believed about the cluster's data", async () => {
  const world = await World.start();
  world.worker.stop();
  await world.done(world.worker.settled(), 1);
  world.stored = world.stored!.map((item) =>
    item.kind === "stamp" ? { ...item, index: 1e9 } : item
  );
  world.worker.start();
  await world.done(world.worker.settled());
  assert.equal(world.truth.get("node", "w")!.Status.State, "ready");
  assert.ok(!world.isDoubted);
});
