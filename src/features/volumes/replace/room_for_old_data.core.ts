/**
 * Decides how much old data a replacement keeps, from the room on one disk. For each folder it
 * keeps the `whole` old data, only the files that differ (`changes`), or `nothing`.
 */
import type { Kept } from "./model/replacement.ts";

/** The fraction of a disk's free room that old data or a checkpoint from elsewhere may take. */
export const FOREIGN_PART = 0.5;

/** The bytes that one folder's replacement needs. */
export interface NeededBytes {
  /** To stage all of the new data. */
  readonly whole: number;
  /** To stage only the files that differ. */
  readonly changes: number;
  /** The room that deleting the differing old files gives. */
  readonly freed: number;
  /** Whether files have hard links. Staging only one side of a link would break it. */
  readonly hasLinks: boolean;
}

/**
 * Chooses what each folder keeps, in the order of `needs`, and keeps as much as fits into `room`.
 * Small folders are the first to stay whole, so a database keeps all its old data even beside a
 * large library. Returns undefined if the new data does not fit at all.
 */
export function chooseKept(needs: readonly NeededBytes[], room: number): Kept[] | undefined {
  const kept = new Map<NeededBytes, Kept>();
  // Begin with `changes` for all, and delete the largest old data until the new files fit.
  // `left` is the room that remains. It is negative while the new files do not fit.
  let left = needs.reduce((sum, { changes }) => sum - changes, room);
  for (const need of needs.toSorted((a, b) => b.freed - a.freed)) {
    if (left >= 0) break;
    kept.set(need, "nothing");
    left += need.freed;
  }
  if (left < 0) return undefined;
  // Spend the remaining room on whole copies, the cheapest first. A folder with hard links is left
  // out, because a whole copy would cut its links to unchanged files that stay in other folders.
  const extra = ({ whole, changes }: NeededBytes) => whole - changes;
  for (const need of needs.toSorted((a, b) => extra(a) - extra(b))) {
    if (kept.has(need) || need.hasLinks || extra(need) > left) continue;
    kept.set(need, "whole");
    left -= extra(need);
  }
  return needs.map((need) => kept.get(need) ?? "changes");
}
