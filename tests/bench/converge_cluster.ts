import { realClock } from "../../src/adapters/host/real_clock.ts";
import { until } from "../../src/adapters/lab_hosts/process.ts";
import { SeededRandom } from "../../src/base/random.ts";
import { initialClusterSpec } from "../../src/core/control/cluster.ts";
import type { Task } from "../../src/model/task.ts";
import type { Applied } from "../../src/model/view.ts";
import { Managers } from "../sim/control/managers.ts";
import { SimNode } from "../sim/control/node.ts";

const MANAGERS = 5;
const SERVICES = 20;
const TASKS_PER_NODE = 20;
/** One node in twenty is in the rack that is lost. */
const NODES_PER_LOST_NODE = 20;
/** A quarter of the services is updated, each a tenth at a time. */
const UPDATED_SERVICES = SERVICES / 4;
const UPDATE_STEPS = 10;
/** Limit for the nodes that are created in one log entry; more would not fit. */
const NODES_PER_ENTRY = 1_000;
const LIMIT_MS = 250_000;
const LOOK_MS = 20;
/** How long the idle cluster is measured: enough for two heartbeats of each agent. */
const IDLE_MS = 10_000;
const TICKS_PER_SECOND = 100;

/** The cost of one part of the measurement, for all managers, agents and stub engines together. */
export interface Cost {
  readonly name: string;
  readonly wallSeconds: number;
  readonly cpuSeconds: number;
  /**
   * CPU time without the share that the idle cluster would have used in the same time, mainly for
   * the agents' heartbeats.
   */
  readonly workSeconds: number;
  /** Entries that were added to the log. */
  readonly entries: number;
  /** Objects that these entries created, updated or removed. */
  readonly changes: number;
  /** Heap in use after this part, without garbage. */
  readonly heapMiB: number;
}

export interface ClusterCost {
  readonly parts: readonly Cost[];
  readonly peakMiB: number;
}

/**
 * Measures the control plane alone: five replicas of the store, the leader's real loops and
 * dispatcher, and real agents with stub engines, in this process.
 */
