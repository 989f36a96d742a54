/** The dry run of a replacement of data, for the plan that a person sees before the job starts. */
import { messageOf, withCause } from "@/src/base/errors.ts";
import { isTemporary } from "@/src/base/retry.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { type RoomPlan, roomPlan } from "../model/old_data_words.ts";
import type { NodeShare } from "../model/replacement.ts";
import { REPLACE_CALLS } from "../model/replace_calls.ts";

/** A plan can take long, because it lists all files of the source and of the present data. */
const PLAN_MS = 10 * 60_000;

/**
 * Asks the nodes what their disks have room for, and changes nothing. `Problems` has the reasons
 * why the job cannot run.
 */
export async function planRoom(
  link: NodeLink,
  shares: readonly (NodeShare & { readonly node: Node | undefined })[],
  caller: AbortSignal,
): Promise<RoomPlan & { readonly Problems: readonly string[] }> {
  const signal = AbortSignal.any([caller, AbortSignal.timeout(PLAN_MS)]);
  const problems: string[] = [];
  const unchecked: string[] = [];
  const results = await Promise.all(shares.map(async ({ nodeId, node, request }) => {
    if (!node) return [];
    try {
      return await callNode(
        link,
        nodeId,
        REPLACE_CALLS["data-replace"],
        { step: "plan", request },
        {
          signal,
        },
      );
    } catch (error) {
      caller.throwIfAborted();
      if (signal.aborted || isTemporary(error)) {
        // This is only a warning, because the job asks again before it stops anything.
        unchecked.push(withCause(`the room on ${nodeName(node)} is not checked yet`, error));
      } else {
        problems.push(`${nodeName(node)}: ${messageOf(error)}`);
      }
      return [];
    }
  }));
  const plan = roomPlan(results.flat());
  return { ...plan, Warnings: [...plan.Warnings, ...unchecked], Problems: problems };
}
