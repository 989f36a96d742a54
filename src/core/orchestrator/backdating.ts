/**
 * Keeps the order of events after the cluster's clock was set back. Many rules compare a task's
 * `CreatedAt` with that of other tasks, with a node's loss or with the start of a deployment.
 */
import { timeText } from "../../model/meta.ts";
import type { Change } from "../../model/view.ts";
import { MAX_TOUCHED } from "./draft.ts";
import type { Situation } from "./outcome.ts";
import { newestFirst } from "./slots.ts";

/**
 * The changes that date the service's tasks before now; none unless a task is from the future. The
 * oldest task comes first, so that the order also holds while only some of the changes are stored.
 */
export function backdateTasks({ view, nowMs }: Situation, serviceId: string): Change[] {
  const tasks = [...view.tasksOfService(serviceId)];
  const now = timeText(nowMs);
  if (tasks.every(({ CreatedAt }) => CreatedAt <= now)) return [];
  const changes: Change[] = [];
  for (const [index, task] of tasks.sort(newestFirst).entries()) {
    const createdAt = timeText(nowMs - 1 - index);
    if (task.CreatedAt < createdAt) break;
    changes.push({ op: "update", table: "task", object: task, createdAt });
  }
  return changes.reverse().slice(0, MAX_TOUCHED);
}
