import { randomInt, SeededRandom } from "@/src/base/random.ts";
import type { ControlArgs, ControlMethod, ControlResult } from "@/src/core/control/methods.ts";
import type { Objects, TableName } from "@/src/model/objects.ts";
import { MemoryWitnessDoors } from "../../../support/memory_witness_doors.ts";
import { AsyncTime } from "../async_time.ts";
import { Managers } from "../managers.ts";
import type { Weather } from "../node.ts";
import type { Saved } from "./answers.ts";
import type { Program } from "./history.ts";
import { Machine } from "./machine.ts";
import { Said } from "./said.ts";
import type { Change } from "@/src/model/view.ts";

/** A command that takes longer counts as stuck. */
const LONGEST_COMMAND_MS = 120_000;

export interface DataOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly policy: "stay" | "anywhere";
  /** How many services exist before the storm. */
  readonly services: number;
  /** The share of the mounts that name the data of another service. */
  readonly sharing: number;
  /** The share of the services that have several replicas. */
  readonly replicated: number;
  /** Whether the first services have copies before the storm. */
  readonly hasCopies: boolean;
  /** How many commands and faults the storm has. */
  readonly length: number;
  /** The names of the steps that can occur. */
  readonly steps: readonly string[];
}

/** Everything that exists in one run. Commands and faults act on it. */
export class World {
  readonly time = new AsyncTime();
  readonly random: SeededRandom;
  readonly managers: Managers;
  readonly machines: readonly Machine[];
  readonly weather: Weather = { calm: false };
  readonly snapshots: Saved[] = [];
  readonly backups: { readonly atMs: number; readonly objects: readonly Change[] }[] = [];
  /** Each restore of the cluster, with the machines that were nodes which its backup lacks. */
  readonly restores: { atMs: number; backupMs: number; strangers: readonly string[] }[] = [];
  /** When a restore of the cluster has brought back a task that had ended, by its id. */
  readonly revivedMs = new Map<string, number>();
  readonly said: Said;
  readonly witnessDoors: MemoryWitnessDoors = new MemoryWitnessDoors((...ids) =>
    this.machines.every(({ node, isIsolated }) => !isIsolated || !ids.includes(node?.id ?? ""))
  );
  /** The memory that each container uses, in bytes. Services that scale by load follow it. */
  memoryInUse = 0;
  onStart: (program: Program) => void = () => {};
  #failure: string | undefined;
  #names = 0;

  constructor(readonly options: DataOptions, private readonly log?: (line: string) => void) {
    this.random = new SeededRandom(options.seed);
    this.managers = new Managers(this.time, this.random, 3, { hasVolumes: true });
    this.machines = Array.from({ length: options.nodes }, (_, i) => new Machine(`h${i + 1}`, this));
    this.said = new Said(this);
    this.managers.machineAnswers = (address) =>
      this.machines.some((each) =>
        each.address === address && each.hasPower && !each.troubles.has("cut")
      );
  }

  get failure(): string | undefined {
    return this.#failure ?? this.managers.failure;
  }

  fail(sentence: string): void {
    if (this.#failure === undefined) this.trace(`FAILED: ${sentence}`);
    this.#failure ??= sentence;
  }

  trace(line: string): void {
    if (this.#failure !== undefined) return;
    this.log?.(`${(this.time.monotonic() / 1000).toFixed(3).padStart(8)} ${line}`);
  }

  /** A person's call of a control method. */
  call<M extends ControlMethod>(method: M, args: ControlArgs<M>): Promise<ControlResult<M>> {
    if (this.log) this.trace(`${method} ${JSON.stringify(args)}`);
    return this.managers.call(method, args);
  }

  /** The stored objects, sorted by id. */
  all<T extends TableName>(table: T): Objects[T][] {
    return [...this.managers.truth.all(table)].sort((a, b) => a.ID < b.ID ? -1 : 1);
  }

  /** Lets time pass until `work` is done. */
  async passWhile<T>(work: Promise<T>): Promise<T> {
    let isOver = false;
    work.finally(() => isOver = true).catch(() => {});
    await this.time.pass(LONGEST_COMMAND_MS, () => isOver);
    if (!isOver) throw new Error("a command does not end");
    return await work;
  }

  /** Runs `act` after `ms`, unless the storm is over by then. */
  later(ms: number, act: () => void): void {
    this.time.after(ms, () => this.weather.calm || act());
  }

  newName(prefix: string): string {
    return `${prefix}${++this.#names}`;
  }

  chance(share: number): boolean {
    return this.random.float() < share;
  }

  /** @throws NothingToDo if there are no items */
  pick<T>(items: readonly T[]): T {
    if (items.length === 0) throw new NothingToDo();
    return items[randomInt(this.random, items.length)]!;
  }
}

/** A step has nothing to act on, so another step is drawn. */
export class NothingToDo extends Error {}

/** A command or a fault. */
export interface Step {
  /** How often the step is drawn, in relation to the others. */
  readonly weight: number;
  /** The control methods that the step calls. */
  readonly methods?: readonly ControlMethod[];
  /** Set if the step calls `passWhile` itself, because it also waits in real time. */
  readonly passesTime?: true;
  readonly run: (world: World) => Promise<unknown> | void;
}
