import { sleep } from "@/src/base/clock.ts";
import type { Duplex } from "@/src/base/duplex.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { SeededRandom } from "@/src/base/random.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { MemoryLeaseStorage } from "@/src/roles/agent/lease_ports.ts";
import { FakeExecutor } from "../../../support/fake_executor.ts";
import type { MemoryWitnessDoors } from "../../../support/memory_witness_doors.ts";
import type { Managers } from "../managers.ts";
import { SimNode, type Weather } from "../node.ts";
import { answer, type HostWorld, lookAt, volumeNames } from "./answers.ts";
import { Disk } from "./disk.ts";
import { isPath, mountsOf, type Program, titleOf } from "./history.ts";
import { silentLogger } from "@/src/base/log.ts";
import { DataGuard } from "@/src/features/volumes/guard/node/data_guard.ts";

const MAX_STOP_MS = 2_000;
const MAX_SLOW_STOP_MS = 40_000;
const MAX_HEALTH_MS = 1_500;

interface Surroundings extends HostWorld {
  readonly managers: Managers;
  readonly weather: Weather;
  readonly witnessDoors: MemoryWitnessDoors;
  readonly memoryInUse: number;
  readonly revivedMs: ReadonlyMap<string, number>;
  onStart(program: Program): void;
}

/** A machine with a disk and an engine. Each time it joins the cluster, it is a new node. */
export class Machine {
  readonly disk: Disk;
  readonly executor = new FakeExecutor();
  /** Undefined while the machine is in no cluster. */
  node: SimNode | undefined;
  /** The faults that last now. */
  readonly troubles = new Set<"cut" | "agent" | "engine">();
  hasSlowStops = false;
  hasPower = true;
  bootedMs = 0;
  /** While the machine is cut off: whether it has lost the other workers too. */
  isIsolated = false;
  /** The last time at which the machine was cut off and had no agent to stop its programs. */
  unguardedMs = -Infinity;
  /** The check of data in the newest agent. */
  guard: DataGuard | undefined;
  #joins = 0;
  readonly #orderedMs = new Map<string, number>();

  constructor(readonly name: string, readonly world: Surroundings) {
    this.disk = new Disk(name, world.time);
    this.executor.onRun = (task) => this.#run(task);
    this.executor.onEnd = (id) => this.#end(id);
  }

  get address(): string {
    return `10.0.0.${this.name.slice(1)}`;
  }

  get isReachable(): boolean {
    return this.node !== undefined && this.troubles.size === 0;
  }

  /** Joins the cluster under a new id. */
  async join(zone: string): Promise<void> {
    const { time, managers, weather, random } = this.world;
    const id = `${this.name}n${++this.#joins}`;
    await managers.write((tx) =>
      tx.create("node", {
        ID: id,
        Spec: { Labels: { zone, host: this.name }, Role: "worker", Availability: "active" },
        Status: { State: "unknown", Message: "joined, not connected yet" },
        Role: "worker",
      })
    );
    const { executor } = this;
    const newGuard = () => this.guard = this.#newGuard();
    this.node = new SimNode(id, {
      ...{ clock: time, random: new SeededRandom(random.uint32()), managers, weather, executor },
      address: this.address,
      parts: {
        // Each start of the agent reads this.
        get data() {
          return newGuard();
        },
        leases: {
          nodeId: id,
          storage: new MemoryLeaseStorage(),
          door: this.world.witnessDoors.of(id),
          uptimeMs: () => time.monotonic() - this.bootedMs,
          bootId: () => String(this.bootedMs),
        },
        answers: { answer: async (path, signal) => answer(this, path, signal) },
        listVolumes: async () => volumeNames(this),
        dialEngine: async () => this.#statistics(),
      },
    });
    executor.description = {
      ...executor.description,
      Hostname: this.name,
      Volumes: {},
    };
    this.#addData();
    this.node.connected = !this.troubles.has("cut");
    if (!this.troubles.has("agent")) this.node.start();
  }

  /** Stops the agent and removes its containers, as `fleet leave` does. The data stays. */
  async leave(): Promise<void> {
    const { node, executor } = this;
    node?.stop();
    await node?.settled();
    for (const id of [...executor.programs.keys()]) executor.remove(id);
    this.node = undefined;
  }

  #newGuard(): DataGuard {
    const { disk, executor } = this;
    return new DataGuard({
      clock: this.world.time,
      logger: silentLogger,
      storage: {
        read: async () => disk.ledger,
        write: async (entries) => void (disk.ledger = entries),
      },
      describe: async (names) => (executor.mustBeUp(), lookAt(this, names)),
      onNetwork: async () => [],
      secondWriters: async () => [],
    });
  }

  #addData(): void {
    const { executor, disk, world: { time, random, weather } } = this;
    const start = executor.beforeStart;
    executor.beforeStart = (task, signal) => {
      this.#orderedMs.set(task.ID, time.now());
      return start(task, signal);
    };
    const prepare = executor.beforePrepare;
    executor.beforePrepare = async (task, signal) => {
      await prepare(task, signal);
      for (const { name } of mountsOf(task.Spec)) if (!isPath(name)) disk.ensureDir(name);
    };
    executor.afterStart = async (task, signal) => {
      await sleep(time, random.float() * MAX_HEALTH_MS, signal);
      if (task.Spec.ContainerSpec?.Image !== "unhealthy:1" || weather.calm) return;
      executor.end(task.ID, { code: 1 });
      throw new Error("task: non-zero exit (1): unhealthy container");
    };
    executor.beforeStop = async ({ ID }, signal, graceMs = Infinity) => {
      if (!disk.programs.has(ID)) return;
      const longestMs = this.hasSlowStops ? MAX_SLOW_STOP_MS : MAX_STOP_MS;
      await sleep(time, Math.min(graceMs, random.float() * longestMs), signal);
    };
  }

  #run(task: Task): void {
    const { disk, world } = this;
    const mounts = mountsOf(task.Spec);
    for (const { name } of mounts) disk.ensureDir(name);
    const service = task.ServiceAnnotations?.Name ?? "";
    const program: Program = {
      task,
      service,
      slot: `${service}.${task.Slot ?? this.name}`,
      machine: this.name,
      createdMs: Math.max(Date.parse(task.CreatedAt), world.revivedMs.get(task.ID) ?? 0),
      orderedMs: this.#orderedMs.get(task.ID)!,
      startedMs: world.time.now(),
      dirs: new Map(mounts.filter((m) => m.writes).map(({ name }) => [name, disk.ensureDir(name)])),
      rounds: 0,
    };
    world.trace(`  ${titleOf(program)} starts with ${mounts.map(({ name }) => name)}`);
    world.onStart(program);
    disk.programs.set(task.ID, program);
    disk.write([program]);
  }

  #end(taskId: string): void {
    const { disk, world } = this;
    const program = disk.programs.get(taskId)!;
    disk.write([program]);
    disk.programs.delete(taskId);
    program.endedMs = world.time.now();
    world.trace(`  ${titleOf(program)} ends`);
  }

  /** The engine's answer to the only request about containers that the leader sends. */
  #statistics(): Duplex {
    const { time, memoryInUse } = this.world;
    const statistics = { read: new Date(time.now()), memory_stats: { usage: memoryInUse } };
    async function* body() {
      yield new TextEncoder().encode(JSON.stringify(statistics));
    }
    return answerConnection({ status: 200, contentType: "application/json", body: body() });
  }
}
