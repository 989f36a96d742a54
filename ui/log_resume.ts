import type { LogLine } from "./log_frames.ts";

/**
 * After a reconnect, the log resumes this long before its newest line. The overlap allows for clock
 * skew and for lines that arrive late from other nodes.
 */
const OVERLAP_MS = 30_000;

/**
 * Returns the `since` parameter for resuming a log after these lines. Returns undefined if no line
 * has a timestamp.
 */
export function resumeSince(lines: readonly LogLine[]): string | undefined {
  const times = lines.map(({ time }) => Date.parse(time)).filter((ms) => !Number.isNaN(ms));
  const [oldest] = times;
  if (oldest === undefined) return undefined;
  const newest = times.reduce((a, b) => Math.max(a, b));
  // Do not resume earlier than the oldest line that the page still holds. If an earlier line
  // arrived, the page could not tell whether that line is new or was already received and
  // discarded.
  return (Math.max(newest - OVERLAP_MS, oldest) / 1000).toFixed(3);
}

/**
 * The `since` value that resumes at the given event, including all events of the same millisecond.
 */
export function sinceEvent(timeNano: number): string {
  // Round down, because a later time would leave out events of this millisecond.
  return (Math.floor(timeNano / 1e6) / 1000).toFixed(3);
}

/**
 * Returns a predicate that is true for a line that is not in the `held` array. Lines without a
 * timestamp always count as new.
 */
export function isNew(held: readonly LogLine[]): (line: LogLine) => boolean {
  const known = new Set(held.map(identity));
  return (line) => line.time === "" || !known.has(identity(line));
}

function identity({ time, task, stream, text }: LogLine): string {
  return `${time} ${task} ${stream} ${text}`;
}
