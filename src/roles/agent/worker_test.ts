import assert from "node:assert/strict";
import { fakeContainerId, FakeExecutor } from "@/tests/support/fake_executor.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { FleetError } from "../../base/errors.ts";
import { silentLogger } from "../../base/log.ts";
import type { Assignment } from "../../model/calls/session.ts";
import type { TaskState } from "../../model/tasks/task_state.ts";
import type { Task } from "../../model/tasks/task.ts";
import { MemoryTaskStore } from "./task_store.ts";
import { Worker } from "./worker.ts";
import { Faults } from "../../base/faults.ts";
import { sleep } from "../../base/clock.ts";

/** A test setup that holds a worker and can simulate a restart of the agent. */
class Bench {
  readonly clock = new ManualClock();
  readonly faults = new Faults(this.clock);
  readonly executor = new FakeExecutor();
  readonly store = new MemoryTaskStore();
  readonly told: string[] = [];
  worker = this.#make();
  #sequence = 0;

  #make(): Worker {
    return new Worker({
      executor: this.executor,
      store: this.store,
      clock: this.clock,
      logger: { ...silentLogger, with: () => ({ ...silentLogger, faults: this.faults }) },
      onStatus: (id, { State, Err }) => this.told.push(`${id} ${State}${Err ? ` (${Err})` : ""}`),
    });
  }

  async restart(): Promise<void> {
    await this.worker.close();
    this.told.length = 0;
    this.worker = this.#make();
    await this.worker.start();
    await this.clock.settle();
  }

  async assign(tasks: readonly Task[], more: readonly Assignment[] = []): Promise<void> {
    const update = [
      ...more,
      ...tasks.map((task) => ({ kind: "task", id: task.ID, task } as const)),
    ];
    const resultsIn = ++this.#sequence;
    this.worker.apply({ kind: "complete", appliesTo: 0, resultsIn, update, remove: [] });
    await this.clock.settle();
  }

  states(): Record<string, TaskState> {
    return Object.fromEntries(
      this.worker.tasks().map(({ task, status }) => [task.ID, status.State]),
    );
  }
}

const wish = (task: Task, DesiredState: TaskState): Task => ({ ...task, DesiredState });

Deno.test("a task runs, is stopped and is removed", async () => {
  const bench = new Bench();
  const t1 = makeTask("t1");
  await bench.assign([t1]);
  assert.deepEqual(bench.told, [
    "t1 accepted",
    "t1 preparing",
    "t1 ready",
    "t1 starting",
    "t1 running",
  ]);
  assert.deepEqual(bench.worker.localTasks(), [{
    taskId: "t1",
    serviceId: "service-of-web",
    containerId: fakeContainerId("t1"),
    state: "running",
  }]);
  await bench.assign([wish(t1, "shutdown")]);
  assert.equal(bench.told.at(-1), "t1 shutdown");
  assert.deepEqual([...bench.executor.programs.keys()], ["t1"], "kept for its logs");
  await bench.assign([]);
  assert.deepEqual([...bench.executor.programs.keys()], []);
  await bench.worker.close();
});

Deno.test("a running task that gets the name of a volume goes on, and its removal knows the name", async () => {
  const bench = new Bench();
  const removed: Task[] = [];
  const make = bench.executor.controller.bind(bench.executor);
  bench.executor.controller = (task) => {
    const controller = make(task);
    controller.remove = () => Promise.resolve(void removed.push(task));
    return controller;
  };
  await bench.assign([makeTask("t1")]);
  const Mounts = [{ Type: "volume", Source: "rows", Target: "/data" } as const];
  await bench.assign([makeTask("t1", { Spec: { ContainerSpec: { Mounts } } })]);
  assert.deepEqual(bench.states(), { t1: "running" });
  assert.equal(bench.executor.programs.get("t1")?.starts, 1);
  await bench.assign([]);
  assert.deepEqual(removed.map(({ Spec }) => Spec.ContainerSpec?.Mounts), [Mounts]);
  await bench.worker.close();
});

