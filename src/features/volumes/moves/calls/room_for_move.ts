/**
 * Asks the target of a move whether it has room, so that a dry run can refuse. The move checks
 * again before tasks stop.
 */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { messageOf } from "@/src/base/errors.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { isBelowFloor } from "@/src/model/cluster/floor.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { namesOf } from "../../inventory/core/stack_data.ts";
import { DATA_CALLS } from "../../jobs/model/data_calls.ts";
import type { View } from "@/src/model/view.ts";
import type { StackPart } from "../../jobs/model/stack_data.ts";

type DataOnNode = Pick<StackPart, "Name" | "NodeID">;

/**
 * The reasons why the node `to` cannot take this data. Empty if it has room, or is too old to tell.
 * Sizes that take too long to measure count as 0.
 */
export async function roomForMove(
  backend: Backend,
  data: readonly DataOnNode[],
  to: string,
  signal: AbortSignal,
): Promise<string[]> {
  const { value: { target, outer } } = await backend.read((view) => ({
    target: view.get("node", to),
    outer: outermostParts(view, data),
  }), signal);
  if (outer.length === 0 || !target || isBelowFloor(target)) return [];
  const link = nodeLink(backend);
  const partsByNode = Map.groupBy(outer, (part) => part.NodeID);
  const sizes = await Promise.all(
    [...partsByNode].map(([nodeId, parts]) => measure(link, nodeId, namesOf(parts), signal)),
  );
  try {
    await callNode(link, to, DATA_CALLS["data-room"], { parts: sizes.flat() }, { signal });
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

/** Leaves out data that lies inside other data. Of two names for one folder, the first stays. */
function outermostParts(view: View, parts: readonly DataOnNode[]): DataOnNode[] {
  return parts.filter((part, index) =>
    !parts.some((other, otherIndex) => {
      if (otherIndex === index || other.NodeID !== part.NodeID) return false;
      if (!liesIn(view, part.Name, other.Name, part.NodeID)) return false;
      const isListedEarlier = otherIndex < index;
      // Two names that each lie in the other are the same folder.
      return isListedEarlier || !liesIn(view, other.Name, part.Name, part.NodeID);
    })
  );
}
