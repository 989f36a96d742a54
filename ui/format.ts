/**
 * Formats the age of a timestamp (ms since 1970) as `3 s`, `5 min`, `2 h` or `4 d`; `never` for 0.
 */
import { shortId } from "@/src/base/ids.ts";
export function ago(ms: number, now = Date.now()): string {
  if (ms === 0) return "never";
  return span(Math.max(0, now - ms));
}

export function span(ms: number): string {
  const s = Math.round(ms / 1000);
  if (s < 90) return `${s} s`;
  const min = Math.round(s / 60);
  if (min < 90) return `${min} min`;
  const h = Math.round(min / 60);
  return h < 48 ? `${h} h` : `${Math.round(h / 24)} d`;
}

export function bytes(n: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let i = 0;
  let value = n;
  for (; value >= 1024 && i < units.length - 1; i++) value /= 1024;
  return `${value >= 100 || i === 0 ? Math.round(value) : value.toFixed(1)} ${units[i]}`;
}

export function cpus(nano: number): string {
  const value = nano / 1e9;
  // Below 0.1 CPU, show three decimals, because idle programs use only a few thousandths of a CPU.
  const text = value < 0.1 ? String(Number(value.toFixed(3))) : value.toFixed(2);
  return `${Number.isInteger(value) ? value : text} CPU`;
}

export { shortId } from "@/src/base/ids.ts";

/** The name of a task, such as `web.3`. */
export function taskLabel(
  task: { readonly id: string; readonly serviceName: string; readonly slot: number },
): string {
  return task.slot > 0 ? `${task.serviceName}.${task.slot}` : task.serviceName || shortId(task.id);
}

/** The time of day, in the browser's time zone like all times in the dashboard. */
export function clockTime(ms: number): string {
  return new Date(ms).toLocaleTimeString("en-GB");
}

export function dateTime(ms: number): string {
  // The Swedish locale formats dates as ISO 8601.
  return `${new Date(ms).toLocaleDateString("sv-SE")} ${clockTime(ms)}`;
}

const UTC_TIME = /\b(?:(\d{4}-\d\d-\d\d) )?(\d\d:\d\d(?::\d\d)?) UTC\b/g;

/** Converts the UTC times in a message from the cluster to the browser's time zone. */
export function inLocalTime(sentence: string, now = Date.now()): string {
  const today = new Date(now).toISOString().slice(0, 10);
  return sentence.replaceAll(UTC_TIME, (_, day: string | undefined, time: string) => {
    const ms = Date.parse(`${day ?? today}T${time}Z`);
    const local = day ? dateTime(ms) : clockTime(ms);
    const hasSeconds = time.length > "00:00".length;
    return hasSeconds ? local : local.slice(0, -":00".length);
  });
}

/** The time of a log line, with milliseconds. */
export function preciseTime(text: string): string {
  const ms = Date.parse(text);
  return Number.isNaN(ms) ? text : `${clockTime(ms)}.${String(ms % 1000).padStart(3, "0")}`;
}

/** `1 node`, `2 nodes`. */
export const counted = (n: number, noun: string): string => `${n} ${noun}${n === 1 ? "" : "s"}`;

/**
 * Removes escape sequences and other control characters except tabs and line feeds, because logs
 * are shown as plain text.
 */
export function plain(text: string): string {
  return text
    // deno-lint-ignore no-control-regex -- the pattern removes these characters
    .replaceAll(/\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(\x07|\x1b\\)|\x1b[ -/]*./g, "")
    // deno-lint-ignore no-control-regex -- the pattern removes these characters
    .replaceAll(/[\x00-\x08\x0b-\x1f\x7f]/g, "");
}
