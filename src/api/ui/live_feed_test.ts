import assert from "node:assert/strict";
import { FakeCluster } from "@/tests/support/fake_cluster.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { serviceStatus } from "../../model/services/service_status.ts";
import { withOwnStatuses } from "../../core/store/own_statuses.ts";
import type { TaskStatus } from "../../model/tasks/task.ts";
import { DOWN } from "../../model/tasks/task_restarts.ts";
import { LiveFeed } from "./live_feed.ts";
import type { Batch, ClusterRow } from "./rows.ts";

Deno.test("a page that opens during a short loss of a node learns that the node is back", async () => {
  const clock = new ManualClock();
  const cluster = new FakeCluster();
  cluster.fill({ nodes: 2, services: 1, tasks: 1 });
  const backend = cluster.backend();
  const heard = backend.managerState();
  let silentNodes: readonly string[] = [];
  backend.managersHeard = () => Promise.resolve({ ...heard, silentNodes });
  const feed = new LiveFeed(backend, clock, "e", []);
  /**
   * Simulates opening the dashboard in a browser. The page loads the managers' state from a
   * snapshot, and then applies the changes that the feed sends.
   */
  const open = async () => {
    const snapshot = await feed.snapshot();
    const page: { cluster: ClusterRow } = { cluster: snapshot.cluster };
    const send = (_at: string, text: string) => {
      page.cluster = (JSON.parse(text) as Batch).cluster ?? page.cluster;
    };
    assert(feed.join({ send }, snapshot.at));
    return page;
  };
  const first = await open();
  await clock.advance(600);
  silentNodes = ["n1"];
  const second = await open();
  assert.deepEqual(second.cluster.silent, ["n1"]);
  silentNodes = [];
  await clock.advance(600);
  assert.deepEqual([first.cluster.silent, second.cluster.silent], [[], []]);
  feed.close();
});

Deno.test("the history of replicas counts tasks from before the agent's start, and those of jobs", async () => {
  const clock = new ManualClock();
  const cluster = new FakeCluster();
  cluster.fill({ nodes: 2, services: 2, tasks: 6 });
  const [web, job] = [...cluster.store.all("service")];
  const JobSpec = {
    ...job!.Spec,
    Mode: { ReplicatedJob: { TotalCompletions: 3, MaxConcurrent: 3 } },
  };
  cluster.apply({ op: "update", table: "service", object: { ...job!, Spec: JobSpec } });
  for (const task of [...cluster.store.tasksOfService(job!.ID)]) {
    cluster.apply({ op: "update", table: "task", object: { ...task, DesiredState: "complete" } });
  }
  const feed = new LiveFeed(cluster.backend(), clock, "e", []);
  for (const service of [...cluster.store.all("service")]) {
    cluster.apply({ op: "update", table: "service", object: service });
    cluster.setState([...cluster.store.tasksOfService(service.ID)][0]!.ID, "failed");
  }
  await clock.advance(100);
  const last = (id: string) => feed.history(id).at(-1)?.slice(1);
  assert.deepEqual([last(web!.ID), last(job!.ID)], [[2, 3], [2, 3]]);
  feed.close();
});

Deno.test("with a dead node, the page and its chart get the count of the command line", async () => {
  const clock = new ManualClock();
  const cluster = new FakeCluster();
  cluster.fill({ nodes: 3, services: 1, tasks: 3 });
  const [[web], [node]] = [cluster.store.all("service"), cluster.store.all("node")];
  const feed = new LiveFeed(cluster.backend(), clock, "e", []);
  const { at, counts } = await feed.snapshot();
  feed.join({ send: (_, text) => Object.assign(counts, JSON.parse(text).counts) }, at);
  for (const State of ["down", "ready"] as const) {
    cluster.apply({ op: "update", table: "node", object: { ...node!, Status: { State } } });
    await clock.advance(100);
    assert.equal(counts[web!.ID]?.running, serviceStatus(cluster.store, web!).RunningTasks);
  }
  assert.deepEqual(feed.history(web!.ID).map(([, running]) => running), [3, 2, 3]);
  feed.close();
});

