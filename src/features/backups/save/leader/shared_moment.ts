/**
 * The leader's side of reading several nodes' data at one moment. Each node waits for all others at
 * two steps: `ready` before it freezes its containers, and `frozen` before it thaws them. So all
 * containers are frozen when the last node reports `frozen`.
 */
import { FleetError } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { CallProgress } from "@/src/model/calls/node_call.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import { errorOn, type JobLink, onAllNodes } from "@/src/features/volumes/jobs/job_link.calls.ts";

/**
 * Calls `send` for all nodes at once. Each call makes its node join the moment `id`, and reports
 * the node's steps to `onProgress`. The first failure ends all other calls, which thaws their
 * containers. Without an id, no node waits for another.
 */
export function atOneMoment<Target extends { readonly nodeId: string }, T>(
  job: JobLink,
  id: string | undefined,
  nodes: readonly Target[],
  send: (node: Target, link: JobLink, onProgress?: (line: CallProgress) => void) => Promise<T>,
): Promise<T[]> {
  if (id === undefined) return onAllNodes(job, nodes, send);
  const failed = new AbortController();
  const signal = AbortSignal.any([job.signal, failed.signal]);
  const reached = { ready: new Set<Target>(), frozen: new Set<Target>() };
  return onAllNodes({ ...job, signal }, nodes, async (node, link) => {
    const onProgress = ({ Reached: step }: CallProgress): void => {
      if (step !== "ready" && step !== "frozen") return;
      reached[step].add(node);
      if (reached[step].size < nodes.length) return;
      // This node was the last to reach the step, so all nodes can go on.
      for (const { nodeId } of nodes) {
        callNode(link, nodeId, BACKUP_CALLS["moment-pass"], { id, step }, link)
          .catch((error) => failed.abort(errorOn(link, nodeId, error)));
      }
    };
    const answer = await send(node, link, onProgress);
    if (reached.frozen.size === nodes.length) return answer;
    throw new FleetError("unavailable", "it did not wait for the other nodes");
  });
}
