/** Brings the image of one service into the engine of its app's standby node. */
import { callNode } from "@/src/model/calls/call_node.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { maybeStoreFromEngine } from "@/src/features/images/store_from_engine.calls.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";

/**
 * If no registry serves the image, it comes from the engine of the app's own node, `from`.
 * @throws FleetError if the node `to` cannot get the image
 */
export async function bringImage(
  link: Pick<Leader, "store" | "clock" | "ask">,
  task: Task,
  { from, to }: { readonly from: string | undefined; readonly to: string },
  signal: AbortSignal,
): Promise<void> {
  const { Image: image = "", PullOptions } = task.Spec.ContainerSpec ?? {};
  const auth = PullOptions?.RegistryAuth;
  const args = auth === undefined ? { image } : { image, auth };
  const pull = () => callNode(link, to, DATA_CALLS["volume-image"], args, { signal });
  try {
    await pull();
  } catch (error) {
    signal.throwIfAborted();
    const request = { image, nodeId: from, onlyHeld: false };
    if (!await maybeStoreFromEngine(link, request, signal)) throw error;
    await pull();
  }
}
