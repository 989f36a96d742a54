import { textOf } from "../../base/http/answer.ts";
import type { Backend } from "../backend.ts";
import { answerOfNode } from "../node_answer.ts";
import {
  addMemory,
  type ContainerStats,
  memoryOf,
} from "../../model/containers/container_stats.ts";

/** The resource usage of a node's tasks, measured by the node's engine over one second. */
export interface Usage {
  /** Number of running tasks on the node. */
  readonly tasks: number;
  /** Number of tasks that were measured. */
  readonly asked: number;
  /** In billionths of a CPU. */
  readonly cpus: number;
  /** Absent if the kernel has no memory cgroup. */
  readonly memory?: number | undefined;
}

/**
 * Maximum number of containers to measure per request. Each measurement keeps the engine busy for a
 * second.
 */
const MAX_ASKED = 64;
const TIMEOUT_MS = 8_000;
/** Maximum size of one container's statistics, which are usually a few kilobytes. */
const MAX_STATS_BYTES = 256 * 1024;

export async function usageOf(
  backend: Backend,
  nodeId: string,
  signal: AbortSignal,
): Promise<Usage> {
  const { value: ids } = await backend.read((view) =>
    [...view.tasksOfNode(nodeId)].filter(({ Status }) => Status.State === "running")
      .map(({ ID }) => ID).sort()
  );
  const within = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
  const found = await Promise.allSettled(
    ids.slice(0, MAX_ASKED).map((id) => measure(backend, id, within)),
  );
  let [asked, cpus] = [0, 0];
  let memory: number | undefined = 0;
  for (const result of found) {
    if (result.status === "rejected") continue;
    asked++;
    cpus += result.value.cpus;
    memory = addMemory(memory, result.value.memory);
  }
  // Running tasks always use memory, so 0 means that the kernel does not count it.
  return { tasks: ids.length, asked, cpus, memory: asked > 0 && memory === 0 ? undefined : memory };
}

async function measure(backend: Backend, taskId: string, signal: AbortSignal) {
  const answer = await answerOfNode(backend, { taskId, path: "stats?stream=false" }, signal);
  return numbersOf(JSON.parse(await textOf(answer, MAX_STATS_BYTES)) as ContainerStats);
}

/**
 * Computes usage as `docker stats` does: `cpus` in billionths of a CPU, and `memory` in bytes
 * without reclaimable cache.
 */
function numbersOf(stats: ContainerStats) {
  const { cpu_stats: now, precpu_stats: before } = stats;
  const used = (now?.cpu_usage?.total_usage ?? 0) - (before?.cpu_usage?.total_usage ?? 0);
  const passed = (now?.system_cpu_usage ?? 0) - (before?.system_cpu_usage ?? 0);
  const fraction = passed > 0 && used > 0 ? used / passed : 0;
  return {
    cpus: Math.round(fraction * (now?.online_cpus ?? 1) * 1e9),
    memory: memoryOf(stats),
  };
}
