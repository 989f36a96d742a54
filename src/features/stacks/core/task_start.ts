import { timeMs } from "../../../model/meta.ts";
import type { Task } from "../../../model/task.ts";
import { isUp } from "../../../model/task_restarts.ts";

/** When the task's present or last run began. */
export const startedMs = ({ RunningAt, Status }: Task): number =>
  timeMs(Status.Restarts && isUp(Status) ? Status.Timestamp : RunningAt ?? Status.Timestamp);
