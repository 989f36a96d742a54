import assert from "node:assert/strict";
import { FakeExecutor } from "@/tests/support/fake_executor.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { Faults } from "@/src/base/faults.ts";
import { silentLogger } from "@/src/base/log.ts";
import { HeldError, InterruptedError } from "@/src/core/task/controller.ts";
import type { DataAssignment, ToldPlace } from "@/src/model/data/data_records.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { DataTraits, NodeData } from "@/src/model/data/volume.ts";
import { DataGuard } from "./data_guard.ts";
import type { SecondWriter } from "./data_monitor.ts";
import type { Entries } from "./ledger.ts";
import type { FormerUser } from "../../inventory/core/former_user.ts";

const never = new AbortController().signal;
const place = (NodeID: string, At: string): ToldPlace => (
  { NodeID, NodeName: NodeID, Users: [{ Slot: "db.1", At }] }
);

const on = (Mounts: string[], more: Partial<DataTraits> = {}): Pick<NodeData, "traits"> => (
  { traits: { Path: "/mnt/disk/rows", Mounts, IsDatabase: false, ...more } }
);
const DISK = ["/mnt/disk"];
const FILES = { birth: "monday", ...on(DISK) };
const DATABASE = { birth: "monday", ...on(DISK, { IsDatabase: true }) };

class Node {
  readonly clock = new ManualClock();
  readonly executor = new FakeExecutor();
  readonly faults = new Faults(this.clock);
  data: Partial<NodeData> | undefined;
  /** The paths that exist beside the data. */
  paths: string[] = [];
  writers: SecondWriter[] = [];
  entries: Entries | undefined;
  /** The mounts around the path of missing data. */
  mounts = DISK;
  former: FormerUser | undefined;
  /** Whether the containers' mounts of the data answer with errors. */
  failsInContainers = false;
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
      describe: async ([name = ""]) =>
        (name === "rows" ? this.data : this.paths.includes(name))
          ? [{ name, isShared: false, isEmpty: false, ...on(DISK), ...this.data }]
          : [],
      vacancyOf: async () => on(this.mounts).traits,
      formerUser: async () => this.former,
      mountPoints: () => this.mounts,
      onFailedDisks: async (paths, pid) => pid && this.failsInContainers ? [...paths] : [],
      secondWriters: async (tasks) => tasks.length > 0 ? this.writers : [],
    });
  }

  tell(change: Partial<DataAssignment>): void {
    const records = [{ Name: "rows", Own: place("a", "1"), Others: [] }];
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
  async start(data: Partial<NodeData> = FILES, change: Partial<Task> = {}) {
    const task = this.task(change);
    await task.prepare(never);
    await task.start(never);
    this.data = data;
    return task;
  }

  async end(task: ReturnType<Node["task"]>, exit = { code: 1 }) {
    this.executor.end(task.id, exit);
    await task.wait(never);
  }
}

const isHeld = (text: RegExp) => (error: unknown) =>
  error instanceof HeldError && text.test(error.message);

type Change = [before: Partial<NodeData>, after: Partial<NodeData> | undefined];

const DAMAGES: Record<string, [...Change, RegExp]> = {
  "deleted": [FILES, undefined, /^volume rows is missing/],
  "new and empty": [FILES, { birth: "tuesday", isEmpty: true }, /is missing/],
  "a database's emptied": [DATABASE, { ...FILES, isEmpty: true }, /or was emptied/],
  "unmounted": [FILES, { birth: "sunday", isEmpty: true, ...on([]) }, /disk is not mounted/],
  "an unmounted disk's older": [FILES, { birth: "sunday", ...on([]) }, /disk is not mounted/],
  "an unmounted link's older": [
    { ...FILES, ...on(DISK, { Path: "/mnt/disk/rows-2" }) },
    { birth: "sunday", ...on([]) },
    /disk is not mounted/,
  ],
  "an unmounted pool's birthless": [on(DISK), on([]), /disk is not mounted/],
  "the lower disk's": [{ ...FILES, ...on([...DISK, ...DISK]) }, { birth: "sunday" }, /not mounted/],
  "partly unmounted": [
    { ...FILES, ...on([...DISK, "/mnt/disk/rows/a"]) },
    FILES,
    /a is not mounted/,
  ],
};

for (const [name, [before, data, sentence]] of Object.entries(DAMAGES)) {
  Deno.test(`no container is created, started or resumed on ${name} data until it is back`, async () => {
    const node = new Node();
    node.paths = ["/mnt/disk/rows/a"];
    node.data = before;
    const first = await node.start(before);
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
    node.data = before;
    await prepared.start(never);
    assert.deepEqual(node.executor.running(), [prepared.id]);
  });
}

Deno.test("a new generation ends the wait, and a task that may start empty does not wait", async () => {
  const node = new Node();
  await node.end(await node.start());
  node.data = { birth: "tuesday", isEmpty: true };
  node.tell({ needs: {} });
  await node.task().prepare(never);
  node.tell({});
  const task = node.task();
  await assert.rejects(task.prepare(never), isHeld(/missing/));
  node.tell({ records: [{ Name: "rows", Own: place("a", "2"), Others: [] }] });
  await task.prepare(never);
  assert.ok(node.executor.programs.has(task.id));
});

