/** Asks a node whether its standby copies fit the disks on which they would become data. */
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { timeText } from "@/src/model/meta.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { roomPlan } from "../replace/model/old_data_words.ts";
import { REPLACE_CALLS } from "../replace/model/replace_calls.ts";

/**
 * Checks that a node can put its standby copies in place. This runs before a failover, because a
 * failover cannot be cancelled.
 * @throws FleetError invalid if the copies do not fit their disks
 */
export async function checkRoomForCopies(
  link: NodeLink,
  node: Node,
  { names, nowMs }: { readonly names: readonly string[]; readonly nowMs: number },
  signal: AbortSignal,
): Promise<void> {
  const call = REPLACE_CALLS["data-replace"];
  const parts = names.map((name) => ({ name }));
  const request = { at: timeText(nowMs), source: "copies", parts } as const;
  const args = { step: "plan", request } as const;
  // The sentence that says which room is missing. Undefined if the copies fit.
  let lack: string | undefined;
  try {
    const results = await callNode(link, node.ID, call, args, { signal });
    lack = roomPlan(results).Overwrites?.concat(": make room on it");
  } catch (error) {
    // Other errors refuse nothing. The failover itself records a copy that is gone.
    if (kindOf(error) === "invalid") lack = messageOf(error);
  }
  signal.throwIfAborted();
  if (lack) throw new FleetError("invalid", `${nodeName(node)}: ${lack}`);
}
