import assert from "node:assert/strict";
import type { Task } from "../../model/tasks/task.ts";
import { TASK_STATES, type TaskState } from "../../model/tasks/task_state.ts";
import type { View } from "../../model/view.ts";
import {
  assignmentsOf,
  changesAssignments,
  completeAssignments,
  diffAssignments,
  refreshParts,
  standsAlone,
} from "./assignments.ts";

function task(ID: string, state: TaskState, desired: TaskState, secrets: string[] = []): Task {
  return {
    ID,
    Version: { Index: 1 },
    CreatedAt: "",
    UpdatedAt: "",
    NodeID: "a",
    Spec: { ContainerSpec: { Secrets: secrets.map((SecretID) => ({ SecretID })) } },
    Status: { State: state },
    DesiredState: desired,
  };
}

function setOf(...tasks: Task[]) {
  const view = {
    features: [],
    tasksOfNode: () => tasks,
    all: () => [],
    withKey: () => [],
    get: (table: string, id: string) =>
      table === "secret" && id.startsWith("s")
        ? { ID: id, Spec: { Name: `name-${id}`, Data: "eA==" } }
        : undefined,
  };
  return assignmentsOf(view as unknown as View, "a");
}

Deno.test("a node gets its assigned tasks, and secrets only while these need them", () => {
  const set = setOf(
    task("t1", "pending", "running", ["s1"]),
    task("t2", "running", "running", ["s2"]),
    task("t3", "running", "shutdown", ["s3"]),
    task("t4", "failed", "running", ["s4"]),
    task("t5", "assigned", "ready", ["s2", "missing"]),
  );
  assert.deepEqual([...set.keys()], ["task/t2", "secret/s2", "task/t3", "task/t4", "task/t5"]);
  const complete = completeAssignments(set, 7);
  assert.deepEqual([complete.kind, complete.resultsIn, complete.update.length], ["complete", 7, 5]);
});

Deno.test("a job's task gets its secrets from its first assignment on", () => {
  const set = setOf(
    task("t1", "assigned", "complete", ["s1"]),
    task("t2", "complete", "complete", ["s2"]),
  );
  assert.deepEqual([...set.keys()], ["task/t1", "secret/s1", "task/t2"]);
});

Deno.test("a difference between assignments omits the node's own reports, and the numbers of differences have no gaps", () => {
  const before = setOf(task("t1", "assigned", "running", ["s1"]), task("t2", "running", "running"));
  const reported = setOf(
    task("t1", "running", "running", ["s1"]),
    task("t2", "running", "running"),
  );
  assert.equal(
    diffAssignments(before, reported, 3),
    undefined,
    "a node's own report is no change for it",
  );
  const after = setOf(task("t1", "running", "shutdown", ["s1"]), task("t3", "assigned", "running"));
  const difference = diffAssignments(reported, after, 3);
  assert.deepEqual([difference?.appliesTo, difference?.resultsIn], [3, 4]);
  assert.deepEqual(difference?.update.map(({ id }) => id), ["t1", "t3"]);
  assert.deepEqual(difference?.remove.map(({ id }) => id), ["s1", "t2"]);
});

Deno.test("a node learns the new address of a standalone container that has started again", () => {
  const started = { ...task("t1", "running", "running"), Spec: { NetworkAttachmentSpec: {} } };
  const at = (Addresses?: string[]) =>
    setOf({ ...started, NetworksAttachments: [{ NetworkID: "n", ...Addresses && { Addresses } }] });
  assert.deepEqual(diffAssignments(at(), at(["10.0.1.9/24"]), 1)?.update.map(({ id }) => id), [
    "t1",
  ]);
  assert.equal(diffAssignments(at(["10.0.1.9/24"]), at(["10.0.1.9/24"]), 1), undefined);
});

Deno.test("an update is only skipped if it leaves the node's assignments as they are", () => {
  const { Spec } = task("t", "new", "running", ["s1"]);
  const tasks = TASK_STATES.flatMap((state) =>
    (["ready", "running", "shutdown", "remove"] as const)
      .map((desired) => ({ ...task("t", state, desired), Spec }))
  );
  let skipped = 0;
  for (const before of tasks) {
    for (const after of tasks.filter((one) => !changesAssignments(before, one))) {
      skipped++;
      assert.equal(diffAssignments(setOf(before), setOf(after), 1), undefined);
      assert.ok(changesAssignments(before, { ...after, NetworksAttachments: [] }));
    }
  }
  assert.ok(skipped > 100);
});

Deno.test("refreshing one task gives the same set and difference as computing all again", () => {
  const other = task("t0", "running", "running", ["s1"]);
  const versions: Task[][] = [
    [],
    [task("t1", "pending", "running")],
    [task("t1", "assigned", "running")],
    [task("t1", "running", "running")],
    [task("t1", "running", "shutdown")],
    [task("t1", "shutdown", "shutdown")],
    [{ ...task("t1", "assigned", "running"), NodeID: "b" }],
  ];
  const whole = (tasks: Task[]) => setOf(other, ...tasks.filter(({ NodeID }) => NodeID === "a"));
  for (const before of versions) {
    for (const after of versions) {
      const set = whole(before);
      const view = { get: () => after[0] } as unknown as View;
      assert.deepEqual(
        refreshParts(set, view, { nodeId: "a", task: ["t1"] }, 3),
        diffAssignments(whole(before), whole(after), 3),
      );
      assert.deepEqual(set, whole(after));
    }
  }
});

Deno.test("a task with files or networks, or of the proxy, does not stand alone", () => {
  const view = { all: () => [{ Web: { ServiceID: "proxy" } }] } as unknown as View;
  const plain: Task = { ...task("t1", "running", "running"), ServiceID: "web" };
  assert.ok(standsAlone(view, plain));
  const needs: Partial<Task>[] = [
    { Spec: { ContainerSpec: { Secrets: [{ SecretID: "s1" }] } } },
    { Spec: { ContainerSpec: { Configs: [{ ConfigID: "c1" }] } } },
    { NetworksAttachments: [] },
    { ServiceID: "proxy" },
  ];
  for (const more of needs) assert.ok(!standsAlone(view, { ...plain, ...more }));
});
