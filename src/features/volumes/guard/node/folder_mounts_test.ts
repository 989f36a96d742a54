import assert from "node:assert/strict";
import { FakeExecutor } from "@/tests/support/fake_executor.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { silentLogger } from "@/src/base/log.ts";
import { type Controller, HeldError, TemporaryError } from "@/src/core/task/controller.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import type { DataRecord } from "@/src/model/data/data_records.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { DataTraits } from "@/src/model/data/volume.ts";
import type { MissingMounts, Remains } from "../core/late_mounts.ts";
import { DataGuard } from "./data_guard.ts";
import type { Entries } from "./ledger.ts";

const never = new AbortController().signal;
const SHARE = "/mnt/nas";
const FILMS = `${SHARE}/films`;
const READ: Mount = { Source: FILMS, Target: "/films", ReadOnly: true };
const WRITTEN: Mount = { Source: FILMS, Target: "/films" };
const BARE: Remains = {
  changedMs: undefined,
  hasMountPoint: true,
  isInFstab: false,
  isMarked: false,
};

class Machine {
  readonly clock = new ManualClock();
  readonly executor = new FakeExecutor();
  mounts = [SHARE];
  missing: MissingMounts = { around: [], ofPool: [] };
  remains = BARE;
  answers = true;
  /** The ledger on the disk. */
  entries: Entries | undefined;
  /** Delays each write of the ledger. */
  disk: Promise<void> = Promise.resolve();
  guard = this.#newGuard();

  #traitsOf(Path: string): DataTraits {
    return { Path, Mounts: this.mounts };
  }

  #newGuard(): DataGuard {
    return new DataGuard({
      clock: this.clock,
      logger: silentLogger,
      storage: {
        read: async () => this.entries,
        write: async (entries) => void (this.entries = await this.disk.then(() => entries)),
      },
      onNetwork: async () => [],
      describe: async (names) =>
        names.map((name) => ({
          name,
          isShared: false,
          isEmpty: true,
          ...(this.answers && { traits: this.#traitsOf(name) }),
        })),
      secondWriters: async () => [],
      folders: {
        traitsOf: async (folder) => {
          if (!this.answers) throw new FleetError("timeout", "the file system does not answer");
          return this.#traitsOf(folder);
        },
        remainsOf: async () => this.remains,
        missingBootMounts: () => this.missing,
      },
    });
  }

  /** The next agent has only the ledger on the disk, and no manager. */
  powerCut(): void {
    this.mounts = [];
    this.guard = this.#newGuard();
  }

  tell(records: DataRecord[]): void {
    const needs = { player: [FILMS] };
    const update = [{ kind: "data", id: "", nodeId: "a", records, needs, unheard: [] } as const];
    this.guard.apply({ kind: "complete", appliesTo: 0, resultsIn: 1, update, remove: [] });
  }

  task(mount: Mount, change: Partial<Task> = {}): Controller {
    const task = makeTask("player", { Spec: { ContainerSpec: { Mounts: [mount] } }, ...change });
    return this.guard.guard(task, this.executor.controller(task));
  }
}

const isHeld = (error: unknown): boolean =>
  error instanceof HeldError && /\/mnt\/nas\S* is not mounted/.test(error.message);

const recordOf = (At: string): DataRecord => ({
  Name: FILMS,
  Own: { NodeID: "a", NodeName: "a", Users: [{ Slot: "player.1", At }] },
  Others: [],
});

Deno.test("a reader waits for its late share at every kind of start, until the share is there", async () => {
  const machine = new Machine();
  await machine.task(READ).prepare(never);
  machine.powerCut();
  const task = machine.task(READ);
  await assert.rejects(task.prepare(never), isHeld);
  await assert.rejects(task.start(never), isHeld);
  await assert.rejects(task.resume!(never, {}), isHeld);
  assert.equal(await task.allowStart!(never, true), false);
  machine.mounts = [SHARE];
  await task.start(never);
  assert.deepEqual(machine.executor.running(), ["player"]);
});

Deno.test("the first start on an empty folder waits for a disk of fstab", async () => {
  const unmounted = (remains: Partial<Remains>) =>
    Object.assign(new Machine(), {
      mounts: [],
      missing: { around: [SHARE], ofPool: [] },
      remains: { ...BARE, ...remains },
    });
  await assert.rejects(unmounted({}).task(WRITTEN).prepare(never), isHeld);
  await unmounted({ isMarked: true }).task(WRITTEN).prepare(never);
  await unmounted({ changedMs: 1 }).task(WRITTEN).prepare(never);
});

Deno.test("a start waits for each disk of its pool, also if the pool has files", async () => {
  const machine = new Machine();
  await machine.task(READ).prepare(never);
  machine.missing = { around: [], ofPool: [`${SHARE}-disk2`] };
  machine.remains = { ...BARE, changedMs: 1 };
  await assert.rejects(machine.task(READ).prepare(never), isHeld);
  machine.remains = { ...BARE, isMarked: true };
  await machine.task(READ).prepare(never);
});

