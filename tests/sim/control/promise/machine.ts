/** A machine with its own power, clocks, disks and engine. It runs the real agent. */
import { type Clock, sleep } from "@/src/base/clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { silentLogger } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { DataGuard } from "@/src/features/volumes/guard/node/data_guard.ts";
import type { Assignment } from "@/src/model/calls/session.ts";
import type { MachineProbe } from "@/src/model/networks/machine_probe.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { AgentOptions } from "@/src/roles/agent/agent_options.ts";
import { MemoryLeaseStorage } from "@/src/roles/agent/lease_ports.ts";
import { Outages } from "@/src/roles/manager/outages.ts";
import { FakeExecutor } from "../../../support/fake_executor.ts";
import { type HostWorld, lookAt, volumeNames } from "../data/answers.ts";
import { Disk } from "../data/disk.ts";
import {
  type Dir,
  type History,
  isPath,
  mountsOf,
  type Program,
  titleOf,
} from "../data/history.ts";
import { SimNode } from "../node.ts";
import type { HttpAnswer } from "@/src/base/http/answer.ts";
import type { LeaderWork } from "@/src/roles/manager/leader_work.ts";
import type { MemoryWitnessDoors } from "../../../support/memory_witness_doors.ts";
import type { AsyncTime } from "../async_time.ts";
import type { Managers, Member } from "../managers.ts";
import type { Repository } from "./repository.ts";

const MAX_STOP_MS = 2_000;
const POWERS_OFF_MS = 200;
const CRASH_AFTER_MS = 3_000;
const ROUTER_ADDRESS = "203.0.113.1";

/** The world as a machine knows it. */
export interface Surroundings extends HostWorld {
  readonly time: AsyncTime;
  readonly machines: readonly Machine[];
  readonly managers: Managers;
  readonly witnessDoors: MemoryWitnessDoors;
  readonly repository: Repository;
  readonly quorum: {
    memberOn(machine: Machine): Member | undefined;
    machineOf(work: LeaderWork): Machine;
    replicate(): void;
    depose(machine: Machine): Promise<void>;
    review(): void;
  };
  readonly writes: {
    checkStart(program: Program, machine: Machine): void;
    noteEnd(program: Program): void;
  };
  reaches(a: Machine, b: Machine): boolean;
  isBehindNat(machine: Machine): boolean;
  isForwardedTo(machine: Machine): boolean;
  /** Whether a machine, or the router in front of it, answers. */
  probe(from: Machine, probe: MachineProbe, signal: AbortSignal): Promise<boolean>;
  answer(machine: Machine, path: string, signal: AbortSignal): HttpAnswer;
}

export class Machine {
  disk: Disk;
  executor = new FakeExecutor();
  node!: SimNode;
  /** The check of data in the newest agent. */
  guard: DataGuard | undefined;
  /** What the manager in the newest agent knows of outages. */
  outages: Outages;
  hasPower = true;
  /** How far its wall clock is ahead. */
  aheadMs = 0;
  /** Set while every access to its data fails. */
  hasDeadDisk = false;
  /** The ids of the starting tasks whose disk still worked when the engine was asked. */
  readonly #checkedInTime = new Set<string>();
  /** The data of safe updates' checkpoints, by `TIME NAME`. */
  readonly checkpoints = new Map<string, History>();
  /** The names of the data that moves have left behind. */
  readonly setAside = new Set<string>();
  /** The standby copies that were set aside, by `NAME@TIME`. */
  readonly asideCopies = new Map<string, History>();
  readonly clock: Clock;
  /** The volumes on Docker's disk, while that is not mounted. */
  #unmounted: Dir[] = [];
  #bootedMs = 0;
  #joins = 0;

  constructor(readonly name: string, readonly world: Surroundings) {
    const { time } = world;
    this.disk = new Disk(name, time);
    this.clock = {
      now: () => time.now() + this.aheadMs,
      monotonic: () => time.monotonic() - this.#bootedMs,
      after: (ms, run) => time.after(ms, run),
    };
    this.outages = new Outages(this.clock);
  }

