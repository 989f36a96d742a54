/** Every kind of job, for `job_contract_test.ts`. A new kind needs one entry in `JOB_CASES`. */
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import { timeText } from "@/src/model/meta.ts";
import type { LeaderCalls } from "../../support/leader_calls.ts";
import { proofWorld } from "../clones/proof_world.ts";
import { withShop } from "../updates/update_world.ts";
import { SHOP, stackDataWorld } from "../volumes/stack_data_world.ts";
import type { MemoryStore } from "@/src/core/store/memory_store.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { StoredKind } from "@/src/model/stored_job.ts";

/** A cluster in which one job of the stack `shop` can start. */
export interface JobCase extends Disposable {
  readonly world: {
    readonly store: MemoryStore;
    write(change: (tx: Transaction) => unknown): unknown;
    readonly leaderCalls: LeaderCalls;
    ask<T>(path: string, body?: unknown): Promise<T>;
    lead(): unknown;
    stopLeading(): void;
  };
  passSecond(): Promise<void>;
  /** Ends what the nodes had running. */
  cutPower(): void;
  start(): Promise<unknown>;
  /** Asks for another job on the same stack or data. */
  startSecond(): Promise<unknown>;
  /** What has become of the app and its data, in words. */
  state(): string;
}

export interface JobContract {
  /** The kinds of its rows. */
  readonly kinds: readonly StoredKind[];
  setUp(): Promise<JobCase>;
  /** The state after the job. */
  readonly done: string;
  /** The state after a new leader or a power cut, if the job may then give up. */
  readonly interrupted?: RegExp;
  /** The state after a cancellation. A job without it cannot be cancelled. */
  readonly cancelled?: RegExp;
  readonly isUnlisted?: boolean;
  /** Set for a new kind, and for the jobs of single volumes, which `one_job_test.ts` upgrades. */
  readonly skipsUpgrade?: boolean;
  /** The refusal of the second job. Without it, both jobs must end. */
  readonly busy?: RegExp;
  /** The stack that has the job, if that is not `shop`. */
  readonly stack?: string;
}

type DataWorld = Awaited<ReturnType<typeof stackDataWorld>>;
type AppWorld = Awaited<ReturnType<typeof withShop>>;

interface Actions<World> {
  before?(world: World): Promise<unknown>;
  start(world: World): Promise<unknown>;
  startSecond?(world: World): Promise<unknown>;
  state(world: World): string;
}

/** For a job on data. The stack has data on two nodes and one backup, and no task runs. */
function onData(actions: Actions<DataWorld>): JobContract["setUp"] {
  return async () => {
    const world = await stackDataWorld();
    await world.ask(`${SHOP}/backup`, {});
    await actions.before?.(world);
    return {
      world,
      passSecond() {
        // No task runs here, so the deployment that follows a restore would never end.
        world.endDeployments();
        return world.clock.advance(1_000);
      },
      cutPower: () => {},
      start: () => actions.start(world),
      startSecond: () => actions.startSecond?.(world) ?? world.ask(`${DB}/backup`, {}),
      state: () => actions.state(world),
      [Symbol.dispose]: world[Symbol.dispose],
    };
  };
}

function runningTasks({ store }: AppWorld): Set<string> {
  const running = [...store.all("task")].filter(({ Status }) => Status.State === "running");
  return new Set(running.map(({ ID }) => ID));
}

/** For a job on a running app, to which a visitor writes whenever it lets one in. */
function onApp(actions: Actions<AppWorld>): JobContract["setUp"] {
  return async () => {
    const world = await withShop();
    await actions.before?.(world);
    return {
      world,
      passSecond: () => world.pass(1),
      cutPower: () => void (world.powerless = runningTasks(world)),
      start: () => actions.start(world),
      startSecond: () => actions.startSecond?.(world) ?? world.deploy(),
      state: () => actions.state(world),
      [Symbol.dispose]: world[Symbol.dispose],
    };
  };
}

const DB = "/fleet/volumes/shop_db";
const SNAPSHOT = "11111111";

const db = ({ store }: DataWorld) => store.get("volume", "shop_db")!;

const resultText = (result: { readonly Problem?: string } | undefined): string =>
  result ? result.Problem ?? "done" : "no result";

