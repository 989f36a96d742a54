/**
 * Asks the nodes whether they have room for a checkpoint, for the dry run of an update. The update
 * itself checks again before it stops the app.
 */
import { kindOf, withCause } from "@/src/base/errors.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { CHECKPOINT_CALLS, type CheckpointShare } from "./checkpoint.model.ts";

/** Returns a warning for each node that lacks room or has not answered. */
export async function checkCheckpointRoom(
  link: NodeLink,
  { stack, shares }: { readonly stack: string; readonly shares: readonly CheckpointShare[] },
  signal: AbortSignal,
): Promise<string[]> {
  const warnings = await Promise.all(shares.map((share) => askNode(link, stack, share, signal)));
  return warnings.filter((warning) => warning !== undefined);
}

/** Returns a warning, or undefined if the node has room. */
async function askNode(
  link: NodeLink,
  stack: string,
  { node, names }: CheckpointShare,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    await callNode(link, node.ID, CHECKPOINT_CALLS["checkpoint-room"], { stack, names }, {
      signal,
    });
    return undefined;
  } catch (error) {
    signal.throwIfAborted();
    if (kindOf(error) === "invalid") {
      return withCause(`this update will change nothing, because of ${nodeName(node)}`, error);
    }
    return withCause(`the room on ${nodeName(node)} is not checked yet`, error);
  }
}