Deno.test("the container of a task is known before its health check has passed", async () => {
  const bench = new Bench();
  const healthy = Promise.withResolvers<void>();
  const make = bench.executor.controller.bind(bench.executor);
  bench.executor.controller = (task) => {
    const controller = make(task);
    controller.start = (_, runs) => {
      runs?.({ container: { ContainerID: "c1" } });
      return healthy.promise;
    };
    return controller;
  };
  await bench.assign([makeTask("t1")]);
  const [task] = bench.worker.localTasks();
  assert.deepEqual([task?.state, task?.containerId], ["starting", "c1"]);
  healthy.resolve();
  await bench.clock.settle();
  assert.deepEqual(bench.states(), { t1: "running" });
  await bench.worker.close();
});

Deno.test("a replacement is prepared, then waits until it may start", async () => {
  const bench = new Bench();
  const t1 = makeTask("t1", { DesiredState: "ready" });
  await bench.assign([t1]);
  assert.deepEqual(bench.states(), { t1: "ready" });
  assert.deepEqual(bench.executor.running(), []);
  await bench.assign([wish(t1, "running")]);
  assert.deepEqual(bench.executor.running(), ["t1"]);
  await bench.worker.close();
});

Deno.test("preparation continues when the task may start, and is aborted when the task must stop", async () => {
  const bench = new Bench();
  const pulled = Promise.withResolvers<void>();
  let pulls = 0;
  bench.executor.beforePrepare = (_, signal) => {
    pulls++;
    return new Promise((resolve, reject) => {
      pulled.promise.then(resolve);
      signal.addEventListener("abort", () => reject(signal.reason));
    });
  };
  const [t1, t2] = [makeTask("t1", { DesiredState: "ready" }), makeTask("t2")];
  await bench.assign([t1, t2]);
  await bench.assign([wish(t1, "running"), wish(t2, "shutdown")]);
  assert.deepEqual(bench.states(), { t1: "preparing", t2: "shutdown" });
  assert.equal(pulls, 2, "not begun again");
  pulled.resolve();
  await bench.clock.settle();
  assert.deepEqual(bench.executor.running(), ["t1"]);
  await bench.worker.close();
});

Deno.test("a restarted agent takes over running containers without starting them again", async () => {
  const bench = new Bench();
  const tasks = ["t1", "t2", "t3"].map((id) => makeTask(id));
  await bench.assign(tasks);
  await bench.worker.close();
  assert.deepEqual(bench.executor.running(), ["t1", "t2", "t3"], "containers keep running");
  bench.executor.end("t2", { code: 3 });
  await bench.restart();
  assert.deepEqual(bench.told, ["t2 failed (task: non-zero exit (3))"]);
  assert.deepEqual(bench.states(), { t1: "running", t2: "failed", t3: "running" });
  assert.deepEqual([...bench.executor.programs.values()].map(({ starts }) => starts), [1, 1, 1]);
  bench.executor.end("t1", { code: 0 });
  await bench.clock.settle();
  assert.equal(bench.told.at(-1), "t1 complete");
  await bench.worker.close();
});

Deno.test("a status that was lost in a crash is read from the container", async () => {
  const bench = new Bench();
  bench.store.setStatuses = () => {};
  await bench.assign([makeTask("t1")]);
  await bench.restart();
  assert.equal(bench.states()["t1"], "running");
  assert.equal(bench.executor.programs.get("t1")?.starts, 1);
  await bench.worker.close();
});

Deno.test("after a restart a task waits for its secrets; a missing secret rejects a task", async () => {
  const bench = new Bench();
  const t1 = makeTask("t1");
  bench.executor.beforePrepare = () => {
    if (!bench.worker.secret("s1")) throw new FleetError("not-found", "secret s1 was not sent");
  };
  bench.store.replace([t1], []);
  await bench.worker.start();
  await bench.clock.advance(5_000);
  assert.deepEqual(bench.states(), { t1: "preparing" });
  const secret = { kind: "secret", id: "s1", name: "pw", data: "" } as const;
  await bench.assign([t1], [secret]);
  await bench.clock.advance(1_000);
  assert.deepEqual(bench.states(), { t1: "running" });
  await bench.assign([t1, makeTask("t2")]);
  assert.equal(bench.told.at(-1), "t2 rejected (secret s1 was not sent)");
  assert.deepEqual(bench.states(), { t1: "running", t2: "rejected" });
  await bench.worker.close();
});