/** The nodes of the database, the files and the media. */
const homes = (world: DataWorld): string =>
  ["shop_db", "shop_files", "shop_media"]
    .map((name) => world.homes(name).map((home) => home.split(" ")[1]).join()).join(" ");

function appText({ runs, data, acknowledged }: AppWorld): string {
  const rows = data.rows === acknowledged ? "all rows" : "older rows";
  return `version ${runs()} on data of ${data.schema} with ${rows}`;
}

const updateText = (world: AppWorld): string =>
  `${world.state()?.Last?.Outcome}: ${appText(world)}`;

function update(world: AppWorld, version: number): Promise<unknown> {
  world.push(version);
  return world.ask(`${SHOP}/update`);
}

function operate(world: AppWorld, Kind: string): Promise<unknown> {
  const Goal = Kind === "stop" ? {} : { Goal: "stable" };
  const Services = [...world.store.all("service")].map(({ ID }) => ({ ID, ...Goal }));
  return world.ask("/fleet/operations", { Kind, Services });
}

const RUNNING = "version 1 on data of 1 with all rows";
const STOPPED = "version undefined on data of 1 with all rows";

function operationCase(kind: "stop" | "start" | "restart" | "wait"): JobContract {
  const start = (world: AppWorld) => operate(world, kind);
  const before = async (world: AppWorld) => {
    if (kind === "start") await operate(world, "stop").then(() => world.pass(30));
    if (kind === "wait") world.powerless = runningTasks(world);
    await world.pass(1);
  };
  return {
    kinds: [kind],
    setUp: onApp({ before, start, startSecond: start, state: appText }),
    done: kind === "stop" ? STOPPED : RUNNING,
    isUnlisted: true,
  };
}

const takeDown = (world: AppWorld) => world.ask(`${SHOP}/down`, {});

function cloneCase(source: (world: DataWorld) => object): JobContract {
  const start = (world: DataWorld) =>
    world.ask(`${SHOP}/clone`, { Name: "trial", ...source(world) });
  const state = ({ store }: DataWorld): string => {
    const tables = ["service", "secret", "network", "volume", "stack"] as const;
    return tables.filter((table) => JSON.stringify([...store.all(table)]).includes("trial")).join();
  };
  return {
    kinds: ["clone"],
    skipsUpgrade: true,
    setUp: onData({ start, startSecond: start, state }),
    stack: "trial",
    done: "service,secret,network,volume,stack",
    cancelled: /^$/,
    busy: /trial exists already/,
  };
}

async function proofCase(): Promise<JobCase> {
  const world = await proofWorld();
  const start = () => world.ask(`${SHOP}/proof`, {});
  return {
    world,
    passSecond: () => world.pass(1),
    cutPower: () => {},
    start,
    startSecond: start,
    state: () => [world.state().LastProof?.Outcome, ...world.remains()].join(),
    [Symbol.dispose]: world[Symbol.dispose],
  };
}

const OF_DATA = { done: "done", cancelled: /^it was cancelled$/, busy: /runs already: wait/ };
const BEING_UPDATED = /shop is (being updated|stopped for an update).*fleet stack cancel shop/;
const NOT_UPDATED = /^(unchanged|undone): version 1 on data of 1 with all rows$/;

