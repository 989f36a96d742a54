/**
 * Asks nodes for detached mounts. The leader asks regularly, and a deployment asks before it plans.
 */
import { runPool } from "@/src/base/worker_pool.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { boundPaths, type DetachedMount } from "../model/stale_files.ts";
import { FILE_CALLS } from "../model/file_calls.ts";

const CALL = FILE_CALLS["detached-mounts"];
const MAX_NODES_AT_ONCE = 16;

export interface MountAnswers {
  /** By the ids of tasks. */
  readonly detached: ReadonlyMap<string, readonly DetachedMount[]>;
  /** The ids of the nodes that did not answer. */
  readonly silent: readonly string[];
}

/** The ids of the nodes that can examine the mounts of these tasks. */
export function nodesWithMounts(view: View, tasks: readonly Task[]): string[] {
  const ids = tasks.filter((task) => boundPaths(task).length > 0).map(({ NodeID = "" }) => NodeID);
  return [...new Set(ids)].filter((id) => takesWork(view.get("node", id)));
}

/**
 * Asks each node for its detached mounts. A node whose call fails is listed in `silent`, and the
 * answers of the other nodes still count.
 * @param stack the stack whose tasks are examined, or undefined for all stacks
 */
export async function askMounts(
  link: NodeLink,
  nodeIds: readonly string[],
  stack: string | undefined,
  signal: AbortSignal,
): Promise<MountAnswers> {
  const mounts: DetachedMount[] = [];
  const silent: string[] = [];
  await runPool(nodeIds, { limit: MAX_NODES_AT_ONCE, onError: "continue" }, async (nodeId) => {
    const answer = await callNode(link, nodeId, CALL, { stack }, { signal }).catch(() => undefined);
    if (answer) mounts.push(...answer);
    else silent.push(nodeId);
  });
  signal.throwIfAborted();
  return { detached: Map.groupBy(mounts, ({ TaskID }) => TaskID), silent };
}
