/**
 * The steps of a request to move a whole stack that come before its start: wait for a deployment to
 * end, rehearse the move without storing anything, and check the target's room for a dry run.
 */
import type { Backend } from "@/src/api/backend.ts";
import { lookUp } from "@/src/api/routes/lookup.ts";
import { next } from "@/src/api/routes/next.ts";
import { endsJudging, isOnlyWatched } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { tryStackMove } from "./stack_moves.ts";
import { checkStackExists } from "../../inventory/core/stack_data.ts";
import type { View } from "@/src/model/view.ts";
import type { StackMoveAnswer } from "../model/stack_move.ts";
import { roomForMove } from "../calls/room_for_move.ts";
import { rehearsal } from "../../jobs/core/rehearsal.ts";

interface RehearsedMove {
  /** The id of the target node. */
  readonly to: string;
  readonly plan: StackMoveAnswer;
  /** The volumes and folders that would move, with the nodes that have them now. */
  readonly data: { readonly Name: string; readonly NodeID: string }[];
}

/**
 * Waits for the end of a deployment that has reached its goal and is only being watched. `fleet up`
 * returns at that goal, a few seconds before the end, and a move right after it must not be
 * refused.
 */
export async function untilStable(
  backend: Backend,
  stack: string,
  signal: AbortSignal,
): Promise<void> {
  // Unless `isNew` accepts the value, `next` waits a limited time for a change that `matters`.
  await next(backend, {
    read: (view) => isOnlyWatched(view, stack),
    isNew: (isWatched) => !isWatched,
    matters: (change) => endsJudging(change, stack),
  }, signal);
}

/** Starts the stack's move in a transaction that is thrown away. @throws FleetError not-found */
export function rehearseMove(view: View, stack: string, node: string): RehearsedMove {
  checkStackExists(view, stack);
  const to = lookUp(view, "node", node).ID;
  const context = rehearsal(view, Date.now());
  const plan = tryStackMove(context, { name: stack, to });
  const data = plan.Moves.flatMap(({ Names }) => Names)
    .map((Name) => ({ Name, NodeID: context.tx.get("volume", Name)!.Move!.From }));
  return { to, plan, data };
}

/** Adds to a plan without problems whether the target has room for the data. */
export async function previewMove(
  backend: Backend,
  { to, plan, data }: RehearsedMove,
  signal: AbortSignal,
): Promise<StackMoveAnswer> {
  if (plan.Problems.length > 0) return plan;
  return { ...plan, Problems: await roomForMove(backend, data, to, signal) };
}
