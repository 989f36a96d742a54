/** Everything that exists in one run: the machines, their network, and the record of writes. */
import { sleep } from "@/src/base/clock.ts";
import { randomInt, SeededRandom } from "@/src/base/random.ts";
import type { MachineProbe } from "@/src/model/networks/machine_probe.ts";
import { VOLUME_PORT } from "@/src/model/nodes/node_ports.ts";
import { MemoryWitnessDoors } from "../../../support/memory_witness_doors.ts";
import { AsyncTime } from "../async_time.ts";
import type { Saved } from "../data/answers.ts";
import type { Program } from "../data/history.ts";
import { Managers } from "../managers.ts";
import { Machine, type Surroundings } from "./machine.ts";
import type { PromiseOptions } from "./options.ts";
import { Quorum } from "./quorum.ts";
import { Repository } from "./repository.ts";
import { Writes } from "./writes.ts";
import { answerOf } from "./answers.ts";
import { jobsOfKind } from "@/src/model/job.ts";

/** Work that takes longer counts as stuck. */
const LONGEST_WORK_MS = 15 * 60_000;
const PROBE_TIMEOUT_MS = 1_000;
const POLL_MS = 1_000;

/** Ends a run at its first failure. */
export class RunFailed extends Error {}

export class World implements Surroundings {
  readonly time = new AsyncTime();
  readonly random: SeededRandom;
  readonly managers: Managers;
  readonly quorum: Quorum = new Quorum(this);
  readonly machines: readonly Machine[];
  readonly writes: Writes;
  readonly snapshots: Saved[] = [];
  readonly repository = new Repository();
  /** The app whose job has begun just before the present event. */
  appWithJob: string | undefined;
  readonly witnessDoors: MemoryWitnessDoors = new MemoryWitnessDoors((fromId, toId) =>
    this.reaches(this.machineOfNode(fromId), this.machineOfNode(toId))
  );
  /** The pairs of machines that cannot hear each other, as `h1 h2` and `h2 h1`. */
  readonly #cuts = new Set<string>();
  #failure: string | undefined;

  constructor(readonly options: PromiseOptions, private readonly log?: (line: string) => void) {
    this.random = new SeededRandom(options.seed);
    this.managers = new Managers(this.time, this.random, 0);
    this.machines = Array.from(
      { length: options.machines },
      (_, i) => new Machine(`h${i + 1}`, this),
    );
    this.writes = new Writes(this);
  }

  get failure(): string | undefined {
    return this.#failure ?? this.managers.failure;
  }

  get hasJob(): boolean {
    const { truth } = this.managers;
    return jobsOfKind(truth, ["update", "rollback", "move", "backup", "restore"]).length > 0 ||
      [...truth.all("deployment")].some(({ Result }) => Result === "deploying") ||
      [...truth.all("volume")].some(({ Reserved }) => Reserved);
  }

  fail(sentence: string): void {
    this.trace(`FAILED: ${sentence}`);
    this.#failure ??= sentence;
  }

  /** @throws RunFailed unless the condition holds */
  expect(condition: unknown, sentence: string): void {
    if (!condition) this.fail(sentence);
    if (this.failure !== undefined) throw new RunFailed();
  }

  trace(line: string): void {
    if (this.#failure !== undefined) return;
    this.log?.(`${(this.time.monotonic() / 1000).toFixed(3).padStart(8)} ${line}`);
  }

  machine(name: string): Machine {
    return this.machines.find((machine) => machine.name === name)!;
  }

  machineOfNode(nodeId: string): Machine {
    return this.machine(nodeId.split("n")[0]!);
  }

  reaches(a: Machine, b: Machine): boolean {
    return a.hasPower && b.hasPower && !this.#cuts.has(`${a.name} ${b.name}`);
  }

  cut(machine: Machine, others: readonly Machine[]): void {
    this.trace(`${machine.name} is cut off from ${others.map(({ name }) => name)}`);
    this.quorum.replicate();
    for (const { name } of others) {
      this.#cuts.add(`${machine.name} ${name}`).add(`${name} ${machine.name}`);
    }
    this.quorum.review();
  }

  mendNetwork(): void {
    if (this.#cuts.size > 0) this.trace("the network is whole");
    this.#cuts.clear();
    this.quorum.review();
  }

  isBehindNat(machine: Machine): boolean {
    return this.options.hasNat && machine === this.machines.at(-1);
  }

  isForwardedTo(machine: Machine): boolean {
    return this.isBehindNat(machine) && this.options.forwardsPorts === true;
  }

  readonly answer = answerOf;

  async probe(from: Machine, probe: MachineProbe, signal: AbortSignal): Promise<boolean> {
    // The router itself answers pings, and refuses the ports that it does not forward.
    const passesRouter = !probe.pings && probe.ports.every((port) => port === VOLUME_PORT);
    const to = this.machines.find((machine) => machine.address === probe.address) ??
      this.machines.find((machine) => passesRouter && this.isForwardedTo(machine));
    if (!to || this.reaches(from, to)) return true;
    await sleep(this.time, PROBE_TIMEOUT_MS, signal);
    return false;
  }

  /** The programs of an app that work now. */
  programsOf(app: string): Program[] {
    return this.machines.flatMap(({ disk }) => [...disk.programs.values()])
      .filter(({ service }) => service.startsWith(`${app}_`));
  }

  /** @throws RunFailed */
  async pass(ms: number): Promise<void> {
    await this.time.pass(Math.round(ms), () => this.failure !== undefined);
    if (this.failure !== undefined) throw new RunFailed();
  }

  /** Returns whether the condition has come true within `ms`. */
  async passUntil(ms: number, condition: () => boolean | Promise<boolean>): Promise<boolean> {
    const endMs = this.time.now() + ms;
    while (!await condition()) {
      if (this.time.now() >= endMs) return false;
      await this.pass(POLL_MS);
    }
    return true;
  }

  /** Lets time pass until `work` is done. */
  async passWhile<T>(work: Promise<T>): Promise<T> {
    let isOver = false;
    work.finally(() => isOver = true).catch(() => {});
    await this.time.pass(LONGEST_WORK_MS, () => isOver);
    if (!isOver) throw new Error("some work does not end");
    return await work;
  }

  chance(share: number): boolean {
    return this.random.float() < share;
  }

  pick<T>(items: readonly T[]): T {
    return items[randomInt(this.random, items.length)]!;
  }

  shuffled<T>(items: readonly T[]): T[] {
    return items.map((item) => ({ item, rank: this.random.float() }))
      .sort((a, b) => a.rank - b.rank).map(({ item }) => item);
  }
}
