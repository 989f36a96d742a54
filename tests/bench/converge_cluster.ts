import { realClock } from "@/src/adapters/host/real_clock.ts";
import { SharedTimers } from "./shared_timers.ts";
import { until } from "@/src/adapters/lab_hosts/process.ts";
import { assert } from "@/src/base/assert.ts";
import { type Clock, sleep } from "@/src/base/clock.ts";
import { SeededRandom } from "@/src/base/random.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { Applied } from "@/src/model/view.ts";
import { SimNode } from "../sim/control/node.ts";
import { RaftManagers } from "./converge_managers.ts";
import {
  changeImage,
  createNetworkAndSecret,
  createService,
  type Workload,
  type WorkloadName,
  WORKLOADS,
} from "./converge_workloads.ts";
import { cpuSeconds } from "./figures.ts";

const MANAGERS = 5;
/** The benchmark simulates the loss of a rack that holds one node in twenty. */
const NODES_PER_LOST_NODE = 20;
const UPDATED_SHARE = 1 / 4;
/** One client creates and updates this many services, one after the other. */
const SERVICES_PER_CLIENT = 20;
/** Maximum number of nodes created per log entry; more would not fit. */
const NODES_PER_ENTRY = 1_000;
/** The agents have started at random times within this period. */
const STARTS_WITHIN_MS = 60_000;
const LIMIT_MS = 250_000;
const LOOK_MS = 20;
/** How long the idle cluster is measured: enough for two heartbeats of each agent. */
const IDLE_MS = 10_000;
/** The pause after a forced garbage collection, in which the timers that it delayed catch up. */
const CATCH_UP_MS = 500;

const linkTimers = new SharedTimers(realClock);
/** The simulated connections share timers, because a real network needs no timer per message. */
const linkClock: Clock = { ...realClock, after: (ms, fn) => linkTimers.after(ms, fn) };

/** The cost of one benchmark phase, for all managers, agents and stub engines together. */
export interface Cost {
  readonly name: string;
  readonly wallSeconds: number;
  readonly cpuSeconds: number;
  /**
   * CPU time minus the baseline of an idle cluster over the same period. The baseline is mainly the
   * agents' heartbeats.
   */
  readonly workSeconds: number;
  /** Entries that were added to the log. */
  readonly entries: number;
  /** Objects that these entries created, updated or removed. */
  readonly changes: number;
  /** Heap in use after this phase, measured after garbage collection. */
  readonly heapMiB: number;
}

export interface ClusterCost {
  readonly parts: readonly Cost[];
  readonly peakMiB: number;
}

type Act = (cluster: Cluster) => Promise<unknown>;

/**
 * Runs the benchmark on several separate clusters at the same time. `copies` is the number of
 * clusters, and `nodeCount` is the number of nodes in each.
 */
async function measure(
  nodeCount: number,
  copies: number,
  workload: Workload,
): Promise<ClusterCost> {
  const clusters = Array.from(
    { length: copies },
    (_, i) => new Cluster(nodeCount, workload, i + 1),
  );
  const sum = (of: (cluster: Cluster) => number) =>
    clusters.reduce((total, cluster) => total + of(cluster), 0);
  const counts = () => [sum(({ managers }) => managers.truth.index), sum(({ changes }) => changes)];
  const costs: Cost[] = [];
  /** Idle baseline: CPU seconds per second while the clusters are connected but have no work. */
  let idleShare = 0;
  const part = async (name: string, act: Act, tidyUp?: Act) => {
    const [at, cpu, before] = [performance.now(), cpuSeconds(), counts()];
    await Promise.all(clusters.map(act));
    const [wallSeconds, cost] = [(performance.now() - at) / 1000, cpuSeconds() - cpu];
    if (tidyUp) await Promise.all(clusters.map(tidyUp));
    (globalThis as { gc?: () => void }).gc?.();
    const [entries = 0, changes = 0] = counts().map((count, i) => count - before[i]!);
    costs.push({
      name,
      wallSeconds,
      cpuSeconds: cost,
      workSeconds: cost - idleShare * wallSeconds,
      entries,
      changes,
      heapMiB: Deno.memoryUsage().heapUsed / 2 ** 20,
    });
    // Show each result at once, because a large cluster takes minutes.
    console.error(JSON.stringify(costs.at(-1)));
    await sleep(realClock, CATCH_UP_MS);
  };
  try {
    await Promise.all(clusters.map((cluster) => cluster.found()));
    await part("agents connect", (cluster) => cluster.connect());
    await part("idle", () => sleep(realClock, IDLE_MS));
    idleShare = costs.at(-1)!.cpuSeconds / costs.at(-1)!.wallSeconds;
    if (workload.asStacks) {
      await part("add networks and secrets", (cluster) => cluster.prepareStacks());
    }
    await part("create services", (cluster) => cluster.createServices());
    await part("lose a rack", (cluster) => cluster.loseRack(), (cluster) => cluster.stopRack());
    await part("change the leader", (cluster) => cluster.changeLeader());
    await part("update a quarter of the tasks", (cluster) => cluster.update());
    return { parts: costs, peakMiB: peakRssMiB() };
  } finally {
    await Promise.all(clusters.map((cluster) => cluster.stop()));
  }
}

