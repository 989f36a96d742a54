/** The leader's loop keeps the shares of freeze and work, and the promise, in virtual time. */
import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { sleep } from "@/src/base/clock.ts";
import { stepClock } from "@/src/core/control/clock_steps.ts";
import { copiedSetOf } from "@/src/core/data/failover/copied_sets.ts";
import { paceOfSet } from "@/src/core/data/standby/copy_pace.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { clockStepsMs } from "@/src/model/cluster/clock_steps.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { recordCopy } from "../core/copy_records.ts";
import type { DueCopy } from "../core/due_copies.ts";
import { VolumeCopies } from "./make_copies.ts";
import type { SentCopy } from "./send_copy.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

/** The seconds of a copy: before its freeze, of the freeze, and after it. `work` is part of them. */
interface Seconds {
  readonly before?: number;
  readonly frozen?: number;
  readonly after?: number;
  readonly work?: number;
}

/** The seconds of a volume's copy number `index`, from 0. */
type Load = Seconds | ((index: number) => Seconds);

interface Settings {
  readonly every?: number;
  readonly count?: number;
}

/** What has happened to one volume. All times are seconds. */
class History {
  readonly starts: number[] = [];
  greatestAge = 0;
  /** The seconds in which the copy was older than promised. */
  late = 0;

  /** The time between the starts of the last two copies. */
  get period(): number {
    return Math.round(this.starts.at(-1)! - this.starts.at(-2)!);
  }
}

/** One volume for each load, on node1. */
class World {
  readonly clock = new ManualClock();
  readonly store = new MemoryStore(FEATURES);
  readonly #loads: readonly Load[];
  readonly histories: History[];
  #leader = new AbortController();

  constructor(loads: readonly Load[], { every = 60, count = 2 }: Settings = {}) {
    this.#loads = loads;
    this.histories = loads.map(() => new History());
    this.#write((tx) => {
      for (const ID of ["node1", "node2", "node3"]) {
        const Description = { Hostname: ID, Levels: OWN_LEVELS, Volumes: {} };
        const Status = { State: "ready" };
        tx.create("node", { ID, Role: "manager", Spec: {}, Status, Description } as Node);
      }
      tx.create("cluster", { ID: "cluster", Spec: {} } as Cluster);
      const CopyPlan = { Count: count, EveryMs: 1_000 * every, TakeOverMs: 0 };
      for (const index of loads.keys()) {
        tx.create("volume", { ID: `${index}`, Places: [{ NodeID: "node1" }], CopyPlan });
      }
    });
    this.elect();
  }

  get first(): History {
    return this.histories[0]!;
  }

  /** The cluster's time. */
  get nowMs(): number {
    return this.clock.now() + clockStepsMs(this.store);
  }

  stepClock(seconds: number): void {
    this.#write((tx) => stepClock(tx, 1_000 * seconds));
  }

  elect(): void {
    this.#leader.abort();
    this.#leader = new AbortController();
    const { store } = this;
    const clock = {
      now: () => this.nowMs,
      monotonic: () => this.clock.monotonic(),
      after: this.clock.after.bind(this.clock),
    };
    const perform = (_method: string, args: never) =>
      Promise.resolve(this.#write((tx) => recordCopy({ tx, nowMs: clock.now() } as never, args)));
    const sender = {
      send: (due: DueCopy, signal: AbortSignal) => this.#send(due, signal),
      compare: () => Promise.resolve({ kind: "changed" } as const),
    };
    new VolumeCopies({ options: { store, clock, perform } } as never, sender)
      .start(this.#leader.signal);
  }

  /** Changes the first volume. */
  change(fields: Partial<Volume>): void {
    this.#write((tx) => tx.update("volume", { ...tx.get("volume", "0")!, ...fields }));
  }

  pace(index = 0) {
    const nodeId = this.store.get("volume", `${index}`)!.Copies![0]!.NodeID;
    return paceOfSet(this.store, copiedSetOf(this.store, `${index}`, "node1")!, nodeId);
  }

  /** Lets time pass, and measures the copies' ages each second. */
  async watch(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      await this.clock.advance(1_000);
      for (const [index, history] of this.histories.entries()) {
        const [copy] = this.store.get("volume", `${index}`)!.Copies ?? [];
        if (!copy) continue;
        const ageMs = this.nowMs - timeMs(copy.At);
        history.greatestAge = Math.max(history.greatestAge, ageMs / 1_000);
        if (ageMs > 10_000 && ageMs > this.pace(index).limitMs) history.late++;
      }
    }
  }

  pass(seconds: number): Promise<void> {
    return this.clock.advance(1_000 * seconds);
  }

  async #send({ names: [name] }: DueCopy, signal: AbortSignal): Promise<SentCopy> {
    const { starts } = this.histories[Number(name)]!;
    const load = this.#loads[Number(name)]!;
    const seconds = typeof load === "function" ? load(starts.length) : load;
    const { before = 1, frozen = 0, after = 0, work = 0 } = seconds;
    starts.push(this.clock.monotonic() / 1_000);
    await sleep(this.clock, 1_000 * before, signal);
    const reading = { At: timeText(this.nowMs), stepsMs: clockStepsMs(this.store) };
    await sleep(this.clock, 1_000 * (frozen + after), signal);
    return { ...reading, sizes: [1], lost: [], frozenMs: 1_000 * frozen, workMs: 1_000 * work };
  }

  #write(change: (tx: Transaction) => void): void {
    const tx = new Transaction(this.store, this.clock.now());
    change(tx);
    this.store.apply(this.store.index + 1, tx.changes());
  }
}

/** A world after its first copies, which was then watched for ten minutes. */
async function settled(loads: readonly Load[], settings?: Settings): Promise<World> {
  const world = new World(loads, settings);
  await world.pass(400);
  await world.watch(600);
  return world;
}