  get id(): string {
    return this.node.id;
  }

  get address(): string {
    return `10.0.0.${this.name.slice(1)}`;
  }

  get hasAgent(): boolean {
    return this.hasPower && this.node.running;
  }

  /** For the shared answers. `answerOf` knows which machines reach each other. */
  get isReachable(): boolean {
    return this.hasAgent;
  }

  /** Installs fleet on new disks, under a new node id. */
  install(): void {
    const { world } = this;
    const id = `${this.name}n${++this.#joins}`;
    this.disk = new Disk(this.name, world.time);
    this.asideCopies.clear();
    this.executor = new FakeExecutor();
    this.hasDeadDisk = false;
    this.node = new SimNode(id, {
      clock: this.clock,
      linkClock: world.time,
      random: new SeededRandom(world.random.uint32()),
      managers: world.managers,
      weather: { calm: true },
      executor: this.executor,
      address: world.isBehindNat(this) ? ROUTER_ADDRESS : this.address,
      reaches: (work) => world.reaches(this, world.quorum.machineOf(work)),
      parts: this.#agentParts(id),
    });
    this.#equipEngine();
  }

  #agentParts(nodeId: string): Partial<AgentOptions> {
    const newGuard = () => this.guard = this.#newGuard();
    let assignments: readonly Assignment[] | undefined;
    return {
      // Each start of the agent reads this.
      get data() {
        return newGuard();
      },
      storage: { read: () => assignments, write: async (items) => void (assignments = items) },
      leases: {
        nodeId,
        storage: new MemoryLeaseStorage(),
        door: this.world.witnessDoors.of(nodeId),
        uptimeMs: () => this.clock.monotonic(),
        bootId: () => String(this.#bootedMs),
      },
      onTime: (steadyMs) => this.world.quorum.memberOn(this)?.clock.tell(steadyMs),
      answers: { answer: async (path, signal) => this.world.answer(this, path, signal) },
      listVolumes: async () => volumeNames(this),
      dialEngine: () => Promise.reject(new FleetError("unavailable", "no engine answers")),
    };
  }