/**
 * Runs only a cluster's control plane, all in this process: five real managers, and real agents
 * with stub engines.
 */
class Cluster {
  readonly managers = new RaftManagers();
  changes = 0;
  readonly #nodes: readonly SimNode[];
  readonly #workload: Workload;
  readonly #lost = new Set<string>();
  /** The nodes that fail when the loss of a rack is simulated. */
  readonly #rack: readonly SimNode[];
  readonly #random: SeededRandom;
  #working!: Tally;
  /** The Raft term after the last intended election. */
  #term = 0;

  constructor(nodeCount: number, workload: Workload, seed: number) {
    const random = this.#random = new SeededRandom(seed);
    const weather = { calm: true, instant: true };
    const shared = { random, managers: this.managers, weather, linkClock };
    this.#nodes = Array.from(
      { length: nodeCount },
      (_, i) =>
        new SimNode(`n${String(i).padStart(6, "0")}`, { ...shared, clock: ownClock(random) }),
    );
    for (const [i, { executor }] of this.#nodes.entries()) {
      executor.description = { ...executor.description, Overlay: overlayOf(i) };
    }
    this.#rack = this.#nodes.slice(0, Math.ceil(nodeCount / NODES_PER_LOST_NODE));
    this.#workload = workload;
  }

  async found(): Promise<void> {
    const { managers } = this;
    const ids = this.#nodes.map(({ id }) => id);
    await managers.start(ids.slice(-MANAGERS), this.#random);
    this.#term = managers.term;
    await addWorkers(managers, ids.slice(0, -MANAGERS));
    this.#working = new Tally(managers, (task) => runs(task) && !this.#lost.has(task.NodeID ?? ""));
    managers.truth.onApply((applied) => this.changes += applied.length);
  }

  async connect(): Promise<void> {
    for (const node of this.#nodes) node.start();
    await this.#ready(this.#nodes);
  }

  async prepareStacks(): Promise<void> {
    await forServices(
      this.#workload.services,
      (name) => createNetworkAndSecret(this.managers.leader, name),
    );
  }

  async createServices(): Promise<void> {
    const { services } = this.#workload;
    await forServices(
      services,
      (name) => createService(this.managers.leader, name, this.#workload),
    );
    await this.#reaches("all tasks running", this.#working, services);
  }

  async loseRack(): Promise<void> {
    for (const node of this.#rack) {
      this.#lost.add(node.id);
      node.connected = false;
    }
    this.#working.countAgain();
    await this.#reaches("the rack's tasks run elsewhere", this.#working, this.#workload.services);
  }

  async stopRack(): Promise<void> {
    for (const node of this.#rack) node.stop(true);
    await Promise.all(this.#rack.map((node) => node.settled()));
  }

  async changeLeader(): Promise<void> {
    await this.managers.elect();
    this.#term = this.managers.term;
    await this.#ready(this.#nodes.slice(this.#rack.length));
  }

  async update(): Promise<void> {
    const { managers } = this;
    const updated = new Tally(
      managers,
      (task) => runs(task) && task.Spec.ContainerSpec?.Image === "good:2",
    );
    const services = Math.ceil(this.#workload.services * UPDATED_SHARE);
    await forServices(services, (name) => changeImage(managers.leader, name, "good:2"));
    await this.#reaches("all tasks updated", updated, services);
  }

  async stop(): Promise<void> {
    for (const node of this.#nodes) node.stop();
    await Promise.all(this.#nodes.map((node) => node.settled()));
    await this.managers.stop();
  }

  /** Waits until `tally` has counted all replicas of `services` services. */
  async #reaches(what: string, tally: Tally, services: number): Promise<void> {
    const tasks = services * this.#workload.replicas;
    await until(what, () => tally.count === tasks, LIMIT_MS, LOOK_MS);
    this.#assertUndisturbed();
  }

  /** Waits until all `nodes` are ready and have their assignments from the current leader. */
  async #ready(nodes: readonly SimNode[]): Promise<void> {
    const { managers } = this;
    const isReady = () => {
      const { work, truth } = managers;
      return work !== undefined && nodes.every(({ assignedBy }) => assignedBy === work) &&
        nodes.every(({ id }) => truth.get("node", id)?.Status.State === "ready");
    };
    await until("all agents have sessions", isReady, LIMIT_MS, LOOK_MS);
    this.#assertUndisturbed();
  }

  #assertUndisturbed(): void {
    assert(this.managers.term === this.#term, "the managers held an unintended election");
  }
}

/**
 * A clock with its own monotonic time. An agent counts its beats from its start, so agents that
 * shared one monotonic time would all send their heartbeats at once.
 */
function ownClock(random: SeededRandom): Clock {
  const aheadMs = random.float() * STARTS_WITHIN_MS;
  return { ...realClock, monotonic: () => realClock.monotonic() + aheadMs };
}

/** What a machine with one interface and Docker's default bridge reports about its networks. */
function overlayOf(i: number) {
  const rack = `192.168.${Math.floor(i / 250)}`;
  return {
    Addr: `${rack}.${i % 250 + 2}`,
    Subnets: [`${rack}.0/24`, "172.17.0.0/16"],
    Resolvers: [`${rack}.1`],
  };
}

function runs({ Status, DesiredState }: Task): boolean {
  return Status.State === "running" && DesiredState === "running";
}

/** Keeps a running count of the tasks that meet a condition, because recounting them is slow. */
class Tally {
  count = 0;
  readonly #managers: RaftManagers;
  readonly #has: (task: Task) => boolean;

  constructor(managers: RaftManagers, has: (task: Task) => boolean) {
    this.#managers = managers;
    this.#has = has;
    this.countAgain();
    managers.truth.onApply((changes) => this.#follow(changes));
  }

  countAgain(): void {
    this.count = 0;
    for (const task of this.#managers.truth.all("task")) if (this.#has(task)) this.count++;
  }

  #follow(changes: readonly Applied[]): void {
    for (const { op, table, object, previous } of changes) {
      if (table !== "task") continue;
      const before = op === "remove" ? object : previous;
      if (before && this.#has(before)) this.count--;
      if (op !== "remove" && this.#has(object)) this.count++;
    }
  }
}

/** Calls `act` with the names of the first `count` services. */
async function forServices(count: number, act: (name: string) => Promise<void>): Promise<void> {
  let next = 0;
  const client = async () => {
    while (next < count) await act(`s${next++}`);
  };
  await Promise.all(Array.from({ length: Math.ceil(count / SERVICES_PER_CLIENT) }, client));
}

async function addWorkers(managers: RaftManagers, ids: readonly string[]): Promise<void> {
  for (let i = 0; i < ids.length; i += NODES_PER_ENTRY) {
    await managers.leader.write(({ tx }) => {
      for (const id of ids.slice(i, i + NODES_PER_ENTRY)) {
        tx.create("node", {
          ID: id,
          Spec: { Labels: {}, Role: "worker", Availability: "active" },
          Status: { State: "unknown" },
          Role: "worker",
        });
      }
    });
  }
}

function peakRssMiB(): number {
  const status = Deno.readTextFileSync("/proc/self/status");
  return Number(/^VmHWM:\s+(\d+)/m.exec(status)![1]) / 1024;
}

if (import.meta.main) {
  const [nodes, copies = "1", name = "services"] = Deno.args;
  const workload = WORKLOADS[name as WorkloadName](Number(nodes));
  console.log(JSON.stringify(await measure(Number(nodes), Number(copies), workload)));
}
