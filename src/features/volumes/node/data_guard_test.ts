import assert from "node:assert/strict";
import { FakeExecutor } from "../../../../tests/support/fake_executor.ts";
import { makeTask } from "../../../../tests/support/make_task.ts";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import { Faults } from "../../../base/faults.ts";
import { silentLogger } from "../../../base/log.ts";
import { InterruptedError } from "../../../core/task/controller.ts";
import { HeldError } from "../../../core/task/held_error.ts";
import type { DataAssignment, Home } from "../../../model/data_records.ts";
import type { Task } from "../../../model/task.ts";
import type { NodeData } from "../../../model/volume.ts";
import { DataGuard } from "./data_guard.ts";
import type { SecondWriter } from "./data_guard.ts";
import type { Entries } from "./ledger.ts";

const never = new AbortController().signal;
const home = (NodeID: string, At: string): Home => (
  { NodeID, NodeName: NodeID, Users: [{ Slot: "db.1", At }] }
);

class Node {
  readonly clock = new ManualClock();
  readonly executor = new FakeExecutor();
  readonly faults = new Faults(this.clock);
  data: Partial<NodeData> | undefined;
  writers: SecondWriter[] = [];
  entries: Entries | undefined;
  guard = this.newGuard();
  #tasks = 0;

  constructor() {
    this.tell({});
  }

  newGuard(): DataGuard {
    return this.guard = new DataGuard({
      clock: this.clock,
      logger: { ...silentLogger, faults: this.faults },
      storage: {
        read: async () => this.entries,
        write: async (entries) => void (this.entries = entries),
      },
      onNetwork: async (folders) => this.data?.isShared ? [...folders] : [],
      look: async ([name = ""]) =>
        this.data ? [{ name, isShared: false, isEmpty: false, ...this.data }] : [],
      secondWriters: async (tasks) => tasks.length > 0 ? this.writers : [],
    });
  }

  tell(change: Partial<DataAssignment>): void {
    const records = [{ Name: "rows", Own: home("a", "1"), Others: [] }];
    const needs = Object.fromEntries([1, 2, 3, 4, 5].map((n) => [`t${n}`, ["rows"]]));
    const item = { kind: "data", id: "", nodeId: "a", records, needs, unheard: [] } as const;
    const update = [{ ...item, ...change }];
    this.guard.apply({ kind: "complete", appliesTo: 0, resultsIn: 1, update, remove: [] });
  }

  task(change: Partial<Task> = {}) {
    const task = makeTask(`t${++this.#tasks}`, {
      ServiceAnnotations: { Name: "db" },
      Spec: { ContainerSpec: { Mounts: [{ Type: "volume", Source: "rows", Target: "/data" }] } },
      ...change,
    });
    return { id: task.ID, ...this.guard.guard(task, this.executor.controller(task)) };
  }

  /** Starts a task, which fills the data. */
  async start() {
    const task = this.task();
    await task.prepare(never);
    await task.start(never);
    this.data = { birth: "monday" };
    return task;
  }

  async end(task: ReturnType<Node["task"]>, exit = { code: 1 }) {
    this.executor.end(task.id, exit);
    await task.wait(never);
  }
}

const isHeld = (text: RegExp) => (error: unknown) =>
  error instanceof HeldError && text.test(error.message);

const DAMAGES: Record<string, [Partial<NodeData> | undefined, RegExp]> = {
  "deleted": [undefined, /^volume rows is missing/],
  "emptied": [{ birth: "monday", isEmpty: true }, /missing on its node, or was emptied/],
  "unmounted": [{ birth: "mount point", isEmpty: true }, /missing/],
  "replaced": [{ birth: "tuesday" }, /replaced by other data/],
};

for (const [name, [data, sentence]] of Object.entries(DAMAGES)) {
  Deno.test(`no container is created, started or resumed on ${name} data until it is back`, async () => {
    const node = new Node();
    const first = await node.start();
    const prepared = node.task();
    await prepared.prepare(never);
    await node.end(first);
    node.data = data;
    await assert.rejects(prepared.start(never), isHeld(sentence));
    await assert.rejects(first.resume!(never, {}), isHeld(sentence));
    await assert.rejects(node.guard.checkSource(["rows"], never), /volume rows (is|was) /);
    // The leader has never learned of the data, and the next agent has no leader.
    node.newGuard();
    const next = node.task();
    await assert.rejects(next.prepare(never), isHeld(sentence));
    assert.deepEqual([node.executor.running(), node.executor.programs.has(next.id)], [[], false]);
    node.data = { birth: "monday" };
    await prepared.start(never);
    assert.deepEqual(node.executor.running(), [prepared.id]);
  });
}

Deno.test("a new generation ends the wait, and a task that may start empty does not wait", async () => {
  const node = new Node();
  await node.end(await node.start());
  node.data = { birth: "tuesday" };
  node.tell({ needs: {} });
  await node.task().prepare(never);
  node.tell({});
  const task = node.task();
  await assert.rejects(task.prepare(never), isHeld(/replaced/));
  node.tell({ records: [{ Name: "rows", Own: home("a", "2"), Others: [] }] });
  await task.prepare(never);
  assert.ok(node.executor.programs.has(task.id));
});

