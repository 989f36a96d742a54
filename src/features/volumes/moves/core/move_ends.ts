/**
 * Stores a move of data to another node, and its progress and end as the leader reports them. The
 * success of a stack's move makes the project run on the target.
 */
import { timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { MoveResult, Volume } from "@/src/model/data/volume.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { storedSentence } from "../../inventory/core/volume_records.ts";
import { maybeMoveHome } from "./project_moves.ts";
import { forgetStuckMove, noteFailedMove } from "./stuck_moves.ts";
import { afterSuccess } from "./volume_after_move.ts";
import { jobOfSource, type MoveJob, movesOfStack } from "../move_job.model.ts";
import { putJob } from "@/src/core/control/jobs.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { reserve, withoutReservation } from "../../jobs/core/reservations.ts";
import type { ControlContext } from "@/src/core/control/context.ts";

/** What the start and the end of a move need. A request has it, and so has a loop of the leader. */
export type MoveContext = Pick<ControlContext, "tx" | "nowMs" | "newId">;

export interface MoveEnd {
  readonly id: string;
  readonly result: Partial<MoveResult>;
}

/** Stores the job, and reserves its volumes. In the step `switch`, that stops their tasks. */
export function storeMove(tx: Transaction, job: MoveJob): void {
  putJob(tx, job);
  const { ID, Kind, StartedAt, Stack, To } = job;
  const parts = job.Sources.flatMap(({ Names, From }) =>
    Names.map((Name) => ({ Name, NodeID: From, Slots: [] }))
  );
  const onTarget = parts.map(({ Name }) => ({ Name, NodeID: To }));
  const stopped = job.Step === "switch" ? [...parts, ...onTarget] : [];
  const reservation = { ID, Kind, StartedAt, To, ...(Stack && { Stack }) };
  reserve(tx, reservation, { parts, stopped, restores: false });
}

/** Records the progress of the source `id`. Returns false if the move has ended already. */
export function progressMove(
  { tx, nowMs }: MoveContext,
  { id, move: { Phase, ...sent } }: ControlArgs<"volume.progress">,
): boolean {
  const job = jobOfSource(tx, id);
  if (!job) return false;
  const Sources = job.Sources.map((source) => source.ID === id ? { ...source, ...sent } : source);
  if (Phase === "switch" && job.Step === "copy") {
    storeMove(tx, { ...job, Sources, Step: Phase, StoppedAt: timeText(nowMs) });
  } else putJob(tx, { ...job, Sources });
  return true;
}

/**
 * Ends a move with all its sources. The data is now at the target, unless the result has a
 * `Problem`, in which case it is still at the sources. Returns false if the move had already ended;
 * the caller must then not remove any data.
 */
export function endMove(
  { tx, nowMs }: MoveContext,
  { others = [], ...first }: ControlArgs<"volume.moved">,
): boolean {
  const job = jobOfSource(tx, first.id);
  if (!job) return false;
  tx.remove("job", job.ID);
  const { To, Cause, Stack } = job;
  const { Problem } = first.result;
  for (const { ID, From, Names } of job.Sources) {
    const figures = [first, ...others].find(({ id }) => id === ID)?.result;
    const lastMove = { ID, From, To, ...(Cause && { Cause }), At: timeText(nowMs), ...figures };
    for (const stored of Names.flatMap((name) => tx.get("volume", name) ?? [])) {
      const volume = withoutReservation(stored);
      // After a failure the standby copies stay, because the move may have lost its source.
      const ended = Problem === undefined
        ? afterSuccess(volume, lastMove, nowMs)
        : { ...volume, LastMove: { ...lastMove, Problem: storedSentence(Problem) } };
      tx.update("volume", ended);
    }
  }
  if (Stack === undefined) return true;
  if (Problem !== undefined) {
    if (Cause) noteFailedMove(tx, Stack, Cause, Problem);
  } else if (hasStackArrived(tx, Stack, job)) {
    maybeMoveHome(tx, Stack, To, Cause);
    forgetStuckMove(tx, Stack);
  }
  return true;
}

/** Whether no data of the stack still moves, and none has failed to move since `move` began. */
function hasStackArrived(view: View, stack: string, move: MoveJob): boolean {
  const isLeftBehind = ({ LastMove, Places }: Volume) =>
    LastMove?.Problem && LastMove.At >= move.StartedAt &&
    Places.some((place) => place.Users?.some((user) => user.Stack === stack));
  return movesOfStack(view, stack).length === 0 && ![...view.all("volume")].some(isLeftBehind);
}
