import assert from "node:assert/strict";
import fc from "fast-check";
import { makeTask } from "@/tests/support/make_task.ts";
import { networksOfTask } from "../../model/relations.ts";
import { containerKey, type Task } from "../../model/tasks/task.ts";
import { isAttached, isWaiting, MemoryStore } from "./memory_store.ts";
import { FEATURES } from "../../wiring/features.ts";

const IDS = ["t1", "t2", "t3"];
const KEYS = ["a", "b"];
const anyKey = fc.constantFrom(...KEYS);
const anyStep = fc.record({
  act: fc.constantFrom("write", "write", "remove", "restore"),
  id: fc.constantFrom(...IDS),
  State: fc.constantFrom("new", "running"),
  container: anyKey,
  fields: fc.record({
    ServiceID: anyKey,
    NodeID: anyKey,
    NetworksAttachments: fc.shuffledSubarray(KEYS.map((NetworkID) => ({ NetworkID }))),
  }, { requiredKeys: [] }),
});

function assertIndexes(store: MemoryStore): void {
  const tasks = [...store.all("task")];
  const finds = (found: Iterable<Task>, belongs: (task: Task) => boolean) =>
    assert.deepEqual(new Set(found), new Set(tasks.filter(belongs)));
  finds(store.waitingTasks(), isWaiting);
  finds(store.attachedTasks(), isAttached);
  assert.deepEqual(new Set(store.keysIn("task")), new Set(tasks.flatMap(networksOfTask)));
  for (const key of KEYS) {
    finds(store.tasksOfService(key), ({ ServiceID }) => ServiceID === key);
    finds(store.tasksOfNode(key), ({ NodeID }) => NodeID === key);
    finds(store.withKey("task", key), (task) => networksOfTask(task).includes(key));
    for (const id of IDS) {
      const owner = tasks.find((task) => containerKey(task) === id + key);
      assert.equal(store.taskOfContainer(id + key), owner);
    }
  }
}

Deno.test("after any history, each index finds what a search of all tasks finds", () => {
  fc.assert(fc.property(fc.array(anyStep, { minLength: 20 }), (steps) => {
    const store = new MemoryStore(FEATURES);
    for (const { act, id, State, container, fields } of steps) {
      const [index, exists] = [store.index + 1, store.get("task", id) !== undefined];
      const Status = { State, ContainerStatus: { ContainerID: id + container } };
      const object = makeTask(id, { ...fields, Status } as Partial<Task>);
      if (act === "restore") store.restore(index, { ...store.capture().tables, task: [object] });
      else if (act === "remove" && exists) store.apply(index, [{ op: act, table: "task", id }]);
      else store.apply(index, [{ op: exists ? "update" : "create", table: "task", object }]);
      assertIndexes(store);
    }
  }));
});

Deno.test("a container stays with the first task that names it", () => {
  const store = new MemoryStore(FEATURES);
  const Status = { State: "running", ContainerStatus: { ContainerID: "c" } } as const;
  for (const op of ["create", "update"] as const) {
    const tasks = IDS.map((id) => makeTask(id, { Status }));
    store.apply(store.index + 1, tasks.map((object) => ({ op, table: "task", object })));
  }
  store.apply(store.index + 1, [{ op: "remove", table: "task", id: "t2" }]);
  assert.equal(store.taskOfContainer("c"), store.get("task", "t1"));
});