const RAM = on([], { IsOnRam: true });
const COPY = { birth: "tuesday" };

const ORDINARY: Record<string, Change> = {
  "an emptied inbox": [FILES, { ...FILES, isEmpty: true }],
  "an emptied file": [on(DISK), { isEmpty: true }],
  "a folder from tar, rsync or a build": [FILES, COPY],
  "a database from tar": [DATABASE, COPY],
  "an empty inbox from tar": [{ ...FILES, isEmpty: true }, { ...COPY, isEmpty: true }],
  "a copy on a new disk at the folder": [FILES, { ...COPY, ...on([...DISK, "/mnt/disk/rows"]) }],
  "a copy on a new disk further up": [FILES, { ...COPY, ...on(["/mnt"]) }],
  "another data root or link": [FILES, { ...COPY, ...on([], { Path: "/var/lib/rows" }) }],
  "the same folder without a bind mount": [FILES, { ...FILES, ...on([]) }],
  "a file system without birth times": [FILES, {}],
  "removable media that have gone": [{ ...FILES, ...on([...DISK, "/mnt/disk/rows/usb"]) }, FILES],
  "a RAM disk after a reboot": [{ ...FILES, ...RAM }, { ...COPY, isEmpty: true, ...RAM }],
  "a vanished folder of a RAM disk": [{ ...FILES, ...RAM }, undefined],
  "a new RAM disk": [FILES, { ...COPY, isEmpty: true, ...on(DISK, { IsOnRam: true }) }],
};

for (const [name, [before, after]] of Object.entries(ORDINARY)) {
  Deno.test(`a task starts on ${name}, and the leader learns that`, async () => {
    const node = new Node();
    node.data = before;
    await node.end(await node.start(before));
    node.data = after;
    node.newGuard();
    const found = after
      ? [{ name: "rows", isShared: false, isEmpty: false, ...on(DISK), ...after }]
      : [];
    const [answer] = await node.guard.answer([], async () => found, never);
    assert.deepEqual([answer!.flaw, answer!.soundIn], [undefined, "1"]);
    await node.start();
  });
}

Deno.test("a database that is wiped under its running task holds the next one back", async () => {
  const Mounts = [{ Type: "volume" as const, Source: "rows", Target: "/var/lib/mysql" }];
  for (
    const [data, change] of [[DATABASE, {}], [FILES, {
      Spec: { ContainerSpec: { Mounts } },
    }]] as const
  ) {
    const node = new Node();
    const stop = new AbortController();
    const runs = node.guard.run(node.executor, stop.signal);
    const wiped = await node.start(data, change);
    await node.clock.advance(60_000);
    node.data = { ...FILES, isEmpty: true };
    for (let i = 0; i < 10; i++) await node.clock.advance(60_000);
    await wiped.shutdown(never);
    await assert.rejects(node.task().prepare(never), isHeld(/emptied/));
    stop.abort();
    await runs;
  }
});

Deno.test("data that only the leader's question has seen is still searched for a database", async () => {
  const node = new Node();
  const traits = { Path: "/mnt/disk/rows", Mounts: DISK };
  const found = { name: "rows", isShared: false, isEmpty: false, birth: "monday", traits };
  await node.guard.answer([], async () => [found], never);
  node.data = DATABASE;
  const stop = new AbortController();
  const runs = node.guard.run(node.executor, stop.signal);
  await node.clock.advance(2_000);
  node.data = { ...FILES, isEmpty: true };
  await assert.rejects(node.task().prepare(never), isHeld(/emptied/));
  stop.abort();
  await runs;
});

Deno.test("a disk that was mounted inside the data only while its task ran is not awaited", async () => {
  const node = new Node();
  node.data = FILES;
  node.paths = ["/mnt/disk/rows/usb"];
  await node.end(await node.start());
  await node.end(await node.start({ ...FILES, ...on([...DISK, ...node.paths]) }));
  node.data = FILES;
  await node.start();
});

Deno.test("a file that has vanished is not replaced by an empty one", async () => {
  const node = new Node();
  await node.end(await node.start(on(DISK)));
  for (const data of [undefined, { isEmpty: true }]) {
    node.data = data;
    await assert.rejects(node.task().prepare(never), isHeld(/is missing/));
  }
});

Deno.test("the leader's record finds a gone mount that has taken the ledger with it", async () => {
  const node = new Node();
  const Own = { ...place("a", "2"), Birth: "tuesday", Filled: true, Traits: on(DISK).traits! };
  await node.end(await node.start({ ...FILES, ...on([]) }));
  node.tell({ records: [{ Name: "rows", Own, Others: [] }] });
  await assert.rejects(node.task().prepare(never), isHeld(/disk is not mounted/));
});

