import { ok } from "node:assert/strict";
import { SeededRandom } from "@/src/base/random.ts";
import { initialClusterSpec } from "@/src/core/control/cluster.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import type { Objects, TableName } from "@/src/model/objects.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { AsyncTime } from "./async_time.ts";
import { Managers } from "./managers.ts";
import { SimNode } from "./node.ts";
import { FEATURES } from "@/src/wiring/features.ts";

const TASKS_PER_NODE = 5;
const SMALL = 25;
const LARGE = 200;
/**
 * Limit for the ratio of store reads per node between the large and the small cluster. An algorithm
 * that is quadratic in the number of nodes would have a ratio of 8. The test counts reads on
 * virtual time, so a busy machine does not affect the result.
 */
const MAX_GROWTH = 2.5;
const WITHIN_MS = 60_000;
const LOOK_MS = 100;

/** Counts the objects that the managers read. */
class CountingStore extends MemoryStore {
  static reads = 0;

  override get<T extends TableName>(table: T, id: string): Objects[T] | undefined {
    CountingStore.reads++;
    return super.get(table, id);
  }

  override all<T extends TableName>(table: T): Iterable<Objects[T]> {
    return counted(super.all(table));
  }

  override tasksOfService(serviceId: string): Iterable<Task> {
    return counted(super.tasksOfService(serviceId));
  }

  override tasksOfNode(nodeId: string): Iterable<Task> {
    return counted(super.tasksOfNode(nodeId));
  }
}

function* counted<T>(objects: Iterable<T>): Iterable<T> {
  for (const object of objects) {
    CountingStore.reads++;
    yield object;
  }
}

/**
 * Runs a cluster of `count` nodes through several situations. Returns the number of objects that
 * the managers have read per node in each situation.
 */
async function readsPerNode(count: number): Promise<Map<string, number>> {
  const clock = new AsyncTime();
  const random = new SeededRandom(1);
  const managers = new Managers(clock, random, 3, { newStore: () => new CountingStore(FEATURES) });
  const nodes = Array.from(
    { length: count },
    (_, i) =>
      new SimNode(`n${String(i).padStart(4, "0")}`, {
        clock,
        random,
        managers,
        weather: { calm: true, instant: true },
      }),
  );
  const { truth } = managers;
  const reads = new Map<string, number>();
  const passUntil = async (name: string, act: () => Promise<unknown>, isDone = () => true) => {
    let hasActed = false;
    const acting = act().then(() => hasActed = true);
    const end = clock.monotonic() + WITHIN_MS;
    while (!(hasActed && isDone())) {
      ok(clock.monotonic() < end, `${name}: not done in time`);
      await clock.pass(LOOK_MS);
    }
    await acting;
  };
  const part = async (...work: Parameters<typeof passUntil>) => {
    const before = CountingStore.reads;
    await passUntil(...work);
    reads.set(work[0], Math.round((CountingStore.reads - before) / count));
  };
  const running = (image: string) =>
    [...truth.all("task")].filter(({ Status, DesiredState, Spec, NodeID }) =>
      Status.State === "running" && DesiredState === "running" &&
      Spec.ContainerSpec?.Image === image && truth.get("node", NodeID!)?.Status.State === "ready"
    ).length === count * TASKS_PER_NODE;
  const spec = (image: string) => ({
    Name: "web",
    Mode: { Replicated: { Replicas: count * TASKS_PER_NODE } },
    TaskTemplate: { ContainerSpec: { Image: image } },
    UpdateConfig: { Parallelism: count },
  });
  const lost = nodes.slice(0, count / 10);
  const hasSessions = (expected: number) => () =>
    managers.leader?.work?.sessions === expected &&
    [...truth.all("node")].filter(({ Status }) => Status.State === "ready").length === expected;

  managers.start();
  await passUntil("found the cluster", () =>
    managers.write((tx) => {
      tx.create("cluster", {
        ID: "cluster",
        Spec: initialClusterSpec(undefined),
        RootCA: { CACert: "", JoinTokens: { Worker: "", Manager: "" } },
      });
      for (const { id } of nodes) {
        tx.create("node", { ID: id, Spec: {}, Status: { State: "unknown" }, Role: "worker" });
      }
    }));
  await part("connect", async () => nodes.forEach((node) => node.start()), hasSessions(count));
  await part(
    "create a service",
    () => managers.call("service.create", { spec: spec("good:1") }),
    () => running("good:1"),
  );
  await part(
    "lose nodes",
    async () => lost.forEach((node) => node.stop(true)),
    () => hasSessions(count - lost.length)() && running("good:1"),
  );
  await part("change the leader", () => managers.elect(false), hasSessions(count - lost.length));
  await part("update the service", () => {
    const { ID: id, Version } = truth.byName("service", "web")!;
    return managers.call("service.update", { id, version: Version.Index, spec: spec("good:2") });
  }, () => running("good:2"));
  for (const node of nodes) node.stop();
  const ended = Promise.all([...nodes.map((node) => node.settled()), managers.stop()]);
  await passUntil("end", () => ended);
  return reads;
}

Deno.test("the managers' work for a node does not grow with the cluster", async () => {
  const small = await readsPerNode(SMALL);
  const large = await readsPerNode(LARGE);
  for (const [name, reads] of large) {
    const growth = reads / small.get(name)!;
    ok(growth < MAX_GROWTH, `${name}: ${reads} reads for each node instead of ${small.get(name)}`);
  }
});
