import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { silentLogger } from "../../base/log.ts";
import { MemoryTaskStore, type TaskStore } from "../../roles/agent/task_store.ts";
import type { Task, TaskStatus } from "../../model/tasks/task.ts";
import { withFolder } from "./test_support.ts";
import { WorkerTaskStore } from "./worker_task_store.ts";

const KEY = new Uint8Array(32).fill(9);
// These tasks can be incomplete, because the store uses only the id of a task.
const task = (ID: string, word = "x") => ({ ID, Spec: { word } }) as unknown as Task;
const status = (Message: string) => ({ State: "running", Message }) as unknown as TaskStatus;

/**
 * Checks the contract that every task store must meet. `again` reopens the store, as a restarted
 * agent does.
 */
async function contract(store: TaskStore, again: () => TaskStore): Promise<void> {
  store.replace([task("b"), task("a")], []);
  store.setStatuses([{ id: "a", status: status("one") }, { id: "gone", status: status("?") }]);
  store.replace([task("a", "y"), task("c")], ["b", "never"]);
  store.replace([], []);
  store.setStatuses([]);
  assert.deepEqual(await again().list(), [
    { task: task("a", "y"), status: status("one") },
    { task: task("c"), status: undefined },
  ]);
}

Deno.test("the store in memory fulfils the contract", async () => {
  const store = new MemoryTaskStore();
  await contract(store, () => store);
});

Deno.test("the store on disk fulfils the contract, also after a restart", () =>
  withFolder(async (folder) => {
    const path = `${folder}/worker.db`;
    let store = WorkerTaskStore.open(path, KEY);
    await contract(store, () => {
      store.close();
      return store = WorkerTaskStore.open(path, KEY);
    });
    store.close();
  }));

Deno.test("a changed or moved record is named, and nothing on disk is readable", () =>
  withFolder(async (folder) => {
    const path = `${folder}/worker.db`;
    const store = WorkerTaskStore.open(path, KEY);
    store.replace([task("a", "secret word"), task("b")], []);
    store.setStatuses([{ id: "a", status: status("secret word") }]);
    store.close();
    assert.ok(!new TextDecoder().decode(Deno.readFileSync(path)).includes("secret word"));
    const raw = new DatabaseSync(path);
    raw.exec("UPDATE worker_task SET record = (SELECT record FROM worker_task WHERE id = 'a')");
    raw.close();
    const again = WorkerTaskStore.open(path, KEY);
    await assert.rejects(again.list(), { kind: "corrupt", message: /record of task b is damaged/ });
    again.close();
  }));

Deno.test("a damaged store is set aside and begins anew, but one of a newer format stays", () =>
  withFolder(async (folder) => {
    const path = `${folder}/worker.db`;
    const open = () => WorkerTaskStore.openOrRebuild(path, KEY, silentLogger);
    const change = (sql: string) => {
      const raw = new DatabaseSync(path);
      raw.exec(sql);
      raw.close();
    };
    (await open()).close();
    for (
      const damage of [
        () => Deno.writeTextFileSync(path, "garbage".repeat(999)),
        () => Deno.truncateSync(path, 5_000),
        () => Deno.truncateSync(path, 0),
        () => change("INSERT INTO worker_task VALUES ('a', zeroblob(99), NULL)"),
      ]
    ) {
      damage();
      const store = await open();
      assert.deepEqual(await store.list(), []);
      store.close();
      Deno.removeSync(`${path}.damaged`);
    }
    change("PRAGMA user_version=99");
    await assert.rejects(open(), /format 99/);
  }));
