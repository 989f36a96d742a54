/**
 * Compares two states of the same data, to tell whether it was emptied, shrank or was replaced.
 * `backup_results.ts` explains the origin.
 */
import type { DataLoss } from "@/src/model/data/data_loss.ts";
import type { Content } from "./content.model.ts";

/** Data has shrunk if less than this fraction of its bytes or files is left. */
const LEAST_FRACTION = 0.5;

/** Smaller numbers of bytes and files change by half in everyday use. */
const FEW_BYTES = 16 * 1024;

const FEW_FILES = 4;

/** Data is wiped if less than this fraction is left of at least so many bytes or files. */
const WIPED = { fraction: 0.1, bytes: 1024 * 1024, files: 10 } as const;

/** The kind of loss between an older and a newer state of the data, if there is one. */
export function lossBetween(old: Content, now: Content): DataLoss["Kind"] | undefined {
  if (old.files === 0) return undefined;
  if (now.bytes === 0 && old.bytes !== 0) return "emptied";
  if (isReplaced(old, now)) return "replaced";
  if (hasShrunk(old, now)) return "shrunk";
  return undefined;
}

export function hasShrunk(old: Content, now: Content): boolean {
  // A database that stays recycles its logs. If it is deleted, the writes in its logs go with it.
  const countsLogs = old.logBytes === undefined || hasOnlyNewEntries(old, now);
  const before = countsLogs ? old : withoutLogs(old);
  const after = countsLogs ? now : withoutLogs(now);
  if (isLessThanHalf(before.bytes, after.bytes, FEW_BYTES)) return true;
  if (isLessThanHalf(before.files, after.files, FEW_FILES)) return true;
  // Data that is too small for the rules above has still shrunk if nothing is left.
  return Boolean(old.bytes) && now.bytes === 0;
}

/** Whether data that has shrunk has lost nearly all, which everyday deletions do not explain. */
export function isWiped(old: Content, now: Content): boolean {
  const isGone = (unit: "bytes" | "files"): boolean => {
    const before = old[unit] ?? 0;
    return before >= WIPED[unit] && (now[unit] ?? before) < before * WIPED.fraction;
  };
  return isGone("bytes") || isGone("files") || hasOnlyNewEntries(old, now);
}

function withoutLogs({ bytes, files, logBytes = 0, logFiles = 0 }: Content): Content {
  return {
    ...(bytes !== undefined && { bytes: bytes - logBytes }),
    ...(files !== undefined && { files: files - logFiles }),
  };
}

/** Whether the data is known to have only a few bytes. */
export const isTrifle = ({ bytes }: Content): boolean => bytes !== undefined && bytes < FEW_BYTES;

/** False if a number is unknown, or if `before` is below `few` and so proves nothing. */
function isLessThanHalf(
  before: number | undefined,
  after: number | undefined,
  few: number,
): boolean {
  if (before === undefined || after === undefined) return false;
  return before >= few && after < before * LEAST_FRACTION;
}

/** Whether the leader has recorded that other data took the place of the old data. */
export function hasNewOrigin(old: Content, now: Content): boolean {
  return Boolean(now.origin) && now.origin !== old.origin;
}

/** Whether other files have taken the place of the old ones. */
function isReplaced(old: Content, now: Content): boolean {
  const hasSameOldestEntry = Boolean(old.firstBirth) && old.firstBirth === now.firstBirth;
  if (hasSameOldestEntry) return false;
  if (hasNewOrigin(old, now)) return true;
  // A move or a restore changes the generation, and gives all files new births.
  if (old.generation !== now.generation) return false;
  const hasNewFolder = old.birth && now.birth && old.birth !== now.birth;
  if (hasNewFolder) return true;
  // A program that replaces its few files by renames also leaves no old entry.
  return (old.files ?? 0) >= FEW_FILES && hasOnlyNewEntries(old, now);
}

/** Whether none of the old entries at the top of the data is left. False if births cannot tell. */
function hasOnlyNewEntries(old: Content, now: Content): boolean {
  if (old.generation !== now.generation || !old.lastBirth) return false;
  return (now.firstBirth ?? "") > old.lastBirth;
}

/**
 * Whether the data was restored or has grown back by `now`, after a loss between `good` and `bad`.
 */
export function isDataBack(good: Content, bad: Content, now: Content): boolean {
  if (now.bytes === 0 || hasShrunk(good, now)) return false;
  // The size is back. That is enough after a restore, which changes the generation and keeps the
  // origin. It is also enough if the files had only shrunk, and were not replaced.
  const isRestored = now.generation !== bad.generation && !hasNewOrigin(bad, now);
  if (isRestored || !isReplaced(good, bad)) return true;
  // A newly created database can be as large as a small old one, so an equal size proves nothing.
  // Replaced data counts as back only when it has grown to more than twice that size.
  // If the good backup has no size, the size just after the loss stands in for it.
  const baseline = good.bytes ? good : bad;
  // With its arguments in this order, `hasShrunk` says that `baseline` is less than half of `now`.
  const hasDoubled = hasShrunk(now, baseline);
  return hasDoubled;
}
