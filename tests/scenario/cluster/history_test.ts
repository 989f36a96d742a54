/** The history of apps, from the changes of the store to the command line. */
import assert from "node:assert/strict";
import { silentLogger } from "@/src/base/log.ts";
import { MAX_HAPPENINGS, MAX_OF_APP, record } from "@/src/features/history/core/record.ts";
import { searchHistory } from "@/src/features/history/core/search.ts";
import { recordHistory } from "@/src/features/history/recorder.leader.ts";
import type { News } from "@/src/features/history/model/happening.ts";
import { timeText } from "@/src/model/meta.ts";
import { DATA_MOVES, INTERRUPTED } from "@/src/model/tasks/task.ts";
import type { Change } from "@/src/model/view.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { TestCluster } from "../../support/test_cluster.ts";
import { World } from "../stacks/world.ts";

const OOM = "task: non-zero exit (137): out of memory";
const STACK = { "com.docker.stack.namespace": "shop" };

function lead(store: Leader["store"], commit: (changes: readonly Change[]) => void) {
  const [clock, leading] = [new ManualClock(), new AbortController()];
  const options = { store, clock, logger: silentLogger };
  const ended = recordHistory(
    { ...options, commit: (changes) => Promise.resolve(commit(changes)) },
    leading.signal,
  ).catch(() => {});
  return { wait: () => clock.advance(2_000), end: () => (leading.abort(), ended) };
}

/** A cluster in which `shop_web` runs on h1. */
async function running() {
  const cluster = new TestCluster();
  cluster.addNode("h1");
  cluster.addService({
    Name: "shop_web",
    Labels: STACK,
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: {
      ContainerSpec: { Image: "web", Mounts: [{ Type: "volume", Source: "files", Target: "/f" }] },
    },
  });
  await cluster.settleWithAgents();
  const begin = () => lead(cluster.store, (changes) => cluster.commit(changes));
  let leader = begin();
  await leader.wait();
  const task = () => cluster.tasks().findLast((one) => one.DesiredState === "running")!.ID;
  return {
    cluster,
    task,
    crash(Count: number, Err = OOM, Message = "restarting") {
      const Restarts = { Count, InARow: 1, At: timeText(cluster.nowMs += 1_000), RanMs: 5, Err };
      cluster.report(task(), { State: "running", Message, Restarts });
      return Restarts;
    },
    async changeLeader(meanwhile = () => {}) {
      await leader.end();
      meanwhile();
      leader = begin();
    },
    async told(app = "shop", { words = "", sinceMs = 0, untilMs = Infinity } = {}) {
      await leader.wait();
      return searchHistory(cluster.store, { app, words, sinceMs, untilMs })
        .map(({ Sentence }) => Sentence).reverse();
    },
    [Symbol.asyncDispose]: () => leader.end(),
  };
}

Deno.test("crashes have their exit code, and a crash loop is one entry", async () => {
  await using world = await running();
  const { cluster, task, crash, told } = world;
  for (let count = 0; count < 3; count++) {
    const Restarts = { ...crash(count), Count: count + 1 };
    cluster.report(task(), { State: "running", Message: "started", Restarts });
  }
  // The node had no manager during four more crashes.
  crash(7, OOM, "started");
  crash(7, "task: non-zero exit (3)");
  cluster.report(task(), { State: "failed", Message: "started", Err: "task: non-zero exit (3)" });
  const loop = "shop_web crashed 7 times on h1; non-zero exit (137): out of memory";
  assert.deepEqual(await told(), [loop, "shop_web crashed on h1: non-zero exit (3)"]);
  assert.deepEqual(await told("shop_web", { words: "MEMORY h1" }), [loop]);
  const middle = { sinceMs: cluster.nowMs - 2_500, untilMs: cluster.nowMs - 2_400 };
  assert.deepEqual(await told("shop", middle), [loop]);
  assert.deepEqual(await told("shop", { sinceMs: cluster.nowMs + 1 }), []);
  assert.deepEqual(await told("blog"), []);
});

Deno.test("a reboot is no crash, and a stop for a move is no failure", async () => {
  await using world = await running();
  const { cluster, task, told } = world;
  cluster.report(task(), { State: "failed", Message: INTERRUPTED, Err: "task: exit (255)" });
  await cluster.settleWithAgents();
  cluster.write((tx) => {
    const old = tx.get("task", task())!;
    tx.update("task", { ...old, Status: { State: "rejected", Err: DATA_MOVES } });
  });
  assert.deepEqual(await told(), [
    "shop_web was interrupted on h1, as by a reboot or docker stop: exit (255)",
  ]);
});