Deno.test("the feed tells a service's readiness without a read, also from a new store", async () => {
  const [clock, first, second] = [new ManualClock(), new FakeCluster(), new FakeCluster()];
  for (const one of [first, second]) one.fill({ nodes: 1, services: 1, tasks: 1 });
  let [current, reads] = [first, 0];
  const backend = first.backend();
  backend.read = (read) => (reads++, current.backend().read(read));
  backend.watch = (listener) => (first.store.onApply(listener), second.store.onApply(listener));
  const feed = new LiveFeed(backend, clock, "e", []);
  const { at, counts } = await feed.snapshot();
  feed.join({ send: (_, text) => Object.assign(counts, JSON.parse(text).counts) }, at);
  const after = async (state: "starting" | "running") => {
    const [task] = current.store.all("task");
    current.setState(task!.ID, state);
    await clock.advance(100);
    return [counts[task!.ServiceID!]?.readiness, reads];
  };
  assert.deepEqual(await after("starting"), ["starting", 1]);
  current = second;
  assert.deepEqual(await after("running"), ["running", 2]);
  feed.close();
});

Deno.test("without a leader, open and new pages show a task that this machine has stopped", async () => {
  const clock = new ManualClock();
  const cluster = new FakeCluster();
  cluster.fill({ nodes: 1, services: 1, tasks: 1 });
  const [task] = cluster.store.all("task");
  const backend = cluster.backend();
  const heard = backend.managerState();
  const own = new Map<string, TaskStatus>();
  let stale = false;
  backend.managersHeard = () => Promise.resolve(stale ? { ...heard, leaderId: "" } : heard);
  backend.read = (read) => {
    const view = withOwnStatuses(cluster.store, stale ? own : undefined, 0);
    return Promise.resolve({ value: read(view, 0), stale });
  };
  const feed = new LiveFeed(backend, clock, "e", []);
  const { at, rows, counts } = await feed.snapshot();
  let [row] = rows.task;
  let batches = 0;
  const send = (_at: string, text: string) => {
    const batch = JSON.parse(text) as Batch;
    batches++;
    row = batch.put.task?.[0] ?? row;
    Object.assign(counts, batch.counts);
  };
  feed.join({ send }, at);
  const shownSoon = async () => {
    for (let i = 0; i < 3; i++) await clock.advance(500);
    return [row!.state, counts[task!.ServiceID!]!.running];
  };

  stale = true;
  assert.deepEqual(await shownSoon(), ["running", 1]);
  own.set(task!.ID, { State: "running", Message: DOWN.waiting, Err: "it was cut off" });
  assert.deepEqual(await shownSoon(), ["restarting", 0]);
  assert.equal((await feed.snapshot()).rows.task[0]!.error, "it was cut off");
  const batchesBefore = batches;
  await shownSoon();
  assert.equal(batches, batchesBefore);

  // The task runs again, so the store never hears of the stop.
  stale = false;
  assert.deepEqual(await shownSoon(), ["running", 1]);
  feed.close();
});

Deno.test("a page hears of two rows that have the same id in different tables", async () => {
  const clock = new ManualClock();
  const cluster = new FakeCluster();
  cluster.fill({ nodes: 1, services: 1, tasks: 1 });
  const [service] = cluster.store.all("service");
  const [node] = cluster.store.all("node");
  const feed = new LiveFeed(cluster.backend(), clock, "e", []);
  const tables: string[] = [];
  const send = (_at: string, text: string) =>
    void tables.push(...Object.keys(JSON.parse(text).put));
  feed.join({ send }, (await feed.snapshot()).at);
  cluster.apply({ op: "update", table: "service", object: service! });
  cluster.apply({ op: "create", table: "node", object: { ...node!, ID: service!.ID } });
  await clock.advance(100);
  assert.deepEqual(tables.sort(), ["node", "service"]);
  feed.close();
});
