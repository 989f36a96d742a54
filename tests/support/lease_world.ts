import { type Clock, sleep } from "@/src/base/clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger as logger } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { timeText } from "@/src/model/meta.ts";
import type { MachineProbe } from "@/src/model/networks/machine_probe.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Task, TaskStatus } from "@/src/model/tasks/task.ts";
import { type Deadline, MemoryLeaseStorage } from "@/src/roles/agent/lease_ports.ts";
import { holdLeaseWithoutAgent } from "@/src/roles/agent/lease_stand_in.ts";
import { NodeLeases } from "@/src/roles/agent/node_leases.ts";
import { MemoryTaskStore } from "@/src/roles/agent/task_store.ts";
import { Worker } from "@/src/roles/agent/worker.ts";
import { Failovers } from "@/src/features/volumes/standby/leader/failovers.ts";
import { VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import { answering } from "@/src/roles/exchange/node_calls.ts";
import { AsyncTime } from "../sim/control/async_time.ts";
import { FakeExecutor } from "./fake_executor.ts";
import { MemoryWitnessDoors } from "./memory_witness_doors.ts";
import { VolumeWorld } from "./volume_world.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

interface Machine {
  readonly executor: FakeExecutor;
  readonly storage: MemoryLeaseStorage;
  readonly store: MemoryTaskStore;
  deadlines: readonly Deadline[];
  agent?: { readonly leases: NodeLeases; readonly worker: Worker } | undefined;
}

/**
 * The leader's take-overs and the nodes' leases, in virtual time. A task runs on `n1` with the
 * volume `data`, which has a copy on `n2`. The leader is on the last node. A node is down from the
 * moment at which it loses the leader, which is the earliest that a real leader could notice.
 */
export class LeaseWorld {
  readonly time = new AsyncTime();
  readonly world: VolumeWorld;
  readonly ids: readonly string[];
  readonly doors = new MemoryWitnessDoors((a, b) => this.reaches(a, b));
  readonly machines = new Map<string, Machine>();
  readonly task: Task;
  /** Whether packets get from one node to another. */
  reaches: (from: string, to: string) => boolean = () => true;
  /** Time for which the machine of `n1` was suspended. Its monotonic clock has missed this time. */
  sleptMs = 0;
  /** How far the wall clocks of the nodes are ahead. */
  aheadMs = 0;
  bootId = "first";
  readonly #random = new SeededRandom(1);
  #onHeartbeat = (_nodeId: string) => {};
  #term: AbortController | undefined;

  constructor(count: number, TakeOverMs: number) {
    this.ids = Array.from({ length: count }, (_, i) => `n${i + 1}`);
    const world = this.world = new VolumeWorld(...this.ids);
    world.start("db");
    world.report("n1", "data");
    world.call("volume.update", { name: "data", plan: { Count: 2, TakeOverMs } });
    const copy = { NodeID: "n2", From: "n1", At: timeText(this.time.now()), Bytes: 1 };
    world.call("volume.copied", { name: "data", copy });
    this.task = { ...[...world.store.all("task")][0]!, DesiredState: "running" };
    for (const id of this.ids) {
      this.change(id, {
        Description: { Hostname: id, Levels: OWN_LEVELS, Volumes: {} },
      });
      const [storage, store] = [new MemoryLeaseStorage(), new MemoryTaskStore()];
      this.machines.set(id, { executor: new FakeExecutor(), storage, store, deadlines: [] });
    }
    this.machines.get("n1")!.store.replace([{ ...this.task, Status: { State: "assigned" } }], []);
  }

  /** Starts all agents and the leader, and lets the leader give its leases. */
  async start(): Promise<this> {
    for (const id of this.ids) await this.startAgent(id);
    this.lead();
    await this.pass(10_000);
    return this;
  }

  get writes(): boolean {
    return this.machines.get("n1")!.executor.running().length > 0;
  }

  get status(): TaskStatus | undefined {
    return this.machines.get("n1")!.agent?.worker.statusOf(this.task.ID);
  }

  /** For how long the watchdog of `n1` lets the task run on; undefined if it has no deadline. */
  get timeLeftMs(): number | undefined {
    const [deadline] = this.machines.get("n1")!.deadlines;
    return deadline && deadline.atMs - this.time.monotonic();
  }

  get hasTakenOver(): boolean {
    return this.world.store.get("volume", "data")!.Places.some(({ FromCopy }) => FromCopy);
  }

  node(id: string): Node {
    return this.world.store.get("node", id)!;
  }

  change(id: string, fields: Partial<Node>): void {
    this.world.apply({ op: "update", table: "node", object: { ...this.node(id), ...fields } });
  }

  /** Records that `n2` has copied the data after its task had stopped. */
  giveLastCopy(): void {
    const volume = this.world.store.get("volume", "data")!;
    const Stop = {
      Cause: "tasks" as const,
      SettledAt: timeText(this.time.now()),
      CopiedTo: ["n2"],
    };
    const object = { ...volume, Places: volume.Places.map((place) => ({ ...place, Stop })) };
    this.world.apply({ op: "update", table: "volume", object });
  }

  /** Separates these nodes from all others. Without nodes, heals the network. */
  cut(...side: string[]): void {
    this.reaches = (a, b) => side.includes(a) === side.includes(b);
  }

  async pass(ms: number, stop?: () => boolean): Promise<void> {
    for (const { ID, Status } of this.#term ? [...this.world.store.all("node")] : []) {
      const State = this.#hasSession(ID) ? "ready" : "down";
      if (State === Status.State) continue;
      this.change(ID, { Status: { State, Addr: ID }, DownSince: timeText(this.time.now()) });
    }
    await this.time.pass(ms, stop);
  }

  /** Begins a new term of the leader. */
  lead(): void {
    this.loseLeader();
    const { signal } = this.#term = new AbortController();
    const { world, time: clock } = this;
    const work = new VolumeWork({
      store: world.store,
      clock,
      logger,
      ask: async (id, path) => {
        if (!this.#hasSession(id)) throw new FleetError("unavailable", "no session");
        const { leases } = this.machines.get(id)!.agent!;
        const others = { answer: () => Promise.resolve(resultLines(() => Promise.resolve(null))) };
        return answering([leases.calls()], { others }).answer(path, new AbortController().signal);
      },
      perform: async (method, args) => {
        signal.throwIfAborted();
        world.nowMs = clock.now();
        return world.call(method, args);
      },
    });
    const machineAnswers = ({ address }: MachineProbe) =>
      Promise.resolve(this.#reachesLeader(address));
    const onHeartbeat = (listener: (nodeId: string) => void) => this.#onHeartbeat = listener;
    new Failovers(work, { random: this.#random, machineAnswers, onHeartbeat }).start(signal);
  }

  loseLeader(): void {
    this.#term?.abort();
    this.#term = undefined;
  }

  async startAgent(nodeId: string): Promise<void> {
    const machine = this.machines.get(nodeId)!;
    if (machine.agent) return;
    const { time } = this;
    const sleptMs = () => nodeId === "n1" ? this.sleptMs : 0;
    const clock: Clock = {
      now: () => time.now() + sleptMs() + this.aheadMs,
      monotonic: () => time.monotonic(),
      after: (ms, run) => time.after(ms, run),
    };
    const leases = new NodeLeases({
      nodeId,
      storage: machine.storage,
      door: this.doors.of(nodeId),
      uptimeMs: () => time.monotonic() + sleptMs(),
      bootId: () => this.bootId,
      clock,
      random: this.#random,
      logger,
      // Without a leader, the session is half-open for a while.
      ping: async () => {
        if (!this.#hasSession(nodeId)) return await sleep(time, 4_000).then(() => false);
        this.#onHeartbeat(nodeId);
        return true;
      },
      tasks: () => worker.tasks(),
      watchdog: {
        isArmed: () => machine.deadlines.length > 0,
        setDeadlines: (deadlines) => void (machine.deadlines = deadlines),
      },
    });
    const executor = leases.guard(machine.executor);
    const worker: Worker = new Worker({
      executor,
      store: machine.store,
      clock,
      logger,
      onStatus() {},
    });
    machine.agent = { leases, worker };
    leases.start();
    await worker.start();
    leases.resumeWatchdog();
  }

  /** Starts the stand-in for a dead agent. Returns the uptimes of its renewals, as they come. */
  startStandIn(nodeId: string): number[] {
    const renewals: number[] = [];
    void holdLeaseWithoutAgent({
      nodeId,
      storage: this.machines.get(nodeId)!.storage,
      askSupport: (witness, holderId, signal) => this.doors.askSupport(witness, holderId, signal),
      uptimeMs: () => this.time.monotonic(),
      bootId: () => this.bootId,
      clock: this.time,
      logger,
      onRenewal: (atMs) => renewals.push(atMs),
    });
    return renewals;
  }

  async stopAgent(id: string): Promise<void> {
    const machine = this.machines.get(id)!;
    machine.agent?.leases.close();
    await machine.agent?.worker.close();
    machine.agent = undefined;
  }

  #reachesLeader(id: string): boolean {
    const leader = this.ids.at(-1)!;
    return id === leader || (this.reaches(id, leader) && this.reaches(leader, id));
  }

  #hasSession(id: string): boolean {
    return !!this.#term && !!this.machines.get(id)!.agent && this.#reachesLeader(id);
  }
}
