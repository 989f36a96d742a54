/**
 * Decides which subset of the backup repository a check reads back, and when. Reading everything
 * takes too long for one day.
 */
import { timeMs } from "@/src/model/meta.ts";
import type { ProofResult } from "../../records/model/proof.ts";
import type { ReadRound } from "../../records/model/repository_check.ts";

export const DAY_MS = 24 * 60 * 60_000;
/** The default daily limit: about ten minutes for a USB disk, and an hour at 100 Mbit/s. */
export const DAILY_BYTES = 50 * 2 ** 30;
/** A round usually takes four weeks. */
const USUAL_SUBSETS = 28;
/** A small repository is read in fewer days, in subsets of about this size. */
const MIN_SUBSET_BYTES = 256 * 2 ** 20;
/** restic assigns a pack to a subset by the first byte of its name. */
const MAX_SUBSETS = 256;
/** A round begins anew if its subsets have outgrown the daily limit by this factor. */
const MAX_GROWTH = 1.5;
/** A subset may be read this much early, because nightly backups and their checks vary in time. */
const EARLY_MS = 2 * 60 * 60_000;

/**
 * The round as it is once its next subset is read, or a new round with its first subset.
 * @param round the last round, which has read `Done` of its `Shares`; undefined before the first
 * @param now the time of this check (`LastAt`), and the repository's present size (`Bytes`)
 */
export function nextSubset(
  round: ReadRound | undefined,
  now: Pick<ReadRound, "LastAt" | "Bytes">,
  dailyBytes: number = DAILY_BYTES,
): ReadRound {
  // With this many subsets, each one stays within the daily limit.
  const subsetsForLimit = Math.min(MAX_SUBSETS, Math.ceil(now.Bytes / dailyBytes));
  if (round && round.Done < round.Shares) {
    const hasSmallEnoughSubsets = subsetsForLimit <= round.Shares * MAX_GROWTH;
    if (hasSmallEnoughSubsets) return { ...round, ...now, Done: round.Done + 1 };
  }
  const usualSubsets = Math.min(USUAL_SUBSETS, Math.ceil(now.Bytes / MIN_SUBSET_BYTES));
  const subsets = Math.max(1, usualSubsets, subsetsForLimit);
  return { ...now, StartedAt: now.LastAt, Shares: subsets, Done: 1 };
}

/** Whether the pack is in the round's latest subset, by the rule of `restic check`. */
export function isInSubset(packId: string, round: ReadRound): boolean {
  const firstByte = parseInt(packId.slice(0, 2), 16);
  return firstByte % round.Shares === round.Done - 1;
}

/**
 * From when on the next subset may be read: 0 before the first round, and Infinity if the limit is
 * 0. Usually that is a day after the last subset. A subset of three times the daily limit is followed
 * by a wait of three days.
 * @param proofs the last proof of each app. What they have read since that subset counts with it.
 */
export function nextReadMs(
  round: ReadRound | undefined,
  dailyBytes: number = DAILY_BYTES,
  proofs: readonly ProofResult[] = [],
): number {
  if (dailyBytes === 0) return Infinity;
  if (!round) return 0;
  const subsetBytes = round.Bytes / round.Shares;
  const proofBytes = proofs.filter(({ At }) => timeMs(At) > timeMs(round.LastAt))
    .reduce((sum, { ReadBytes = 0 }) => sum + ReadBytes, 0);
  const days = Math.max(1, (subsetBytes + proofBytes) / dailyBytes);
  return timeMs(round.LastAt) + days * DAY_MS - EARLY_MS;
}