Deno.test("a difference is applied only if it matches the last state", async () => {
  const bench = new Bench();
  await bench.assign([makeTask("t1")]);
  const difference = (appliesTo: number, id: string) =>
    bench.worker.apply({
      kind: "incremental",
      appliesTo,
      resultsIn: appliesTo + 1,
      update: [{ kind: "task", id, task: makeTask(id) }],
      remove: [{ kind: "task", id: "t1" }],
    });
  assert.equal(difference(7, "t2"), false);
  assert.deepEqual(bench.states(), { t1: "running" });
  assert.equal(difference(1, "t3"), true);
  await bench.clock.settle();
  assert.deepEqual(bench.states(), { t3: "running" });
  assert.deepEqual([...bench.executor.programs.keys()], ["t3"]);
  await bench.worker.close();
});

Deno.test("with a full disk new tasks are rejected, and old ones can still be stopped", async () => {
  const bench = new Bench();
  const [t1, t2] = [makeTask("t1"), makeTask("t2")];
  await bench.assign([t1, t2]);
  bench.store.failure = new FleetError("unavailable", "worker.db: the disk is full");
  await bench.assign([wish(t1, "shutdown"), makeTask("t3")]);
  assert.deepEqual(bench.told.slice(-2).sort(), [
    "t1 shutdown",
    "t3 rejected (worker.db: the disk is full)",
  ]);
  assert.deepEqual(bench.states(), { t1: "shutdown" }, "t2 is removed nevertheless");
  assert.deepEqual([...bench.executor.programs.keys()], ["t1"]);
  bench.store.failure = undefined;
  await bench.clock.advance(10_000);
  await bench.assign([wish(t1, "shutdown"), makeTask("t4")]);
  assert.deepEqual(bench.executor.running(), ["t4"]);
  const stored = await bench.store.list();
  assert.deepEqual(stored.map(({ task, status }) => [task.ID, status?.State]), [
    ["t1", "shutdown"],
    ["t4", undefined],
  ]);
  await bench.worker.close();
  assert.equal((await bench.store.list())[1]?.status?.State, "running", "written at the end");
});

Deno.test("tasks wait while the engine is away; containers that it stopped count as failed", async () => {
  const bench = new Bench();
  const [t1, t2] = [makeTask("t1"), makeTask("t2")];
  await bench.assign([t1]);
  bench.executor.goDown();
  await bench.clock.advance(3_000);
  await bench.assign([t1, t2]);
  await bench.clock.advance(60_000);
  assert.equal(bench.states()["t2"], "preparing");
  bench.executor.comeUp();
  await bench.clock.advance(1_000);
  assert.deepEqual(bench.states(), { t1: "failed", t2: "running" });
  await bench.worker.close();
});

Deno.test("a failed removal is repeated", async () => {
  const bench = new Bench();
  await bench.assign([makeTask("t1")]);
  bench.executor.goDown();
  await bench.assign([]);
  await bench.clock.advance(100_000);
  assert.equal(bench.executor.programs.size, 1);
  bench.executor.comeUp();
  await bench.clock.advance(30_000);
  assert.equal(bench.executor.programs.size, 0);
  await bench.worker.close();
});

Deno.test("a task that is assigned again during its removal starts after it", async () => {
  const bench = new Bench();
  const t1 = makeTask("t1");
  await bench.assign([t1]);
  bench.executor.goDown();
  await bench.assign([]);
  await bench.assign([t1]);
  assert.deepEqual(bench.states(), {});
  bench.executor.comeUp();
  await bench.clock.advance(2_000);
  assert.deepEqual(bench.states(), { t1: "running" });
  assert.equal(bench.executor.programs.get("t1")?.starts, 1);
  await bench.worker.close();
});