Deno.test("a writer misses its disk although the power failed before the first look at its data", async () => {
  const machine = new Machine();
  machine.tell([recordOf("1")]);
  const slowDisk = Promise.withResolvers<void>();
  machine.disk = slowDisk.promise;
  const preparing = machine.task(WRITTEN).prepare(never);
  await machine.clock.advance(1);
  assert.equal(machine.executor.programs.size, 0);
  slowDisk.resolve();
  await preparing;
  machine.powerCut();
  await assert.rejects(machine.task(WRITTEN).prepare(never), isHeld);
});

Deno.test("a writer misses its disk although the leader has dropped the record of its empty folder", async () => {
  const machine = new Machine();
  machine.tell([recordOf("1")]);
  await machine.task(WRITTEN).prepare(never);
  await machine.guard.checkSource([FILMS], never);
  machine.tell([]);
  machine.mounts = [];
  machine.tell([recordOf("2")]);
  await assert.rejects(machine.task(WRITTEN).prepare(never), isHeld);
});

Deno.test("a writer does not start unchecked while its folder cannot be examined", async () => {
  const machine = new Machine();
  machine.tell([recordOf("1")]);
  await machine.task(WRITTEN).prepare(never);
  machine.powerCut();
  machine.answers = false;
  await assert.rejects(machine.task(WRITTEN).prepare(never), TemporaryError);
});

Deno.test("a person who gives up the leader's record of a folder is not asked again", async () => {
  const machine = new Machine();
  const { Own, ...record } = recordOf("1");
  const Traits = { Path: FILMS, Mounts: [SHARE] };
  machine.tell([{ ...record, Own: { ...Own, Filled: true, Traits } }]);
  await machine.task(WRITTEN).prepare(never);
  machine.mounts = [];
  await assert.rejects(machine.task(WRITTEN).prepare(never), isHeld);
  await assert.rejects(machine.task(READ, { ID: "another reader" }).prepare(never), isHeld);
  machine.tell([recordOf("2")]);
  await machine.task(WRITTEN).prepare(never);
});

Deno.test("the share of an adopted task is recorded, and stays so if it goes while the task runs", async () => {
  const machine = new Machine();
  const stop = new AbortController();
  const earlier = machine.executor.controller(makeTask("player"));
  await earlier.prepare(never);
  await earlier.start(never);
  const following = machine.guard.run(machine.executor, stop.signal);
  await machine.clock.advance(5_000);
  const waiting = machine.task(READ).wait(never);
  await machine.clock.advance(2_000);
  machine.mounts = [];
  await machine.clock.advance(120_000);
  machine.executor.end("player", { code: 1 });
  await waiting;
  stop.abort();
  await following;
  machine.powerCut();
  await assert.rejects(machine.task(READ).prepare(never), isHeld);
});

interface Case {
  readonly waits: boolean;
  readonly mount?: Mount;
  readonly task?: Partial<Task>;
  readonly mounts?: string[];
  readonly remains?: Partial<Remains>;
}

const OLD = { changedMs: -Infinity };
const NEW = { changedMs: Infinity };
const AROUND: Mount = { ...READ, Source: "/mnt" };

const CASES: Record<string, Case> = {
  "older files lie beneath the mount point": { waits: true, remains: OLD },
  "new files have replaced the share": { waits: false, remains: NEW },
  "new files lie where fstab mounts the share": {
    waits: true,
    remains: { ...NEW, isInFstab: true },
  },
  "a person has marked the mount point": { waits: false, remains: { isMarked: true } },
  "another disk holds the folder": { waits: false, mounts: [FILMS] },
  "the share is all that its folder had": { waits: true, mount: AROUND },
  "its folder has other files beside the share": {
    waits: false,
    mount: AROUND,
    remains: { ...OLD, isInFstab: true },
  },
  "removable media have left its folder": {
    waits: false,
    mount: AROUND,
    remains: { hasMountPoint: false },
  },
  "later mounts reach its container": {
    waits: false,
    mount: { ...READ, BindOptions: { Propagation: "rslave" } },
  },
  "its service may start without data": {
    waits: false,
    task: { ServiceAnnotations: { Labels: { "fleet.volumes": "anywhere" } } },
  },
  "the folder is a cache": { waits: false, mount: { ...WRITTEN, Target: "/cache" } },
  "it mounts a socket": { waits: false, mount: { ...READ, Source: `${SHARE}/app.sock` } },
  "it mounts a file of the system": { waits: false, mount: { ...READ, Source: "/etc/localtime" } },
};

for (const [name, { waits, mount = READ, task, mounts = [], remains }] of Object.entries(CASES)) {
  Deno.test(`a task ${waits ? "waits for" : "starts without"} its share if ${name}`, async () => {
    const machine = new Machine();
    await machine.task(mount, task).prepare(never);
    machine.powerCut();
    machine.mounts = mounts;
    machine.remains = { ...BARE, ...remains };
    const preparing = machine.task(mount, task).prepare(never);
    await (waits ? assert.rejects(preparing, isHeld) : preparing);
  });
}
