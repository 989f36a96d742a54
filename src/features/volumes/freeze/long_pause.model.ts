/** The warning about a backup or a copy that has kept an app's containers frozen for long. */
import { humanDuration } from "@/src/base/duration.ts";

/** After this time, visitors' requests begin to time out. */
export const LONG_PAUSE_MS = 30_000;

/** `work` is the sentence's subject, such as "the last backup". Undefined for a short pause. */
export function longPauseText(work: string, pauseMs: number = 0): string | undefined {
  if (pauseMs <= LONG_PAUSE_MS) return undefined;
  const duration = humanDuration(pauseMs).toLowerCase();
  return `${work} paused the app for ${duration}, to read each changed file whole`;
}
