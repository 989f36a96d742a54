/**
 * Records the progress and the end of a move of data to another node, as the leader reports them.
 * The moves of one stack end together, and their success makes the project run on the target.
 */
import { timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { MoveResult, Volume, VolumeMove } from "@/src/model/data/volume.ts";
import type { MoveContext } from "./move_context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { storedSentence } from "../../inventory/core/volume_records.ts";
import { maybeMoveHome } from "./project_moves.ts";
import { forgetStuckMove, noteFailedMove } from "./stuck_moves.ts";
import { afterFailure, afterSuccess } from "./volume_after_move.ts";

export interface MoveEnd {
  readonly id: string;
  readonly result: Partial<MoveResult>;
}

/** Records the progress of a move. Returns false if the move has ended already. */
export function progressMove(
  { tx, nowMs }: MoveContext,
  { id, move }: ControlArgs<"volume.progress">,
): boolean {
  const volumes = movedWith(tx, id);
  const stop = move.Phase === "switch" && { StoppedAt: timeText(nowMs) };
  for (const volume of volumes) {
    tx.update("volume", { ...volume, Move: { ...stop, ...volume.Move!, ...move } });
  }
  return volumes.length > 0;
}

export function endMoves(
  context: MoveContext,
  { others = [], ...first }: ControlArgs<"volume.moved">,
): boolean {
  const wasMoving = endMove(context, first);
  for (const other of others) endMove(context, other);
  return wasMoving;
}

/**
 * Ends a move. The data is now at the target, unless the result has a `Problem`, in which case it
 * is still at the source. Returns false if the move had already ended; the caller must then not
 * remove any data.
 */
export function endMove(
  context: MoveContext,
  { id, result: { Problem, ...result } }: MoveEnd,
): boolean {
  const { tx, nowMs } = context;
  const volumes = movedWith(tx, id);
  for (const volume of volumes) {
    const { From, To, Cause } = volume.Move!;
    const lastMove = { ID: id, From, To, ...(Cause && { Cause }), At: timeText(nowMs), ...result };
    const ended = Problem === undefined
      ? afterSuccess(volume, lastMove, nowMs)
      : afterFailure(volume, { ...lastMove, Problem: storedSentence(Problem) });
    tx.update("volume", ended);
  }
  const move = volumes[0]?.Move;
  if (move?.Stack === undefined) return move !== undefined;
  if (Problem !== undefined) {
    failRestOfStack(context, move.Stack, Problem);
    if (move.Cause) noteFailedMove(tx, move.Stack, move.Cause, Problem);
  } else if (hasStackArrived(tx, move.Stack, move)) {
    maybeMoveHome(tx, move.Stack, move.To, move.Cause);
    forgetStuckMove(tx, move.Stack);
  }
  return true;
}

/** The volumes that move together. */
const movedWith = (view: View, id: string) =>
  [...view.all("volume")].filter(({ Move }) => Move?.ID === id);

/** Ends only the first of the stack's other moves, because `endMove` calls this function again. */
function failRestOfStack(context: MoveContext, stack: string, problem: string): void {
  const next = [...context.tx.all("volume")]
    .find(({ Move }) => Move?.Stack === stack);
  if (next) endMove(context, { id: next.Move!.ID, result: { Problem: problem } });
}

/** Whether no data of the stack still moves, and none has failed to move since `move` began. */
function hasStackArrived(view: View, stack: string, move: VolumeMove): boolean {
  const isLeftBehind = ({ LastMove, Places }: Volume) =>
    LastMove?.Problem && LastMove.At >= move.StartedAt &&
    Places.some((place) => place.Users?.some((user) => user.Stack === stack));
  return ![...view.all("volume")]
    .some((volume) => volume.Move?.Stack === stack || isLeftBehind(volume));
}
