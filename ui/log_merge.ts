import type { LogLine } from "./log_frames.ts";

/** Merges logs by time. A line without a time stays behind the line before it. */
export function mergeLogs(logs: readonly (readonly LogLine[])[]): readonly LogLine[] {
  return logs.flatMap((lines) => {
    let time = "";
    return lines.map((line) => ({ line, time: time = line.time || time }));
  }).sort((a, b) => +(a.time > b.time) - +(a.time < b.time)).map(({ line }) => line);
}