Deno.test("a program may empty its own folder when it stops, or while it runs", async () => {
  const node = new Node();
  const empty = { birth: "monday", isEmpty: true };
  const tidy = await node.start();
  node.executor.beforeStop = () => void (node.data = empty);
  await tidy.shutdown(never);
  const spool = await node.start();
  const stop = new AbortController();
  const runs = node.guard.run(node.executor, stop.signal);
  await node.clock.advance(60_000);
  assert.equal(node.entries!.seen["rows"]!.isFilled, true);
  node.data = empty;
  for (let i = 0; i < 3; i++) await node.clock.advance(60_000);
  await node.end(spool);
  await node.task().prepare(never);
  stop.abort();
  await runs;
});

Deno.test("data that is wiped under a running task holds the next one back", async () => {
  const node = new Node();
  const empty = { birth: "monday", isEmpty: true };
  const stop = new AbortController();
  const runs = node.guard.run(node.executor, stop.signal);
  const wiped = await node.start();
  await node.clock.advance(60_000);
  node.data = empty;
  await wiped.shutdown(never);
  await assert.rejects(node.task().prepare(never), isHeld(/emptied/));
  stop.abort();
  await runs;
});

Deno.test("a spool that has been empty before may be empty whenever its task ends", async () => {
  const node = new Node();
  const empty = { birth: "monday", isEmpty: true };
  const stop = new AbortController();
  const runs = node.guard.run(node.executor, stop.signal);
  const updated = await node.start();
  node.data = empty;
  for (let i = 0; i < 3; i++) await node.clock.advance(60_000);
  node.data = { birth: "monday" };
  await node.clock.advance(60_000);
  node.data = empty;
  await updated.shutdown(never);
  const crashed = await node.start();
  await node.clock.advance(60_000);
  node.data = empty;
  await node.end(crashed);
  // No task has removed the files that go between two tasks.
  await node.end(await node.start());
  node.data = empty;
  await assert.rejects(node.task().prepare(never), isHeld(/emptied/));
  stop.abort();
  await runs;
});

Deno.test("after a restore of the cluster, a node waits, and hands back what it knew", async () => {
  const node = new Node();
  await node.end(await node.start());
  const left = { Name: "rows", Own: { ...home("a", "1"), Users: [] }, Others: [home("b", "2")] };
  node.tell({ records: [left] });
  await assert.rejects(node.task().prepare(never), isHeld(/rows, which is newer on b/));
  node.tell({ unheard: ["b"] });
  await assert.rejects(node.task().prepare(never), isHeld(/b, which may have newer data/));
  await assert.rejects(
    node.task({ Status: { State: "running" } }).prepare(never),
    InterruptedError,
  );
  assert.deepEqual(await node.newGuard().recall("a", never), [left]);
  assert.deepEqual(await node.guard.recall("another node", never), []);
});

Deno.test("a second writer holds a start back, and is a fault while a task runs", async () => {
  const node = new Node();
  const stop = new AbortController();
  const runs = node.guard.run(node.executor, stop.signal);
  const task = node.task();
  const writers = node.writers = [{ container: "shop-db-run-1", data: "rows" }];
  await task.prepare(never);
  await assert.rejects(task.start(never), isHeld(/writes to volume rows; .* docker stop shop-db-/));
  node.writers = [];
  await task.start(never);
  assert.throws(() => node.guard.checkUnused(["rows"]), /a task still uses volume rows/);
  node.writers = writers;
  await node.clock.advance(2_000);
  assert.deepEqual(node.faults.listed(), {
    "second-writer": "container shop-db-run-1 writes to volume rows",
  });
  node.writers = [];
  await node.clock.advance(2_000);
  assert.deepEqual(node.faults.listed(), {});
  stop.abort();
  await runs;
});

Deno.test("a folder of a network file system is awaited, until it has files of its own", async () => {
  const node = new Node();
  node.tell({ records: [], needs: {} });
  const Spec = { ContainerSpec: { Mounts: [{ Source: "/mnt/nas/photos", Target: "/data" }] } };
  const prepare = () => node.task({ Spec }).prepare(never);
  node.data = { isShared: true };
  await prepare();
  node.tell({ records: [], needs: { other: [] } });
  for (const data of [undefined, { isEmpty: true }]) {
    await node.clock.advance(1);
    node.newGuard();
    node.data = data;
    await assert.rejects(prepare(), isHeld(/with folder \/mnt\/nas\/photos is not mounted; mount/));
  }
  node.data = { isEmpty: false };
  await prepare();
  node.data = { isEmpty: true };
  await prepare();
});

Deno.test("a database does not start while another service runs it on the same data", async () => {
  const node = new Node();
  const taskOf = (Name: string, Target: string, Args: string[] = [], Subpath?: string) => {
    const part = Subpath && { VolumeOptions: { Subpath } };
    const Mounts = [{ Type: "volume" as const, Source: "rows", Target, ...part }];
    const Spec = { ContainerSpec: { Image: "postgres:17", Args, Mounts } };
    return node.task({ ServiceID: Name, ServiceAnnotations: { Name }, Spec });
  };
  const [first, second] = [taskOf("a", "/var/lib/postgresql"), taskOf("b", "/var/lib/postgresql")];
  const others = [
    taskOf("c", "/var/lib/postgresql", ["pg_dump"]),
    taskOf("d", "/files"),
    taskOf("e", "/var/lib/postgresql", [], "e"),
    ...["f", "g"].map((name) => taskOf(name, "/var/lib/postgresql/backups")),
  ];
  for (const task of [first, second, ...others]) await task.prepare(never);
  await Promise.all([
    first.start(never),
    assert.rejects(second.start(never), isHeld(/service a runs the same database .* fleet stop a/)),
    ...others.map((task) => task.start(never)),
  ]);
  await node.end(first);
  await second.start(never);
});
