/** When a node starts a task's container again, instead of ending the task. */
import { LONG_RUN_MS } from "../../model/tasks/task_restarts.ts";
import { NS_PER_MS } from "../../base/duration.ts";
import { followsCompose } from "../../model/stacks/compose_labels.ts";
import { restartPolicyOf } from "../../model/services/defaults.ts";
import { timeMs, timeText } from "../../model/meta.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { Restarts, Task, TaskStatus } from "../../model/tasks/task.ts";
import { runsAtMostOnce } from "../../model/tasks/task_endings.ts";
import { keepsUnhealthy } from "../../model/tasks/task_health.ts";
import { type Exit, exitSentence, isSuccess } from "./controller.ts";

/** Docker's back-off: the pause doubles up to a limit, and a long run resets it. */
const FIRST_PAUSE_MS = 100;
const MAX_PAUSE_MS = 60_000;

export const specOf = ({ Spec, ServiceAnnotations }: Task): ServiceSpec => ({
  Labels: ServiceAnnotations?.Labels ?? {},
  TaskTemplate: Spec,
});

/** Whether the restart policy asks for another run. Without a manager, `Window` is not applied. */
export function policyRestarts(task: Task, exit: Exit, restarts: Restarts | undefined): boolean {
  if (exit.interrupted) return !runsAtMostOnce(specOf(task));
  const { Condition, MaxAttempts } = restartPolicyOf(specOf(task));
  if (Condition === "none" || (Condition === "on-failure" && isSuccess(exit))) return false;
  return MaxAttempts === 0 || (task.Attempts ?? 0) + (restarts?.Count ?? 0) < MaxAttempts;
}

/** Whether a reboot or a restart of the engine has ended the program. */
const isOutage = ({ interrupted, byPerson }: Exit): boolean => !!interrupted && !byPerson;

/** Whether the node restarts the container even while a manager could make a new task. */
export function isNodesBusiness(task: Task, exit: Exit): boolean {
  if (isOutage(exit)) return true;
  const { MaxAttempts, Window } = restartPolicyOf(specOf(task));
  return followsCompose(task.ServiceAnnotations?.Labels) && !exit.unhealthy &&
    (MaxAttempts === 0 || Window === 0);
}

/** The record after a run that began at `Timestamp`. An interruption is no crash. */
export function afterRun(
  { Restarts: before, Timestamp }: Pick<TaskStatus, "Timestamp"> & {
    readonly Restarts?: Restarts | undefined;
  },
  exit: Exit,
  nowMs: number,
): Restarts | undefined {
  if (exit.interrupted) return before;
  const RanMs = Math.max(0, Math.round(nowMs - timeMs(Timestamp)));
  return {
    Count: before?.Count ?? 0,
    InARow: RanMs >= LONG_RUN_MS ? 1 : (before?.InARow ?? 0) + 1,
    At: timeText(nowMs),
    RanMs,
    ...(isSuccess(exit) ? {} : { Err: exitSentence(exit) }),
    ...(exit.code !== 0 && { ExitCode: exit.code }),
  };
}

/** The record after a start. */
export const afterStart = (before: Restarts | undefined, exit: Exit): Restarts | undefined =>
  before && !exit.interrupted ? { ...before, Count: before.Count + 1 } : before;

/** The back-off, or the policy's delay if that is longer. Compose's rules have no default delay. */
export function pauseMs(task: Task, exit: Exit, restarts: Restarts | undefined): number {
  const delayNs = followsCompose(task.ServiceAnnotations?.Labels)
    ? task.Spec.RestartPolicy?.Delay ?? 0
    : isOutage(exit)
    ? 0
    : restartPolicyOf(specOf(task)).Delay;
  const inARow = exit.interrupted ? 1 : restarts?.InARow ?? 1;
  return Math.max(delayNs / NS_PER_MS, Math.min(FIRST_PAUSE_MS * 2 ** (inARow - 1), MAX_PAUSE_MS));
}

/** Whether the task serves again right after the shortest pause. */
export const isBrief = (task: Task, exit: Exit, restarts: Restarts | undefined): boolean =>
  keepsUnhealthy(task.Spec.ContainerSpec) && pauseMs(task, exit, restarts) === FIRST_PAUSE_MS;
