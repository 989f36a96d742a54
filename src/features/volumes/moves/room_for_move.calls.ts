/**
 * Asks the target of a move whether it has room, so that a dry run can refuse. The move checks
 * again before tasks stop.
 */
import { messageOf } from "@/src/base/errors.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { DATA_CALLS } from "../jobs/data_calls.model.ts";
import type { DataOnNode } from "../jobs/stack_data.model.ts";

/**
 * The reasons why the `target` cannot take this data. Empty if it has room.
 * Sizes that take too long to measure count as 0.
 */
export async function roomForMove(
  link: NodeLink,
  data: readonly DataOnNode[],
  target: Node,
  signal: AbortSignal,
): Promise<string[]> {
  if (data.length === 0) return [];
  const partsByNode = Map.groupBy(data, (part) => part.NodeID);
  const sizes = await Promise.all(
    [...partsByNode].map(([nodeId, parts]) =>
      measure(link, nodeId, parts.map(({ Name }) => Name).sort(), signal)
    ),
  );
  try {
    await callNode(link, target.ID, DATA_CALLS["data-room"], { parts: sizes.flat() }, { signal });
    return [];
  } catch (error) {
    return [`${nodeName(target)}: ${messageOf(error)}`];
  }
}

/** The sizes of data on a node, in the form of the call `data-room`. Unknown sizes are 0. */
async function measure(
  link: NodeLink,
  nodeId: string,
  names: readonly string[],
  signal: AbortSignal,
): Promise<{ name: string; to: string; bytes: number }[]> {
  const answer = await callNode(link, nodeId, DATA_CALLS["volume-sizes"], { names }, { signal })
    .catch(() => undefined);
  return names.map((name) => ({
    name,
    // The name on the target, which a move does not change.
    to: name,
    bytes: answer?.Volumes.find((volume) => volume.name === name)?.bytes ?? 0,
  }));
}
