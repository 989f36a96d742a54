import { parseDuration } from "@/src/base/duration.ts";
import { bad, unlessRefused } from "@/src/base/errors.ts";

/**
 * Converts a time to Unix seconds. The input is an RFC 3339 time, Unix seconds, or a duration that
 * is subtracted from the current time.
 */
export function sinceText(text: string, nowMs: number): string {
  if (/^\d+(\.\d+)?$/.test(text)) return text;
  // Treat a date without a time as local midnight. `Date.parse` would assume UTC.
  const ms = Date.parse(/^\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00` : text);
  if (!Number.isNaN(ms) && /^\d{4}-/.test(text)) return String(ms / 1000);
  const agoNs = unlessRefused(() => parseDuration(text)) ??
    bad(`invalid time "${text}": write it like 2026-01-02T03:04, or how long ago, like 42m or 2h`);
  return Math.max(0, (nowMs - agoNs / 1e6) / 1000).toFixed(3);
}
