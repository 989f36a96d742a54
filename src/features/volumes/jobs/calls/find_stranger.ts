/**
 * Asks a node for a "stranger": a running container that writes to some data and belongs to no
 * service. The cluster cannot stop it, so no move or failover can put other data in that place.
 */
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { knowsCall } from "@/src/model/calls/node_call.ts";
import type { View } from "@/src/model/view.ts";
import { DATA_CALLS } from "../model/data_calls.ts";

/**
 * The name of the first stranger. Undefined also if the node cannot tell, because the replacement of
 * the data checks again.
 */
export async function findStranger(
  link: NodeLink & { readonly store: View },
  { nodeId, names }: { readonly nodeId: string; readonly names: readonly string[] },
  signal: AbortSignal,
): Promise<string | undefined> {
  const call = DATA_CALLS["data-stranger"];
  if (!knowsCall(link.store.get("node", nodeId), call)) return undefined;
  const answer = await callNode(link, nodeId, call, { names }, { signal }).catch(() => undefined);
  return answer?.name;
}
