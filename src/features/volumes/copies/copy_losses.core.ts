/**
 * Tells a loss of data from everyday use, by the facts of a series of standby copies. Copies follow
 * each other within minutes, so they see each file that only passes through an inbox.
 */
import { timeMs } from "@/src/model/meta.ts";
import { hasShrunk, isDataBack, isTrifle, lossBetween } from "../content/compare_content.core.ts";
import type { Content } from "../content/content.model.ts";

/** Files that stay longer than this do not just pass through. */
export const PASSING_MS = 60 * 60_000;

/** The smallest recent state of some data. All files beyond it have come since `leftAt`. */
export interface LowMark {
  readonly content: Content;
  /** The time of the first copy that had more. Absent while the data has not grown. */
  readonly leftAt?: string;
}

/** The mark of data whose files are all new at the time `at`. */
export const emptyBefore = (at: string): LowMark => ({
  content: { bytes: 0, files: 0 },
  leftAt: at,
});

/** The mark after a copy of the time `at` has found the data `now`. */
export function nextLowMark(mark: LowMark | undefined, now: Content, at: string): LowMark {
  if (!mark || isOver(mark, at) || !hasMore(now, mark.content)) return { content: now };
  return { leftAt: at, ...mark };
}

const isOver = ({ leftAt }: LowMark, at: string): boolean =>
  leftAt !== undefined && Math.abs(timeMs(at) - timeMs(leftAt)) > PASSING_MS;

const hasMore = (now: Content, low: Content): boolean =>
  (now.bytes ?? 0) > (low.bytes ?? Infinity) || (now.files ?? 0) > (low.files ?? Infinity);

/** Whether the data has lost only files that came after its mark. */
export const hasOnlyPassedThrough = (mark: LowMark | undefined, now: Content): boolean =>
  mark?.leftAt !== undefined && lossBetween(mark.content, now) === undefined;

/** Whether the volumes and folders of one copy, taken together, have much data and keep most. */
export function keepsMostData(parts: readonly { old: Content; now: Content }[]): boolean {
  const sum = (contents: readonly Content[]): Content => ({
    bytes: contents.reduce((bytes, content) => bytes + (content.bytes ?? 0), 0),
  });
  const kept = sum(parts.map(({ now }) => now));
  return !isTrifle(kept) && !hasShrunk(sum(parts.map(({ old }) => old)), kept);
}

/**
 * Whether the data `now` still lacks what the `good` copy has. Plain files of the same size do not,
 * such as a site that was built anew. But a new database is as large as a small old one.
 */
export function stillLacks(good: Content, now: Content, isDatabase: boolean): boolean {
  if (now.bytes === undefined) return true;
  return isDatabase ? !isDataBack(good, now, now) : hasShrunk(good, now);
}
