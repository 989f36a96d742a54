import { callNode } from "../../model/calls/call_node.ts";
import { type DayFigures, sumOfDays } from "../../model/metrics/day_figures.ts";
import { KERNEL_CALLS } from "../../model/calls/kernel_calls.ts";
import type { Backend } from "../backend.ts";
import { nodeLink } from "../node_answer.ts";

/** The maximum number of nodes to query for one service. */
const MAX_NODES = 64;

/**
 * A node's resource usage over the last day.
 * @throws FleetError if the node does not answer
 */
export function dayOfNode(backend: Backend, nodeId: string, signal: AbortSignal) {
  return callNode(nodeLink(backend), nodeId, KERNEL_CALLS.day, {}, { signal });
}

/**
 * A service's resource usage over the last day, summed over the nodes that run or ran its tasks (at
 * most `MAX_NODES`). Nodes that do not answer are left out.
 */
export async function dayOfService(
  backend: Backend,
  serviceId: string,
  signal: AbortSignal,
): Promise<DayFigures> {
  const { value: nodes } = await backend.read((view) =>
    new Set([...view.tasksOfService(serviceId)].flatMap(({ NodeID }) => NodeID ?? []))
  );
  const answers = await Promise.allSettled(
    [...nodes].sort().slice(0, MAX_NODES).map((id) =>
      callNode(nodeLink(backend), id, KERNEL_CALLS.day, { service: serviceId }, { signal })
    ),
  );
  return sumOfDays(answers.flatMap((one) => one.status === "fulfilled" ? [one.value] : []));
}
