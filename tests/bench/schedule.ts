/**
 * Measures one scheduling decision: N nodes, T pending tasks of one service, with and without
 * constraints and reservations. SwarmKit's own scheduler benchmark measures the same, but includes
 * the store.
 *
 *     deno run -A tests/bench/schedule.ts
 */
import { printTable } from "./figures.ts";
import { Scheduler } from "@/src/core/scheduler/scheduler.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { Change } from "@/src/model/view.ts";
import { FEATURES } from "@/src/wiring/features.ts";

const SIZES = [[1_000, 1_000], [1_000, 10_000], [1_000, 100_000], [10_000, 100_000]] as const;
const ROUNDS = 3;
const NOW = Date.UTC(2026, 0, 1);
const CHUNK = 10_000;

const KINDS = {
  plain: {},
  constrained: {
    Placement: { Constraints: ["node.labels.zone!=c", "node.role==worker"] },
    Resources: { Reservations: { NanoCPUs: 1e6, MemoryBytes: 1024 * 1024 } },
  },
  spread: {
    Placement: { Preferences: [{ Spread: { SpreadDescriptor: "node.labels.zone" } }] },
  },
} as const;

function nodeOf(i: number): Node {
  return {
    ID: `node${String(i).padStart(6, "0")}`,
    Version: { Index: 0 },
    CreatedAt: "",
    UpdatedAt: "",
    Spec: { Labels: { zone: "abc"[i % 3]! }, Role: "worker", Availability: "active" },
    Description: {
      Hostname: `node${i}`,
      Resources: { NanoCPUs: 8e9, MemoryBytes: 16 * 1024 ** 3 },
    },
    Status: { State: "ready" },
    Role: "worker",
  };
}

function taskOf(i: number, spec: Task["Spec"]): Task {
  return {
    ID: `task${String(i).padStart(7, "0")}`,
    Version: { Index: 0 },
    CreatedAt: "2026-01-01T00:00:00.000Z",
    UpdatedAt: "",
    Spec: spec,
    ServiceID: "service",
    Slot: i + 1,
    Status: { State: "pending" },
    DesiredState: "running",
    SpecVersion: { Index: 1 },
  };
}

/** Builds a store with the given numbers of nodes and pending tasks. The tasks share a service. */
export function storeOf(nodes: number, tasks: number, spec: Task["Spec"]): MemoryStore {
  const store = new MemoryStore(FEATURES);
  let index = 0;
  const fill = (changes: Change[]) => {
    for (let i = 0; i < changes.length; i += CHUNK) {
      store.apply(++index, changes.slice(i, i + CHUNK));
    }
  };
  fill(Array.from({ length: nodes }, (_, i) => ({
    op: "create",
    table: "node",
    object: nodeOf(i),
  })));
  fill(Array.from({ length: tasks }, (_, i) => ({
    op: "create",
    table: "task",
    object: taskOf(i, spec),
  })));
  return store;
}

/**
 * Returns the time of all passes that the tasks need (`decideMs`), the time to build the
 * scheduler's cache from the store (`resyncMs`), and the number of placed tasks.
 */
function measure(
  nodes: number,
  tasks: number,
  kind: keyof typeof KINDS,
): { decideMs: number; resyncMs: number; placed: number } {
  const store = storeOf(nodes, tasks, KINDS[kind]);
  const scheduler = new Scheduler();
  const syncStarted = performance.now();
  scheduler.resync(store);
  const resyncMs = performance.now() - syncStarted;
  store.onApply((changes) => scheduler.apply(changes));
  let decideMs = 0;
  let placed = 0;
  while (placed < tasks) {
    const started = performance.now();
    const { changes } = scheduler.schedule(store, NOW);
    decideMs += performance.now() - started;
    const assigned = changes.filter((one) => one.op === "update" && "NodeID" in one.object);
    if (assigned.length === 0) break;
    placed += assigned.length;
    store.apply(store.index + 1, changes);
  }
  return { decideMs, resyncMs, placed };
}

export function run(): Promise<void> {
  const rows = [["nodes", "tasks", "kind", "decision", "start from the store", "placed"]];
  for (const [nodes, tasks] of SIZES) {
    for (const kind of Object.keys(KINDS) as (keyof typeof KINDS)[]) {
      const rounds = Array.from({ length: ROUNDS }, () => measure(nodes, tasks, kind));
      const { decideMs, resyncMs, placed } = rounds.sort((a, b) => a.decideMs - b.decideMs)[0]!;
      if (placed !== tasks) throw new Error(`${placed} of ${tasks} placed`);
      rows.push([
        String(nodes),
        String(tasks),
        kind,
        `${decideMs.toFixed(1)} ms`,
        `${resyncMs.toFixed(1)} ms`,
        String(placed),
      ]);
    }
  }
  printTable(rows);
  return Promise.resolve();
}

if (import.meta.main) await run();