Deno.test("an app's history has its nodes and its data", async () => {
  await using world = await running();
  const { cluster, told } = world;
  cluster.addNode("h2");
  for (const state of ["unknown", "ready", "down", "ready"] as const) {
    for (const node of ["h1", "h2"]) cluster.setNodeState(node, state);
    cluster.settle();
  }
  const At = timeText(cluster.nowMs += 1_000);
  cluster.write((tx) => {
    const LastBackup = { ID: "b1", NodeID: "h1", At, Problem: "no space" };
    tx.update("volume", { ...tx.get("volume", "files")!, LastBackup });
    tx.create("volume", { ID: "db", Places: [], LastBackup: { ...LastBackup, Stack: "shop" } });
    tx.create("backup", { ID: "shop", LastBackup: { ID: "b2", At } });
  });
  assert.deepEqual((await told()).sort(), [
    "node h1 is back",
    "node h1 was lost",
    "the backup of files failed: no space",
    "the backup succeeded",
  ]);
  assert.equal((await told("")).length, 6, "the cluster's history also has h2");
});

Deno.test("a new leader adds what the last one has missed, and repeats nothing", async () => {
  await using world = await running();
  world.crash(0);
  await world.told();
  await world.changeLeader(() => world.crash(1, "task: non-zero exit (1)"));
  const both = await world.told();
  assert.equal(both.length, 2);
  const { index } = world.cluster.store;
  await world.changeLeader();
  assert.deepEqual(await world.told(), both);
  assert.equal(world.cluster.store.index, index);
});

Deno.test("a new leader does not repeat a move for the apps that have its data today", async () => {
  await using world = await running();
  const { cluster, told } = world;
  cluster.addNode("h2");
  const LastMove = { ID: "m", From: "h2", To: "h1", At: timeText(cluster.nowMs) };
  cluster.write((tx) => tx.update("volume", { ...tx.get("volume", "files")!, LastMove }));
  await told();
  await world.changeLeader(() => cluster.write((tx) => tx.remove("service", "shop_web")));
  assert.deepEqual(await told("", { words: "move" }), [
    "the move of files from h2 to h1 succeeded",
  ]);
});

Deno.test("the history is bounded, and an app's crashes displace none of its other entries", () => {
  const cluster = new TestCluster();
  const add = (count: number, news: (i: number) => Omit<News, "At">) => {
    const At = () => timeText(cluster.nowMs += 1_000);
    const fresh = Array.from({ length: count }, (_, i) => ({ At: At(), ...news(i) }));
    cluster.commit(record(cluster.store, { fresh, doubtful: [] }));
  };
  const kinds = () => [...cluster.store.all("happening")].map(({ Kind }) => Kind);
  add(1, () => ({ Kind: "backup", Apps: ["shop"] }));
  add(300, (i) => ({ Kind: "crashed", Apps: ["shop"], Reason: `exit ${i}` }));
  assert.equal(kinds().length, MAX_OF_APP + 1);
  assert(kinds().includes("backup"));
  add(MAX_HAPPENINGS, (i) => ({ Kind: "created", Apps: [`app${i}`] }));
  assert.deepEqual([kinds().length, new Set(kinds()).size], [MAX_HAPPENINGS, 1]);
});

Deno.test("a reason that is too long shows that its end is missing", () => {
  const cluster = new TestCluster();
  const Reason = `set aside in ${"/folder".repeat(100)}`;
  const fresh: News[] = [{ At: timeText(cluster.nowMs), Kind: "update", Apps: ["shop"], Reason }];
  cluster.commit(record(cluster.store, { fresh, doubtful: [] }));
  assert.match([...cluster.store.all("happening")][0]!.Reason!, /^set aside in .{486}…$/);
});

Deno.test("fleet history tells of deployments and changes, also after fleet down", async () => {
  await using world = new World();
  const leader = lead(
    world.store,
    (changes) => world.change((tx) => changes.forEach((one) => tx.perform(one))),
  );
  const file = (tag: number) => `services: { web: { image: "web:${tag}" }, db: { image: db } }`;
  const steps = [
    () => world.deploy({ File: file(1) }),
    () => world.deploy({ File: file(1) }),
    () => world.deploy({ File: file(2) }, "dora"),
    () => world.fleet("service scale -d shop_db=2"),
    () => world.fleet("down -p shop"),
  ];
  world.write({ "compose.yaml": file(1) });
  for (const step of steps) await step();
  await leader.wait();
  const told = async (more: string) =>
    (await world.fleet(`history --format {{.Sentence}} ${more}`)).trim().split("\n").sort();
  assert.deepEqual(await told("shop"), [
    "shop_db was scaled by root from 1 to 2",
    "the stack was taken down by root",
    "version 1 was deployed by root, changing shop_db, shop_web",
    "version 2 was deployed by dora, changing shop_web",
  ]);
  assert.equal((await told("shop_db")).length, 2);
  assert.equal((await told("--search dora")).length, 1);
  assert.match(await world.fleet("history --until 2020-01-01"), /^TIME +APP +WHAT HAPPENED\n$/);
  assert.match(await world.fleet("history nope"), /No entries about a stack or service nope/);
  assert.match(await world.refused("history -n many"), /limit: "many" is not a number/);
  await leader.end();
});
