/**
 * Measures the control plane of clusters of several sizes, and how time and memory grow with the
 * size:
 *
 *     deno task bench converge [NODES...]     1,000 nodes without arguments
 */
import { messageOf } from "../../src/base/errors.ts";
import type { ClusterCost, Cost } from "./converge_cluster.ts";
import { printTable } from "./figures.ts";

const DEFAULT_NODES = [1_000];
/** Heap limit that is enough for 10,000 nodes. V8's default limit is too low for them. */
const HEAP_MIB = 18_000;
/**
 * V8's space for young objects grows with the cluster, as it does when each agent has a machine of
 * its own.
 */
const YOUNG_MIB_PER_NODE = 0.016;

export async function run(): Promise<void> {
  const wanted = Deno.args.slice(1).map(Number);
  const measured: { nodes: number; cost: ClusterCost }[] = [];
  for (const nodes of wanted.length > 0 ? wanted : DEFAULT_NODES) {
    const cost = await measureApart(nodes);
    measured.push({ nodes, cost });
    print(nodes, cost);
  }
  const [first, last] = [measured[0]!, measured.at(-1)!];
  if (first !== last) printGrowth(first, last);
}

/**
 * Measures each size in a separate process, so that one size does not affect the memory of the
 * next.
 */
async function measureApart(nodes: number): Promise<ClusterCost> {
  const script = new URL("converge_cluster.ts", import.meta.url).pathname;
  const young = `--max-semi-space-size=${Math.ceil(nodes * YOUNG_MIB_PER_NODE)}`;
  const flags = `--v8-flags=--expose-gc,--max-old-space-size=${HEAP_MIB},${young}`;
  const { success, stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--no-check", flags, script, String(nodes)],
    stderr: "inherit",
  }).output();
  const text = new TextDecoder().decode(stdout);
  if (!success) throw new Error(`${nodes} nodes could not be measured: ${text}`);
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Error(`${messageOf(error)} in: ${text}`);
  }
}

function print(nodes: number, { parts, peakMiB }: ClusterCost): void {
  console.log(`\n${nodes} nodes, peak RSS of all together: ${peakMiB.toFixed(0)} MiB`);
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

function printGrowth(
  small: { nodes: number; cost: ClusterCost },
  large: { nodes: number; cost: ClusterCost },
): void {
  const factor = large.nodes / small.nodes;
  console.log(`\nfrom ${small.nodes} to ${large.nodes} nodes, the work grows by ${factor}:`);
  const growth = (part: number, key: Exclude<keyof Cost, "name">) => {
    const [a, b]: Cost[] = [small.cost.parts[part]!, large.cost.parts[part]!];
    return a![key] === 0 ? "" : `× ${(b![key] / a![key]).toFixed(1)}`;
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