async function measureCluster(nodeCount: number): Promise<ClusterCost> {
  const random = new SeededRandom(1);
  const managers = new Managers(realClock, random, MANAGERS, { followersApply: true });
  const weather = { calm: true, instant: true };
  const nodes = Array.from(
    { length: nodeCount },
    (_, i) =>
      new SimNode(`n${String(i).padStart(6, "0")}`, {
        clock: realClock,
        random,
        managers,
        weather,
      }),
  );
  const rack = nodes.slice(0, Math.ceil(nodeCount / NODES_PER_LOST_NODE));
  const replicas = nodeCount * TASKS_PER_NODE / SERVICES;
  const costs: Cost[] = [];
  /** CPU seconds per second of the connected cluster without work. */
  let idleShare = 0;
  let changes = 0;
  managers.truth.onApply((applied) => changes += applied.length);
  const part = async (name: string, act: () => Promise<unknown>) => {
    changes = 0;
    const [at, cpu, entries] = [performance.now(), cpuSeconds(), managers.entries];
    await act();
    const [wallMs, cpuAfter] = [performance.now() - at, cpuSeconds()];
    (globalThis as { gc?: () => void }).gc?.();
    const cost = cpuAfter - cpu;
    costs.push({
      name,
      wallSeconds: wallMs / 1000,
      cpuSeconds: cost,
      workSeconds: cost - idleShare * wallMs / 1000,
      entries: managers.entries - entries,
      changes,
      heapMiB: Deno.memoryUsage().heapUsed / 2 ** 20,
    });
    // Show each result at once, because a large cluster takes minutes.
    console.error(JSON.stringify(costs.at(-1)));
  };
  try {
    managers.start();
    await found(managers, nodes.map(({ id }) => id));
    const ready = (count: number) =>
      until(
        "all agents have sessions",
        () => {
          if (managers.leader?.work?.sessions !== count) return false;
          let found = 0;
          for (const { Status } of managers.truth.all("node")) {
            if (Status.State === "ready") found++;
          }
          return found === count;
        },
        LIMIT_MS,
        LOOK_MS,
      );
    await part("agents connect", async () => {
      for (const node of nodes) node.start();
      await ready(nodeCount);
    });

    await part("idle", () => new Promise((resolve) => setTimeout(resolve, IDLE_MS)));
    idleShare = costs.at(-1)!.cpuSeconds / costs.at(-1)!.wallSeconds;

    const all = SERVICES * replicas;
    const lost = new Set<string>();
    const working = new Tally(
      managers,
      (task) =>
        task.Status.State === "running" && task.DesiredState === "running" &&
        !lost.has(task.NodeID ?? ""),
    );
    await part("create services", async () => {
      for (let i = 0; i < SERVICES; i++) {
        await managers.call("service.create", { spec: specOf(i, replicas, "good:1") });
      }
      await until("all tasks running", () => working.count === all, LIMIT_MS, LOOK_MS);
    });

    await part("lose a rack", async () => {
      for (const node of rack) {
        lost.add(node.id);
        node.connected = false;
      }
      working.countAgain();
      await until("the rack's tasks run elsewhere", () => working.count === all, LIMIT_MS, LOOK_MS);
    });
    for (const node of rack) node.stop(true);

    await part("change the leader", async () => {
      await managers.elect(false);
      await ready(nodeCount - rack.length);
    });

    const updated = new Tally(
      managers,
      (task) =>
        task.Status.State === "running" && task.DesiredState === "running" &&
        task.Spec.ContainerSpec?.Image === "good:2",
    );
    await part("update a quarter of the tasks", async () => {
      for (let i = 0; i < UPDATED_SERVICES; i++) {
        const service = managers.truth.byName("service", `s${i}`)!;
        await managers.call("service.update", {
          id: service.ID,
          version: service.Version.Index,
          spec: specOf(i, replicas, "good:2"),
        });
      }
      const goal = UPDATED_SERVICES * replicas;
      await until("all tasks updated", () => updated.count === goal, LIMIT_MS, LOOK_MS);
    });
    return { parts: costs, peakMiB: peakRssMiB() };
  } finally {
    for (const node of nodes) node.stop();
    await Promise.all(nodes.map((node) => node.settled()));
    await managers.stop();
  }
}

/** Keeps count of the tasks with a property, because counting all tasks again takes long. */
class Tally {
  count = 0;
  readonly #managers: Managers;
  readonly #has: (task: Task) => boolean;

  constructor(managers: Managers, has: (task: Task) => boolean) {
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

function specOf(i: number, replicas: number, image: string) {
  return {
    Name: `s${i}`,
    Mode: { Replicated: { Replicas: replicas } },
    TaskTemplate: { ContainerSpec: { Image: image } },
    UpdateConfig: { Parallelism: Math.ceil(replicas / UPDATE_STEPS) },
  };
}

async function found(managers: Managers, ids: readonly string[]): Promise<void> {
  await managers.write((tx) =>
    tx.create("cluster", {
      ID: "cluster",
      Spec: initialClusterSpec(undefined),
      RootCA: { CACert: "", JoinTokens: { Worker: "", Manager: "" } },
    })
  );
  for (let i = 0; i < ids.length; i += NODES_PER_ENTRY) {
    await managers.write((tx) => {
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

/** User and system time of this process in seconds. */
function cpuSeconds(): number {
  const fields = Deno.readTextFileSync("/proc/self/stat").replace(/^.*\) /, "").split(" ");
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

function peakRssMiB(): number {
  const status = Deno.readTextFileSync("/proc/self/status");
  return Number(/^VmHWM:\s+(\d+)/m.exec(status)![1]) / 1024;
}

if (import.meta.main) console.log(JSON.stringify(await measureCluster(Number(Deno.args[0]))));