Deno.test("a copy arrives when it is due", async () => {
  for (const [every, limit] of [[10, 20], [13, 23], [40, 60], [60, 90], [300, 330]] as const) {
    const world = await settled([{ before: 2, frozen: 0.2, after: 1.1, work: 0.9 }], { every });
    const { greatestAge } = world.first;
    assert.ok(greatestAge <= every && greatestAge >= every - 1, `${greatestAge} of ${every}`);
    assert.deepEqual([world.pace().limitMs, world.pace().stretch], [1_000 * limit, undefined]);
  }
});

Deno.test("the interval stretches to keep the shares of freeze and work", async () => {
  const cases: [Seconds, Settings, period: number, cause: string][] = [
    [{ frozen: 6 }, {}, 200, "freeze"],
    [{ before: 20, frozen: 3, after: 10, work: 30 }, {}, 300, "work"],
    [{ frozen: 12 }, { every: 300 }, 400, "freeze"],
    [{ frozen: 3.6 }, { every: 10 }, 20, "freeze"],
    [{ before: 18, work: 18 }, { every: 10 }, 30, "work"],
  ];
  for (const [load, settings, period, cause] of cases) {
    const world = await settled([load], settings);
    const { Cause, EveryMs } = world.pace().stretch!;
    assert.deepEqual([world.first.period, EveryMs / 1_000, Cause], [period, period, cause]);
    assert.equal(world.first.late, 0);
  }
});

Deno.test("a copy during which the clock steps has its true age", async () => {
  for (const step of [3_600, -3_600]) {
    const world = await settled([{ before: 0, after: 20 }]);
    const { starts } = world.first;
    const count = starts.length;
    while (starts.length === count) await world.pass(1);
    world.stepClock(step);
    await world.pass(25);
    const [copy] = world.store.get("volume", "0")!.Copies!;
    const trueAgeMs = world.clock.monotonic() - 1_000 * starts[count]!;
    assert.equal(world.nowMs - timeMs(copy!.At), trueAgeMs);
    assert.equal(copy!.Costs!.at(-1)!.AgeMs, 20_000);
  }
});

Deno.test("an early start does not take more than the share", async () => {
  const { first } = await settled([{ frozen: 1.8, after: 20 }]);
  assert.deepEqual([first.period, first.late], [60, 0]);
});

Deno.test("the copies to two nodes share the 3 %", async () => {
  const { first: { starts } } = await settled([{ frozen: 3 }], { count: 3 });
  assert.equal(Math.round(starts.at(-1)! - starts.at(-3)!), 200);
});

Deno.test("neither a first copy nor one upload stretches the interval", async () => {
  const isLarge = (index: number) => [0, 1, 4].includes(index);
  const world = new World([(index) => isLarge(index) ? { before: 40, work: 40 } : {}]);
  await world.watch(600);
  assert.ok(world.first.greatestAge <= 100, `${world.first.greatestAge}`);
  assert.deepEqual([world.first.period, world.pace().limitMs], [60, 90_000]);
});

Deno.test("the promise holds for copies that take longer than the interval, and vary", async () => {
  for (const every of [10, 60]) {
    const slowLink = (index: number) => ({ before: 30, after: [70, 50, 60, 100][index % 4]! });
    const world = await settled([slowLink], { every });
    assert.deepEqual([world.first.late, world.pace().stretch?.Cause], [0, "duration"]);
  }
});

Deno.test("a new leader keeps a stretched interval, and a shorter choice applies at once", async () => {
  const world = new World([{ frozen: 45 }]);
  await world.pass(100);
  world.elect();
  await world.pass(1_000);
  assert.equal(world.first.starts.length, 1);
  world.change({ CopyPlan: { Count: 2, EveryMs: 10_000, TakeOverMs: 0 } });
  await world.pass(5);
  assert.equal(world.first.starts.length, 2);
});

Deno.test("thirty quick copies keep their interval", async () => {
  const { histories } = await settled(Array(30).fill({ before: 1, after: 1 }));
  assert.deepEqual(histories.filter(({ greatestAge }) => greatestAge > 70), []);
});

Deno.test("copies that cannot all keep their interval take turns, and promise no more", async () => {
  const { histories } = await settled(Array(45).fill({ before: 3, after: 3 }));
  assert.deepEqual(histories.filter(({ greatestAge, late }) => greatestAge > 120 || late > 0), []);
});

Deno.test("copies that take an hour hold up no other copy", async () => {
  const upload = (index: number) => ({ before: index === 3 ? 3_600 : 1 });
  const hour = { before: 3_600 };
  const world = new World([{}, ...Array(5).fill(upload), hour, hour], { every: 10 });
  await world.watch(300);
  assert.deepEqual(world.histories.slice(1, 6).map(({ starts }) => starts.length), [4, 4, 4, 4, 4]);
  assert.ok(world.first.greatestAge <= 20, `${world.first.greatestAge}`);
});

Deno.test("copies go on during a backup, also if it stops the app, but not during a restore", async () => {
  const world = new World([{}]);
  const copiesDuring = async (
    Reserved: Pick<NonNullable<Volume["Reserved"]>, "Kind" | "Stops">,
  ) => {
    const before = world.first.starts.length;
    world.change({
      Reserved: { ...Reserved, ID: "j", Stack: "s", StartedAt: "", NodeID: "node1" },
    });
    await world.pass(300);
    return world.first.starts.length - before;
  };
  assert.equal(await copiesDuring({ Kind: "backup" }), 5);
  assert.equal(await copiesDuring({ Kind: "backup", Stops: ["node1"] }), 5);
  assert.equal(await copiesDuring({ Kind: "restore" }), 0);
  assert.equal(await copiesDuring({ Kind: "update" }), 0);
});
