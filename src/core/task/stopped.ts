/** The status of a task whose container is stopped at the engine, and what ends that stop. */
import { timeMs } from "../../model/meta.ts";
import { ownLabel } from "../../model/labels/own_labels.ts";
import type { Task, TaskStatus } from "../../model/tasks/task.ts";
import { RESUME_LABEL } from "../../model/tasks/task_endings.ts";
import { DOWN } from "../../model/tasks/task_restarts.ts";
import type { TaskFacts } from "./controller.ts";

/** Updaters such as Watchtower remove a container within this time after they have stopped it. */
const REPLACING_MS = 30_000;

export const stoppedStatus = (
  { PortStatus: _, Fault: __, ...status }: TaskStatus,
  StoppedAt: string,
): TaskStatus => ({
  ...status,
  Message: DOWN.exited,
  Err: 'stopped at the engine: "docker start" or "fleet start" runs it again',
  StoppedAt,
});

/** As under Compose's `restart: always`, the engine's next start ends a stop of such a task. */
export const restartsAlways = (task: Task): boolean =>
  ownLabel(task.ServiceAnnotations?.Labels, RESUME_LABEL) === "always";

export const wasStartedSince = (stoppedAt: string, facts: TaskFacts): boolean =>
  !!facts.container?.PID || !!facts.isStartAsked || (facts.startedMs ?? 0) > timeMs(stoppedAt);

/**
 * - `started`: a person has started the container or tried to, and it has passed no check yet.
 * - `over`: the rules for an ended program apply again.
 * - `pruned`: the stop holds, and needs a new container.
 */
export type StopEnd = "started" | "over" | "pruned";

/** Undefined while the stop holds. */
export function endOfStop(
  task: Task,
  stoppedAt: string,
  facts: TaskFacts,
  nowMs: number,
): StopEnd | undefined {
  if (facts.container?.PID || facts.isStartAsked) return "started";
  if (!facts.container) return nowMs - timeMs(stoppedAt) < REPLACING_MS ? "over" : "pruned";
  const resumes = restartsAlways(task) && (facts.engineBeganMs ?? 0) > timeMs(stoppedAt);
  return resumes || facts.isReplaced || wasStartedSince(stoppedAt, facts) ? "over" : undefined;
}
