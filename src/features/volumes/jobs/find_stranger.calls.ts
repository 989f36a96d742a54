/**
 * Asks a node for a running stranger that writes to some data. The cluster cannot stop it, so no
 * move or failover can replace that data.
 */
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import type { View } from "@/src/model/view.ts";
import { DATA_CALLS, type InnerOwner } from "./data_calls.model.ts";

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

/** The first stranger, running or not, with a folder of its own inside the data. */
export async function findInnerOwner(
  link: Link,
  { nodeId, names }: DataOnNode,
  signal: AbortSignal,
): Promise<InnerOwner | undefined> {
  return (await askNode(link, { nodeId, names, findsInner: true }, signal))?.inner;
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

async function askNode(
  link: Link,
  { nodeId, ...question }: DataOnNode & { readonly findsInner?: boolean },
  signal: AbortSignal,
) {
  const call = DATA_CALLS["data-stranger"];
  return await callNode(link, nodeId, call, question, { signal }).catch(() => undefined);
}
