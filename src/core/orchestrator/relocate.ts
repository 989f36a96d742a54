import { timeMs, timeText } from "../../model/meta.ts";
import { relocatesUntilMs, type Task } from "../../model/tasks/task.ts";
import type { Change, View } from "../../model/view.ts";
import type { Draft } from "./draft.ts";
import { isLive } from "./slots.ts";

/** Default limit on moves per minute. Moves are limited because each one stops a healthy task. */
export const DEFAULT_MOVES_PER_MINUTE = 10;
const MINUTE_MS = 60_000;

/** A task to move, as `planRebalance` of the scheduler returns it. */
export interface Relocation {
  readonly taskId: string;
  readonly to?: string;
}

/**
 * Marks tasks for moving, at most `movesPerMinute` within a minute. The orchestrator then starts a
 * replacement for each marked task before stopping the task. Moves over the limit are returned in
 * `remaining`. Call this function again at `wakeAtMs`, with those moves or with a fresh plan.
 *
 * Skips tasks that are gone or already moving. Also skips a task that is waiting for its
 * predecessor to stop, because the task's replacement would start while the predecessor still runs.
 */
export function relocate(
  view: View,
  moves: readonly Relocation[],
  options: { readonly nowMs: number; readonly movesPerMinute?: number },
): { changes: Change[]; remaining: Relocation[]; wakeAtMs?: number } {
  const { nowMs, movesPerMinute = DEFAULT_MOVES_PER_MINUTE } = options;
  const recent = marksWithin(view, nowMs - MINUTE_MS);
  const room = Math.max(0, movesPerMinute - recent.length);
  const open = moves.filter(({ taskId }) => {
    const task = view.get("task", taskId);
    return task !== undefined && isLive(task) && task.DesiredState !== "ready" &&
      !relocatesUntilMs(task, nowMs);
  });
  const changes = open.slice(0, room).map(({ taskId, to }): Change => ({
    op: "update",
    table: "task",
    object: {
      ...view.get("task", taskId)!,
      Relocate: { At: timeText(nowMs), ...(to === undefined ? {} : { To: to }) },
    },
  }));
  const remaining = open.slice(room);
  if (remaining.length === 0) return { changes, remaining };
  const first = Math.min(nowMs, ...recent);
  return { changes, remaining, wakeAtMs: first + MINUTE_MS };
}

function marksWithin(view: View, sinceMs: number): number[] {
  const times: number[] = [];
  for (const task of view.all("task")) {
    if (task.Relocate && timeMs(task.Relocate.At) > sinceMs) times.push(timeMs(task.Relocate.At));
  }
  return times;
}

/**
 * True if a rebalance has marked the task for moving. In that case, also schedules the orchestrator
 * to run again when the mark expires.
 */
export function isRelocating(draft: Draft, task: Task): boolean {
  const untilMs = relocatesUntilMs(task, draft.nowMs);
  if (untilMs > 0) draft.wakeAt(untilMs);
  return untilMs > 0;
}
