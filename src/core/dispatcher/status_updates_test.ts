import assert from "node:assert/strict";
import type { Task } from "../../model/tasks/task.ts";
import type { TaskState } from "../../model/tasks/task_state.ts";
import type { View } from "../../model/view.ts";
import { MemoryStore } from "../store/memory_store.ts";
import { applyStatusUpdates } from "./status_updates.ts";
import { FEATURES } from "../../wiring/features.ts";

const NOW = Date.UTC(2026, 0, 1);

function taskIn(state: TaskState, more: Partial<Task> = {}): Task {
  return {
    ID: "t",
    Version: { Index: 1 },
    CreatedAt: "",
    UpdatedAt: "",
    NodeID: "a",
    Spec: {},
    Status: { State: state },
    DesiredState: "running",
    ...more,
  };
}

function report(task: Task, from: string, ...states: TaskState[]): Task | undefined {
  const view = { get: (_: string, id: string) => id === task.ID ? task : undefined };
  const updates = states.map((State) => ({ taskId: "t", status: { State } }));
  const changes = applyStatusUpdates(view as unknown as View, from, updates, NOW);
  assert.ok(changes.length <= 1);
  const [change] = changes;
  return change?.op === "update" ? change.object as Task : undefined;
}

Deno.test("a report advances the node's own task, with the leader's time", () => {
  const after = report(taskIn("assigned"), "a", "accepted");
  assert.equal(after?.Status.State, "accepted");
  assert.equal(after?.Status.AppliedAt, "2026-01-01T00:00:00.000Z");
  assert.equal(after?.RunningAt, undefined);
});

Deno.test("the time at which a task first runs is recorded", () => {
  const after = report(taskIn("starting"), "a", "running");
  assert.equal(after?.RunningAt, "2026-01-01T00:00:00.000Z");
  const noted = taskIn("starting", { RunningAt: "2025-01-01T00:00:00.000Z" });
  assert.equal(report(noted, "a", "running")?.RunningAt, "2025-01-01T00:00:00.000Z");
});

Deno.test("reports that go back, or that an agent may not make, are ignored", () => {
  assert.equal(report(taskIn("running"), "a", "starting"), undefined);
  assert.equal(report(taskIn("running"), "b", "failed"), undefined);
  assert.equal(report(taskIn("pending"), "a", "running"), undefined);
  assert.equal(report(taskIn("running"), "a", "orphaned"), undefined);
  assert.equal(report(taskIn("running"), "a", "remove"), undefined);
  assert.equal(report(taskIn("running"), "a", "nonsense" as TaskState), undefined);
  assert.equal(report(taskIn("running"), "a", "running"), undefined);
});

Deno.test("several reports on one task make one change: the last that advances it", () => {
  const after = report(taskIn("assigned"), "a", "accepted", "running", "preparing", "failed");
  assert.equal(after?.Status.State, "failed");
  assert.equal(after?.RunningAt, "2026-01-01T00:00:00.000Z");
});

Deno.test("a long message is cut", () => {
  const task = taskIn("running");
  const view = { get: () => task } as unknown as View;
  const status = { State: "failed" as const, Err: "x".repeat(100_000) };
  const [change] = applyStatusUpdates(view, "a", [{ taskId: "t", status }], NOW);
  assert.equal((change as { object: Task }).object.Status.Err?.length, 2_000);
});

Deno.test("a container belongs to the task that named it first, also by its short id", () => {
  const store = new MemoryStore(FEATURES);
  const [victim, own] = ["1".repeat(64), "2".repeat(64)];
  const running = (ID: string, NodeID: string, ContainerID?: string) =>
    taskIn("running", {
      ID,
      NodeID,
      Status: { State: "running", ...(ContainerID ? { ContainerStatus: { ContainerID } } : {}) },
    });
  const tasks = [running("t1", "a", victim), running("t2", "b", own), running("t3", "b")];
  store.apply(1, tasks.map((object) => ({ op: "create", table: "task", object })));
  const refused: string[] = [];
  const claim = (taskId: string, ContainerID: string) => {
    const status = { State: "running" as const, ContainerStatus: { ContainerID, PID: 7 } };
    const changes = applyStatusUpdates(
      store,
      "b",
      [{ taskId, status }],
      NOW,
      ({ owner }) => refused.push(owner.ID),
    );
    store.apply(store.index + 1, changes);
    return store.get("task", taskId)!.Status.ContainerStatus?.ContainerID;
  };
  assert.equal(claim("t2", victim), own);
  // This id is refused because its first 12 digits equal the short id of t1's container. Users
  // often type short ids, so a short id must identify only one container.
  assert.equal(claim("t3", "1".repeat(12) + "3".repeat(52)), undefined);
  assert.deepEqual(refused, ["t1", "t1"]);
  assert.equal(claim("t3", "4".repeat(64)), "4".repeat(64));
  assert.equal(store.taskOfContainer("1".repeat(12))?.ID, "t1");
  store.apply(store.index + 1, [{ op: "remove", table: "task", id: "t1" }]);
  assert.equal(store.taskOfContainer("1".repeat(12)), undefined);
});

Deno.test("two tasks in one message cannot claim the same container", () => {
  const store = new MemoryStore(FEATURES);
  const tasks = ["t1", "t2"].map((ID) => taskIn("starting", { ID }));
  store.apply(1, tasks.map((object) => ({ op: "create", table: "task", object })));
  const ContainerStatus = { ContainerID: "5".repeat(64) };
  const updates = tasks.map(({ ID }) => ({
    taskId: ID,
    status: { State: "running" as const, ContainerStatus },
  }));
  let refused = 0;
  store.apply(2, applyStatusUpdates(store, "a", updates, NOW, () => refused++));
  assert.equal(refused, 1);
  assert.deepEqual(store.get("task", "t2")?.Status.State, "running");
  assert.equal(store.get("task", "t2")?.Status.ContainerStatus?.ContainerID, undefined);
});

Deno.test("the cause of a failure is stored, unless it is long", () => {
  const stored = (Fault: { Path: string }) => {
    const view = {
      get: () => taskIn("starting"),
      all: () => [],
    } as unknown as View;
    const status = { State: "failed" as const, Fault };
    const [change] = applyStatusUpdates(view, "a", [{ taskId: "t", status }], NOW);
    return (change as { object: Task }).object.Status.Fault;
  };
  assert.deepEqual(stored({ Path: "/srv" }), { Path: "/srv" });
  assert.equal(stored({ Path: "/".repeat(2_001) }), undefined);
});