  #newGuard(): DataGuard {
    const { disk } = this;
    return new DataGuard({
      clock: this.clock,
      logger: silentLogger,
      storage: {
        read: async () => disk.ledger,
        write: async (entries) => void (disk.ledger = entries),
      },
      describe: async (names) => lookAt(this, names),
      onFailedDisks: async (paths) => this.hasDeadDisk ? [...paths] : [],
      onNetwork: async () => [],
      secondWriters: async () => [],
    });
  }

  #equipEngine(): void {
    const { executor, disk, world: { time, random } } = this;
    const Volumes = {};
    const outer = this.world.isForwardedTo(this) && { PublicAddr: ROUTER_ADDRESS };
    const Overlay = { Addr: this.address, OwnAddrs: [this.address], ...outer };
    executor.description = { ...executor.description, Hostname: this.name, Volumes, Overlay };
    const prepare = executor.beforePrepare;
    executor.beforePrepare = async (task, signal) => {
      await prepare(task, signal);
      for (const { name } of mountsOf(task.Spec)) if (!isPath(name)) disk.ensureDir(name);
    };
    const start = executor.beforeStart;
    executor.beforeStart = (task, signal) => {
      if (this.hasDeadDisk) this.#checkedInTime.delete(task.ID);
      else this.#checkedInTime.add(task.ID);
      return start(task, signal);
    };
    executor.beforeStop = async ({ ID }, signal, graceMs = Infinity) => {
      if (!disk.programs.has(ID)) return;
      await sleep(time, Math.min(graceMs, random.float() * MAX_STOP_MS), signal);
    };
    executor.onRun = (task) => this.#run(task);
    executor.onEnd = (taskId) => this.#end(taskId);
  }

  #run(task: Task): void {
    const { disk, executor, world } = this;
    if (!this.hasPower) return;
    // No check can foresee a disk that dies within the engine's start. The program writes nothing.
    const isUnlucky = this.#checkedInTime.delete(task.ID) && this.hasDeadDisk;
    if (isUnlucky && mountsOf(task.Spec).length > 0) return;
    const service = task.ServiceAnnotations!.Name!;
    const program: Program = {
      task,
      service,
      slot: `${service}.${task.Slot}`,
      machine: this.name,
      createdMs: world.time.now(),
      startedMs: world.time.now(),
      dirs: new Map(mountsOf(task.Spec).map(({ name }) => [name, disk.ensureDir(name)])),
      rounds: 0,
    };
    world.trace(`  ${titleOf(program)} starts`);
    world.writes.checkStart(program, this);
    disk.programs.set(task.ID, program);
    disk.write([program]);
    if (!task.Spec.ContainerSpec!.Image!.startsWith("broken")) return;
    world.time.after(CRASH_AFTER_MS, () => {
      if (disk.programs.get(task.ID) === program) executor.end(task.ID, { code: 1 });
    });
  }

  #end(taskId: string): void {
    const { disk, world } = this;
    const program = disk.programs.get(taskId);
    if (!program) return;
    disk.write([program]);
    disk.programs.delete(taskId);
    program.endedMs = world.time.now();
    world.writes.noteEnd(program);
    world.trace(`  ${titleOf(program)} ends`);
  }

  startAgent(): void {
    this.outages = new Outages(this.clock);
    this.world.quorum.memberOn(this)?.restart();
    this.node.start();
    this.world.quorum.review();
  }

  /** The containers keep running. */
  async stopAgent(): Promise<void> {
    this.node.stop();
    await Promise.all([this.node.settled(), this.world.quorum.depose(this)]);
    this.world.quorum.review();
  }

  boot(): void {
    if (this.hasPower) return;
    this.world.trace(`${this.name} boots`);
    this.hasPower = true;
    this.#bootedMs = this.world.time.monotonic();
    this.startAgent();
  }

  async losePower(): Promise<void> {
    if (!this.hasPower) return;
    const { executor, disk, world } = this;
    world.trace(`${this.name} is off`);
    world.quorum.replicate();
    this.hasPower = false;
    for (const taskId of [...disk.programs.keys()]) this.#end(taskId);
    await this.stopAgent();
    for (const taskId of executor.running()) executor.end(taskId, { code: 255, interrupted: true });
  }

  /** `poweroff` under systemd. */
  async shutDown(): Promise<void> {
    if (!this.hasPower) return;
    this.world.trace(`${this.name} shuts down`);
    const programs = this.executor.running().map((taskId) => this.executor.programs.get(taskId)!);
    await this.node.prepareStop("shutdown");
    // The agent closes its connections before the power goes.
    this.node.stop();
    await sleep(this.world.time, POWERS_OFF_MS);
    await this.losePower();
    for (const program of programs) program.exit = { code: 143, interrupted: true };
  }

  /** The programs keep running, and none of their writes succeeds. */
  loseDataDisk(): void {
    this.world.trace(`the data disk of ${this.name} dies`);
    for (const [taskId, { dirs }] of [...this.disk.programs]) if (dirs.size > 0) this.#end(taskId);
    this.hasDeadDisk = true;
  }

  /** The engine then has neither its volumes nor its containers. The machine must be off. */
  unmountDockerDisk(): void {
    this.#unmounted = [...this.disk.dirs.values()].filter(({ name }) => !isPath(name));
    for (const { name } of this.#unmounted) this.disk.dirs.delete(name);
    this.executor.programs.clear();
  }

  mountDockerDisk(): void {
    for (const dir of this.#unmounted.splice(0)) this.disk.dirs.set(dir.name, dir);
  }
}
