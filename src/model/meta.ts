/** The fields that all stored objects and specs share, and the format of stored times. */
import { type Infer, int, labels, obj, opt, str } from "./json.ts";

/**
 * An object's version: the raft index of its last change. A write is refused unless it is based on
 * the current version.
 */
export const Version = obj({ Index: int });
export type Version = Infer<typeof Version>;

/** The first fields of every stored object. Times are RFC 3339 in UTC, set by the leader. */
export const metaFields = { ID: str, Version, CreatedAt: str, UpdatedAt: str };

/** The first fields of every spec. */
export const annotationFields = { Name: opt(str), Labels: opt(labels) };

export const Driver = obj({ Name: opt(str), Options: opt(labels) });
export type Driver = Infer<typeof Driver>;

/** Go's zero time, which Docker shows for an unset time. */
export const ZERO_TIME = "0001-01-01T00:00:00Z";

/**
 * Caches the last formatted time: formatting is slow, and all changes of a log entry share one
 * timestamp.
 */
let last = { ms: NaN, text: "" };

/** Formats milliseconds since 1970 as an RFC 3339 string, the format of stored times. */
export function timeText(ms: number): string {
  if (ms !== last.ms) last = { ms, text: new Date(ms).toISOString() };
  return last.text;
}

/** Converts a stored time to milliseconds since 1970. Returns 0 for `undefined` and `ZERO_TIME`. */
export function timeMs(text: string | undefined): number {
  if (text === undefined || text === ZERO_TIME) return 0;
  return Date.parse(text);
}

/** The fields that every object has, in the order of Docker's answers. */
export function metaOf(
  { ID, Version, CreatedAt, UpdatedAt }: Record<keyof typeof metaFields, unknown>,
) {
  return { ID, Version, CreatedAt, UpdatedAt };
}

/** A stored time without its seconds, such as `2026-03-01 14:05 UTC`. */
export function minuteText(time: string): string {
  const inUtc = timeText(timeMs(time) || 0);
  return `${inUtc.slice(0, 16).replace("T", " ")} UTC`;
}
