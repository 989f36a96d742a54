/**
 * Asks a node for a running stranger that writes to some data. The cluster cannot stop it, so no
 * move or failover can replace that data.
 */
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import type { View } from "@/src/model/view.ts";
import { DATA_CALLS } from "./data_calls.model.ts";

type Link = NodeLink & { readonly store: View };

interface DataOnNode {
  readonly nodeId: string;
  readonly names: readonly string[];
}

/**
 * The name of the first stranger. Undefined also if the node cannot tell, because the replacement of
 * the data checks again.
 */
export async function findStranger(
  link: Link,
  data: DataOnNode,
  signal: AbortSignal,
): Promise<string | undefined> {
  return (await askNode(link, data, signal))?.name;
}

/** Whether a stranger or a failed disk keeps the node from putting other data in that place. */
export async function isDataBlocked(
  link: Link,
  data: DataOnNode,
  signal: AbortSignal,
): Promise<boolean> {
  const answer = await askNode(link, data, signal);
  return answer?.name !== undefined || answer?.hasDiskFailed === true;
}

async function askNode(link: Link, { nodeId, names }: DataOnNode, signal: AbortSignal) {
  const call = DATA_CALLS["data-stranger"];
  return await callNode(link, nodeId, call, { names }, { signal }).catch(() => undefined);
}