Deno.test("sweep removes containers without a task", async () => {
  const bench = new Bench();
  await bench.assign([makeTask("t1"), makeTask("t2")]);
  bench.store.replace([], ["t2"]);
  await bench.restart();
  await bench.assign([makeTask("t1")]);
  assert.deepEqual(bench.executor.running(), ["t1", "t2"]);
  await bench.worker.sweep(AbortSignal.timeout(60_000));
  assert.deepEqual(bench.executor.running(), ["t1"]);
  await bench.worker.removeAll(AbortSignal.timeout(60_000));
  assert.equal(bench.executor.programs.size, 0);
  assert.deepEqual(await bench.store.list(), []);
  await bench.worker.close();
});

Deno.test("a container that cannot be removed does not keep others from being removed", async () => {
  const bench = new Bench();
  await bench.assign([makeTask("t1"), makeTask("t2")]);
  bench.store.replace([], ["t1", "t2"]);
  await bench.restart();
  const remove = bench.executor.removeUnknown.bind(bench.executor);
  bench.executor.removeUnknown = (id, signal) =>
    id === "t1" ? Promise.reject(new Error("device or resource busy")) : remove(id, signal);
  await assert.rejects(bench.worker.sweep(AbortSignal.timeout(60_000)), /resource busy/);
  assert.deepEqual(bench.executor.running(), ["t1"]);
  await bench.worker.close();
});

Deno.test("tasks that have ended according to the managers are not started", async () => {
  const bench = new Bench();
  await bench.assign([makeTask("t1", { Status: { State: "failed" }, DesiredState: "shutdown" })]);
  assert.deepEqual(bench.executor.programs.size, 0);
  assert.deepEqual(bench.told, []);
  await bench.worker.close();
});

const writer = (id: string, Source = "data") =>
  makeTask(id, { container: { Mounts: [{ Type: "volume", Source, Target: "/data" }] } });

Deno.test("a task starts only after the last writer of its data has stopped", async () => {
  for (const old of [[wish(writer("old"), "shutdown")], []]) {
    const bench = new Bench();
    const stopped = Promise.withResolvers<void>();
    bench.executor.beforeStop = () => stopped.promise;
    await bench.assign([writer("old")]);
    await bench.assign([...old, writer("new"), writer("other", "logs")]);
    await bench.clock.advance(600_000);
    assert.deepEqual(bench.executor.running(), ["old", "other"]);
    stopped.resolve();
    await bench.clock.advance(1_000);
    assert.deepEqual(bench.executor.running(), ["new", "other"]);
  }
});

Deno.test("a task with data waits for a container that an earlier agent was removing", async () => {
  const bench = new Bench();
  bench.executor.programs.set("old", { state: "running", exit: { code: 0 }, starts: 1 });
  await bench.assign([writer("new"), makeTask("web")]);
  assert.deepEqual(bench.executor.running(), ["old", "web"]);
  await bench.worker.sweep(new AbortController().signal);
  await bench.clock.advance(1_000);
  assert.deepEqual(bench.executor.running(), ["new", "web"]);
});

Deno.test("a start-first successor runs beside the task that it replaces", async () => {
  const bench = new Bench();
  await bench.assign([writer("old")]);
  await bench.assign([writer("old"), writer("new")]);
  assert.deepEqual(bench.executor.running(), ["new", "old"]);
});

for (const kind of ["task-stuck", "container-stuck"]) {
  Deno.test(`a stop that fails after each long grace period is listed as ${kind}`, async () => {
    const bench = new Bench();
    const controllerOf = bench.executor.controller.bind(bench.executor);
    const shutdown = async (signal: AbortSignal) => {
      await sleep(bench.clock, 150_000, signal);
      throw new Error("timed out");
    };
    bench.executor.controller = (task) => Object.assign(controllerOf(task), { shutdown });
    const task = makeTask("t1");
    await bench.assign([task]);
    await bench.assign(kind === "task-stuck" ? [wish(task, "shutdown")] : []);
    await bench.clock.advance(200_000);
    assert.deepEqual(bench.faults.listed(), {});
    await bench.clock.advance(240_000);
    assert.deepEqual(Object.keys(bench.faults.listed()), [kind]);
    await bench.worker.close();
  });
}
