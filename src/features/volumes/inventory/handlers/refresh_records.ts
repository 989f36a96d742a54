/** Lets a request name a volume that was created so recently that no node has reported it yet. */
import { nodeLink } from "@/src/api/node_answer.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { Backend } from "@/src/api/backend.ts";
import { DATA_CALLS } from "../../jobs/data_calls.model.ts";
import { nodesWithVolumes } from "../core/volume_users.ts";

/** How long a request waits for the nodes' lists of volumes. */
const ASK_TIMEOUT_MS = 15_000;

/**
 * If the managers do not know the volume `name` yet, asks all nodes which volumes they have, and
 * reports the answers to the managers.
 */
export async function ensureReported(
  backend: Backend,
  name: string,
  caller: AbortSignal,
): Promise<void> {
  const { value } = await backend.read((view) => ({
    isKnown: view.get("volume", name) !== undefined,
    nodes: nodesWithVolumes(view),
  }));
  if (value.isKnown) return;
  const signal = AbortSignal.any([caller, AbortSignal.timeout(ASK_TIMEOUT_MS)]);
  await Promise.all(value.nodes.map(async ({ id }) => {
    const volumes = await callNode(nodeLink(backend), id, DATA_CALLS.volumes, {}, { signal })
      .catch(() => undefined);
    if (!volumes) return;
    // With `keepsOthers`, a volume that the answer omits does not count as missing.
    const args = { nodeId: id, volumes, keepsOthers: true };
    await backend.call("volume.report", args, signal);
  }));
}