export const JOB_CASES: Readonly<Record<string, JobContract>> = {
  "the backup of a stack": {
    kinds: ["backup"],
    ...OF_DATA,
    setUp: onData({
      start: (world) => world.ask(`${SHOP}/backup`, {}),
      state: (world) => resultText(world.state().LastBackup),
    }),
  },
  "the backup of a volume": {
    kinds: ["backup"],
    skipsUpgrade: true,
    ...OF_DATA,
    setUp: onData({
      start: (world) => world.ask(`${DB}/backup`, {}),
      state: (world) => resultText(db(world).LastBackup),
    }),
  },
  "the check of a snapshot": {
    kinds: ["check"],
    skipsUpgrade: true,
    ...OF_DATA,
    setUp: onData({
      before: (world) => Promise.resolve(world.answers.set("backup-check", () => 10)),
      start: ({ backend }) =>
        backend.call("volume.start-job", { name: "shop_db", kind: "check", snapshot: SNAPSHOT }),
      state: (world) => resultText(db(world).LastCheck),
    }),
  },
  "the restore of a stack": {
    kinds: ["restore"],
    ...OF_DATA,
    setUp: onData({
      start: (world) => world.ask(`${SHOP}/restore`, {}),
      state: (world) => resultText(world.state().LastRestore),
    }),
  },
  "the restore of a volume": {
    kinds: ["restore"],
    skipsUpgrade: true,
    ...OF_DATA,
    setUp: onData({
      start(world) {
        const Parts = [{ Name: "shop_db", Snapshot: SNAPSHOT, Time: "", Slots: ["shop_db.1"] }];
        return world.ask(`${DB}/restore`, { Node: "h3", Parts });
      },
      state: (world) => resultText(db(world).LastRestore),
    }),
  },
  "the clone of an app": cloneCase(() => ({})),
  "the clone of a backup": cloneCase(({ backups }) => ({ Backup: backups[0]!.ID })),
  "the proof of a backup": {
    kinds: ["proof"],
    skipsUpgrade: true,
    setUp: proofCase,
    done: "proven",
    interrupted: /^(proven|interrupted)$/,
    cancelled: /^interrupted$/,
  },
  "the move of a stack": {
    kinds: ["move"],
    setUp: onData({ start: (world) => world.ask(`${SHOP}/move`, { Node: "h1" }), state: homes }),
    done: "node1 node1 node1",
    cancelled: /^node3 node2 node2$/,
    busy: /shop is being moved: wait/,
  },
  "the move of a volume": {
    kinds: ["move"],
    setUp: onData({ start: (world) => world.ask(`${DB}/move`, { To: "h1" }), state: homes }),
    done: "node1 node2 node2",
    cancelled: /^node3 node2 node2$/,
    busy: /shop_db is being moved: wait/,
  },
  "a failover": {
    kinds: ["failover"],
    setUp: onData({
      async before(world) {
        const plan = { Count: 2, EveryMs: 60_000 };
        await world.backend.call("volume.update", { name: "shop_db", plan });
        const copy = { NodeID: "node1", From: "node3", At: timeText(world.clock.now()), Bytes: 1 };
        await world.backend.call("volume.copied", { name: "shop_db", copy });
        world.change("node3", () => ({ Status: { State: "down" } }));
      },
      start: ({ backend }) =>
        backend.call("volume.take-over", { name: "shop_db", nodeId: "node1" }),
      startSecond: (world) => world.ask(`${DB}/move`, { From: "h1", To: "h2" }),
      state: (world) => `used on ${placeOfSlot(db(world), "shop_db.1")?.NodeID}`,
    }),
    done: "used on node1",
    busy: /shop_db is not on h1 now/,
  },
  "a safe update": {
    kinds: ["update"],
    setUp: onApp({ start: (world) => update(world, 2), state: updateText }),
    done: "updated: version 2 on data of 2 with all rows",
    cancelled: NOT_UPDATED,
    busy: BEING_UPDATED,
  },
  "the undo of an update": {
    kinds: ["update"],
    setUp: onApp({ start: (world) => update(world, 9), state: updateText }),
    done: "undone: version 1 on data of 1 with all rows",
    cancelled: NOT_UPDATED,
    busy: BEING_UPDATED,
  },
  "a rollback with data": {
    kinds: ["rollback"],
    setUp: onApp({
      before: (world) => update(world, 2).then(world.ended),
      start: (world) => world.ask(`${SHOP}/update/undo`),
      state: updateText,
    }),
    done: "rolled-back: version 1 on data of 1 with older rows",
    cancelled: /^unchanged: version 2 on data of 2 with all rows$/,
    busy: BEING_UPDATED,
  },
  "a deployment": {
    kinds: ["deployment"],
    setUp: onApp({
      start(world) {
        world.push(2);
        return world.deploy();
      },
      state: appText,
    }),
    done: "version 2 on data of 2 with all rows",
    // A cancellation undoes nothing.
    cancelled: /^version (.) on data of \1 with all rows$/,
  },
  "a removal": {
    kinds: ["removal", "down"],
    setUp: onApp({ start: takeDown, startSecond: takeDown, state: appText }),
    done: STOPPED,
  },
  "a stop": operationCase("stop"),
  "a start": operationCase("start"),
  "a restart": operationCase("restart"),
  "a wait for a start": operationCase("wait"),
};
