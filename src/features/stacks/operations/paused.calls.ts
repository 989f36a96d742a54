/**
 * Refuses to start services that have a paused container. As with Docker Compose, a start does not
 * end a pause, so it must not report success.
 */
import { FleetError } from "@/src/base/errors.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { callNode, type RequestLink } from "@/src/model/calls/call_node.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";
import type { View } from "@/src/model/view.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";

const CALL = DATA_CALLS["paused-containers"];
const NODES_AT_ONCE = 16;

interface RunningContainer {
  readonly id: string;
  readonly nodeId: string;
  readonly service: string;
}

/**
 * A node that does not answer counts as one without paused containers.
 * @throws FleetError conflict if a person has paused a container of one of these services
 */
export async function refusePaused(
  link: RequestLink,
  serviceIds: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (serviceIds.length === 0) return;
  const { value: running } = await link.read((view) => containersOf(view, serviceIds), signal);
  const nodeIds = [...new Set(running.map(({ nodeId }) => nodeId))];
  const pausedIds = new Set<string>();
  await runPool(nodeIds, { limit: NODES_AT_ONCE, signal }, async (nodeId) => {
    const ids = await callNode(link, nodeId, CALL, {}, { signal }).catch(() => []);
    for (const id of ids) pausedIds.add(id);
  });
  signal.throwIfAborted();
  const paused = running.find(({ id }) => pausedIds.has(id));
  if (!paused) return;
  throw new FleetError(
    "conflict",
    `a container of ${paused.service} is paused, so nothing was changed: run "fleet compose unpause" in its project, or "fleet restart ${paused.service}"`,
  );
}

/** The services' running containers on the nodes that can tell whether they are paused. */
function containersOf(view: View, serviceIds: readonly string[]): RunningContainer[] {
  return serviceIds.flatMap((serviceId) => {
    const service = view.get("service", serviceId)?.Spec.Name ?? serviceId;
    return [...view.tasksOfService(serviceId)].flatMap(({ NodeID: nodeId = "", Status }) => {
      const node = view.get("node", nodeId);
      const id = Status.State === "running" && Status.ContainerStatus?.ContainerID;
      const canTell = takesWork(node);
      return id && canTell ? { id, nodeId, service } : [];
    });
  });
}