Deno.test("an entry without traits holds back what it held, and follows the rule after one look", async () => {
  const node = new Node();
  await node.guard.recall("a", never);
  const seen = { rows: { generation: "1", birth: "monday", isFilled: true } };
  node.entries = { ...node.entries, seen };
  node.newGuard();
  for (const data of [COPY, { ...FILES, isEmpty: true }]) {
    node.data = data;
    await assert.rejects(node.task().prepare(never), HeldError);
  }
  node.data = FILES;
  const stop = new AbortController();
  const runs = node.guard.run(node.executor, stop.signal);
  await node.clock.advance(2_000);
  node.data = COPY;
  await node.task().prepare(never);
  stop.abort();
  await runs;
});

Deno.test("after a restore of the cluster, a node waits, and hands back what it knew", async () => {
  const node = new Node();
  await node.end(await node.start());
  const left = { Name: "rows", Own: { ...place("a", "1"), Users: [] }, Others: [place("b", "2")] };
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

Deno.test("a container that a person has started again gets the check of any start", async () => {
  const node = new Node();
  const task = node.task();
  await task.prepare(never);
  await task.start(never);
  await task.shutdown(never);
  for (const writers of [[{ container: "other", data: "rows" }], []]) {
    node.writers = writers;
    assert.equal(await task.allowStart!(never, true), writers.length === 0);
  }
  for (const id of node.executor.programs.keys()) node.executor.startByHand(id);
  node.writers = [{ container: "other", data: "rows" }];
  await assert.rejects(task.resume!(never, {}), isHeld(/other writes to volume rows/));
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

Deno.test("a folder of a network file system is awaited, until a person marks it as local", async () => {
  const node = new Node();
  node.tell({ records: [], needs: {} });
  const Spec = { ContainerSpec: { Mounts: [{ Source: "/mnt/nas/photos", Target: "/data" }] } };
  const prepare = () => node.task({ Spec }).prepare(never);
  node.data = { isShared: true };
  await prepare();
  node.tell({ records: [], needs: { other: [] } });
  for (const data of [undefined, { isEmpty: true }, { isEmpty: false }]) {
    await node.clock.advance(1);
    node.newGuard();
    node.data = data;
    await assert.rejects(prepare(), isHeld(/with \/mnt\/nas\/photos is not mounted; mount/));
  }
  const Mounts = [{
    ...Spec.ContainerSpec.Mounts[0]!,
    BindOptions: { Propagation: "rshared" as const },
  }];
  await node.task({ Spec: { ContainerSpec: { Mounts } } }).prepare(never);
  node.paths = ["/mnt/nas/photos/.fleet-local"];
  await prepare();
  node.paths = [];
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

Deno.test("nothing is restored beneath the mount point of the data's disk", async () => {
  const node = new Node();
  await node.end(await node.start());
  const restore = () => node.guard.checkTarget(["rows"], never);
  [node.data, node.mounts] = [undefined, []];
  await assert.rejects(node.task().prepare(never), isHeld(/disk is not mounted/));
  await assert.rejects(restore(), /\/mnt\/disk is not mounted/);
  node.mounts = DISK;
  await restore();
  [node.mounts, node.paths] = [[], ["/mnt/disk/.fleet-local"]];
  await restore();
});

Deno.test("a path that no longer leads to a container's files is reported, and not saved", async () => {
  const node = new Node();
  const end = new AbortController();
  const running = node.guard.run(node.executor, end.signal);
  await node.start();
  await node.clock.advance(61_000);
  node.data = { ...FILES, birth: "sunday" };
  node.former = { container: "db", target: "/data", path: "/mnt/disk/rows" };
  await assert.rejects(node.guard.checkSource(["rows"], never), /container db is no longer/);
  for (const isListed of [true, false]) {
    await node.clock.advance(61_000);
    assert.equal("folder-replaced" in node.faults.listed(), isListed);
    node.former = undefined;
  }
  end.abort();
  await running;
});

Deno.test("a disk that is unmounted under its task has failed only if the container gets errors", async () => {
  const node = new Node();
  const stop = new AbortController();
  const watching = node.guard.run(node.executor, stop.signal);
  const task = await node.start();
  // The fake engine gives a process id from the second run on.
  await node.end(task);
  await task.resume!(never, {});
  const exit = task.wait(never);
  await node.clock.advance(5_000);
  node.mounts = [];
  node.data = undefined;
  await node.clock.advance(20_000);
  assert.equal(node.executor.running().length, 1);

  node.failsInContainers = true;
  await node.clock.advance(20_000);
  assert.deepEqual(node.executor.running(), []);
  assert.match((await exit).reason!, /the disk with volume rows has failed/);
  await assert.rejects(node.task().prepare(never), isHeld(/the disk with .* has failed/));

  node.mounts = DISK;
  node.data = FILES;
  await node.task().prepare(never);
  stop.abort();
  await watching;
});

Deno.test("a running task's second controller ends the task's use of its data", async () => {
  const node = new Node();
  const { id } = await node.start();
  await node.task({ ID: id }).shutdown(never);
  node.guard.checkUnused(["rows"]);
});
