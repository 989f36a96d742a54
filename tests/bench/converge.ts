/**
 * Measures the control plane of clusters of several sizes, and how time and memory grow with the
 * size:
 *
 *     deno task bench converge [SIZE...]          20 large services; the default size is 1000
 *     deno task bench converge-stacks [SIZE...]   many small ones, with networks and secrets
 *
 * A size is a number of nodes, or COPIESxNODES for several clusters in one process. For example,
 * `10x1000` and `10000` have the same work and the same heap, so any difference between them is
 * caused by cluster size alone. The last size is compared with all others.
 *
 * The sizes take turns in three rounds, and each figure is the median. Each run gets memory that
 * was just in use (see `warm_memory.ts`); with `FLEET_COLD_MEMORY=1` it does not.
 */
import { messageOf } from "@/src/base/errors.ts";
import type { ClusterCost, Cost } from "./converge_cluster.ts";
import type { WorkloadName } from "./converge_workloads.ts";
import { median, printTable } from "./figures.ts";
import { WarmMemory } from "./warm_memory.ts";

const DEFAULT_SIZES = ["1000"];
/** Heap limit that is enough for 10,000 nodes. V8's default limit is too low for them. */
const HEAP_MIB = 18_000;
/**
 * MiB of V8's young generation per simulated node. In a real cluster, each agent has its own young
 * generation. Here all agents share one process, so the size is scaled with the number of nodes.
 */
const YOUNG_MIB_PER_NODE = 0.016;
/** About the peak memory of a run, per simulated node. */
const PEAK_MIB_PER_NODE = 0.7;
const ROUNDS = 3;

type Figure = Exclude<keyof Cost, "name">;

interface Measured {
  readonly size: string;
  readonly cost: ClusterCost;
}

export async function run(workload: WorkloadName = "services"): Promise<void> {
  const sizes = Deno.args.length > 1 ? Deno.args.slice(1) : DEFAULT_SIZES;
  const runs = sizes.map((): ClusterCost[] => []);
  for (let round = 0; round < ROUNDS; round++) {
    for (const [i, size] of sizes.entries()) runs[i]!.push(await measureApart(size, workload));
  }
  const measured = sizes.map((size, i): Measured => ({ size, cost: medianCost(runs[i]!) }));
  for (const { size, cost } of measured) print(size, cost);
  for (const other of measured.slice(0, -1)) printGrowth(other, measured.at(-1)!);
}

function parseSize(size: string): { nodes: number; copies: number } {
  const [nodes = 0, copies = 1] = size.split("x").map(Number).reverse();
  return { nodes, copies };
}

function medianCost(runs: readonly ClusterCost[]): ClusterCost {
  const parts = runs[0]!.parts.map(({ name }, i): Cost => {
    const of = (key: Figure) => median(runs.map((run) => run.parts[i]![key]));
    return {
      name,
      wallSeconds: of("wallSeconds"),
      cpuSeconds: of("cpuSeconds"),
      workSeconds: of("workSeconds"),
      entries: of("entries"),
      changes: of("changes"),
      heapMiB: of("heapMiB"),
    };
  });
  return { parts, peakMiB: median(runs.map(({ peakMiB }) => peakMiB)) };
}

/**
 * Measures one cluster size in a separate process, so that its memory use does not affect the next
 * measurement.
 */
async function measureApart(size: string, workload: WorkloadName): Promise<ClusterCost> {
  const { nodes, copies } = parseSize(size);
  const script = new URL("converge_cluster.ts", import.meta.url).pathname;
  const young = `--max-semi-space-size=${Math.ceil(copies * nodes * YOUNG_MIB_PER_NODE)}`;
  const flags = `--v8-flags=--expose-gc,--max-old-space-size=${HEAP_MIB},${young}`;
  const isCold = Deno.env.get("FLEET_COLD_MEMORY") === "1";
  const memory = new WarmMemory(isCold ? 0 : copies * nodes * PEAK_MIB_PER_NODE);
  const child = new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--no-check", flags, script, String(nodes), String(copies), workload],
    stdout: "piped",
  }).spawn();
  const [{ success, stdout }] = await Promise.all([child.output(), memory.handTo(child)]);
  const text = new TextDecoder().decode(stdout);
  if (!success) throw new Error(`${size} nodes could not be measured: ${text}`);
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Error(`${messageOf(error)} in: ${text}`);
  }
}

function print(size: string, { parts, peakMiB }: ClusterCost): void {
  console.log(`\n${size} nodes, peak RSS of all together: ${peakMiB.toFixed(0)} MiB`);
  printTable([
    ["", "time", "CPU", "without idle CPU", "memory after", "log entries", "changes"],
    ...parts.map(({ name, wallSeconds, cpuSeconds, workSeconds, heapMiB, entries, changes }) => [
      name,
      `${wallSeconds.toFixed(1)} s`,
      `${cpuSeconds.toFixed(1)} s`,
      `${workSeconds.toFixed(1)} s`,
      `${heapMiB.toFixed(0)} MiB`,
      String(entries),
      String(changes),
    ]),
  ]);
}

function printGrowth(small: Measured, large: Measured): void {
  console.log(`\nfrom ${small.size} to ${large.size} nodes:`);
  const growth = (part: number, key: Figure) => {
    const [a, b]: Cost[] = [small.cost.parts[part]!, large.cost.parts[part]!];
    return a![key] === 0 ? "" : `× ${(b![key] / a![key]).toFixed(2)}`;
  };
  printTable([
    ["", "time", "CPU", "without idle CPU", "memory after", "changes"],
    ...small.cost.parts.map(({ name }, i) => [
      name,
      growth(i, "wallSeconds"),
      growth(i, "cpuSeconds"),
      growth(i, "workSeconds"),
      growth(i, "heapMiB"),
      growth(i, "changes"),
    ]),
  ]);
}
