export { ellipsis } from "@/src/base/template/functions.ts";
export { shortId } from "@/src/base/ids.ts";
import { humanDuration } from "@/src/base/duration.ts";

/** Capitalises a word: `running` becomes `Running`. */
export function title(word: string): string {
  return word.slice(0, 1).toUpperCase() + word.slice(1);
}

/** Age of a stored time, such as `5 minutes ago`; empty when the time is unset or invalid. */
export function ago(time: string | undefined, nowMs: number): string {
  const ms = Date.parse(time ?? "");
  if (Number.isNaN(ms) || ms <= 0) return "";
  return `${humanDuration(Math.max(0, nowMs - ms))} ago`;
}

/** `k=v,k2=v2`, sorted by key. */
export function labelsText(labels: Readonly<Record<string, string>> | undefined): string {
  return Object.entries(labels ?? {}).sort(([a], [b]) => a < b ? -1 : 1)
    .map(([key, value]) => `${key}=${value}`).join(",");
}

/** A size in powers of 1024 with up to four significant digits, such as `512MiB`. */
export function bytesText(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let value = bytes;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${Number(value.toPrecision(4))}${units[unit]}`;
}

/** Converts an ISO time to the format of Docker's client, `2026-11-20 22:51:03.1 +0000 utc`. */
export function timeText(time: string | undefined): string {
  const match = /^(\d{4}-\d\d-\d\d)T(\d\d:\d\d:\d\d(?:\.\d*[1-9])?)\.?0*Z$/.exec(time ?? "");
  return match ? `${match[1]} ${match[2]} +0000 utc` : time ?? "";
}

/** How long a certificate is still valid, or how long ago it expired. */
export function lifeText(expiry: string, daysLeft: number): string {
  const days = (n: number) => n === 1 ? "1 day" : `${n} days`;
  const when = timeText(expiry);
  // `daysLeft` is rounded down, so it is -1 for the whole first day after the expiry.
  if (daysLeft === -1) return `expired less than a day ago (${when})`;
  if (daysLeft < 0) return `expired ${days(-daysLeft - 1)} ago (${when})`;
  return `${days(daysLeft)} left (until ${when})`;
}
