/**
 * Keeps the record `StuckMove` of a stack, which says why a move of the leader's own was refused or
 * has failed. A refused move is planned again and again, because that disturbs nothing. A failed
 * move may have stopped the app, so it is tried only a few times.
 */
import { controlFeatures } from "@/src/core/control/feature.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { MoveCause } from "@/src/model/data/volume.ts";
import { CANCELLED } from "@/src/model/job.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { type StuckMove, stuckMoveOf } from "@/src/model/stacks/stuck_move.ts";
import { storedSentence } from "../../inventory/core/volume_records.ts";

/** The pause after the first failure, the second and the third. The fourth is the last. */
const RETRY_PAUSES_MS = [15_000, 60_000, 300_000];
const MAX_FAILURES = RETRY_PAUSES_MS.length + 1;

/** The earliest time for the next try; Infinity if there is none. */
export function nextTryMs(stuck: StuckMove | undefined): number {
  if (!stuck || stuck.Failures === 0) return 0;
  return timeMs(stuck.At) + (RETRY_PAUSES_MS[stuck.Failures - 1] ?? Infinity);
}

export const isGivenUp = (stuck: StuckMove): boolean => stuck.Failures >= MAX_FAILURES;

export function noteRefusal(tx: Transaction, stack: string, Cause: MoveCause, why: string): void {
  const stuck = stuckMoveOf(tx, stack);
  const Problem = storedSentence(why);
  if (stuck?.Problem === Problem) return;
  const { Failures = 0, At = timeText(tx.nowMs) } = stuck ?? {};
  store(tx, stack, { Cause, Problem, Failures, At });
}

/** A move that a person has cancelled is not tried again. */
export function noteFailedMove(
  tx: Transaction,
  stack: string,
  Cause: MoveCause,
  why: string,
): void {
  const Failures = why === CANCELLED ? MAX_FAILURES : (stuckMoveOf(tx, stack)?.Failures ?? 0) + 1;
  store(tx, stack, { Cause, Problem: storedSentence(why), Failures, At: timeText(tx.nowMs) });
}

export const forgetStuckMove = (tx: Transaction, stack: string): void =>
  store(tx, stack, undefined);

function store(tx: Transaction, stack: string, stuck: StuckMove | undefined): void {
  for (const feature of controlFeatures(tx)) feature.storeStuckMove?.(tx, stack, stuck);
}
