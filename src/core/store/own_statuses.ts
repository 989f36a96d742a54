/**
 * Without a leader, nothing stores that a task has stopped. A manager learns that of its own
 * machine from its agent, so that its answers do not call such a task running.
 */
import type { TaskStatus } from "../../model/tasks/task.ts";
import { isUp } from "../../model/tasks/task_restarts.ts";
import type { View } from "../../model/view.ts";
import { Transaction } from "./transaction.ts";

/**
 * The view with newer statuses for tasks that it has as running. It stores nothing.
 * @param statuses by the task's id
 */
export function withOwnStatuses(
  view: View,
  statuses: ReadonlyMap<string, TaskStatus> | undefined,
  nowMs: number,
): View {
  if (!statuses?.size) return view;
  const corrected = new Transaction(view, nowMs);
  for (const [id, Status] of statuses) {
    const task = view.get("task", id);
    if (task && isUp(task.Status)) corrected.update("task", { ...task, Status });
  }
  return corrected;
}
