import { parseDuration } from "../src/base/duration.ts";

/**
 * Converts a time to Unix seconds. The input is an RFC 3339 time, Unix seconds, or a duration that
 * is subtracted from the current time.
 */
export function sinceText(text: string, nowMs: number): string {
  if (/^\d+(\.\d+)?$/.test(text)) return text;
  // Treat a date without a time as local midnight. `Date.parse` would assume UTC.
  const ms = Date.parse(/^\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00` : text);
  if (!Number.isNaN(ms) && /^\d{4}-/.test(text)) return String(ms / 1000);
  return Math.max(0, (nowMs - parseDuration(text) / 1e6) / 1000).toFixed(3);
}
