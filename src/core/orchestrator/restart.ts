import { NS_PER_MS } from "../../base/duration.ts";
import { DEFAULT_STOP_GRACE_NS, restartPolicyOf } from "../../model/services/defaults.ts";
import { timeMs, timeText } from "../../model/meta.ts";
import type { Service } from "../../model/services/service.ts";
import { isEvicted, type Task } from "../../model/tasks/task.ts";
import { RESUME_LABEL, resumes, runsAtMostOnce } from "../../model/tasks/task_endings.ts";
import { attemptsOf } from "../../model/tasks/task_restarts.ts";
import { RULES_LABEL } from "../../model/stacks/compose_labels.ts";
import { ownLabel, withOwnLabel } from "../../model/labels/own_labels.ts";

/** In a crash loop the restart delay grows by this factor each time, up to the limit. */
const BACKOFF_FACTOR = 2;
const BACKOFF_LIMIT_MS = 5 * 60_000;
/**
 * The number of consecutive restarts that get no backoff, because most failures are not crash
 * loops.
 */
const BACKOFF_FREE_RESTARTS = 5;
/** The backoff grows from this delay if the policy's own delay is shorter. */
const BACKOFF_BASE_MS = 1_000;
/** Maximum restart attempts within the policy's `Window`, even if `MaxAttempts` allows more. */
const MAX_ATTEMPT_TIMES = 200;
/**
 * A task that ran for this long is not considered to be in a crash loop. The Docker Engine uses the
 * same threshold when it restarts containers.
 */
const BACKOFF_RESET_MS = 10_000;
/** How long a replacement waits for its predecessor to stop, in addition to the grace period. */
const OLD_TASK_TIMEOUT_MS = 60_000;
const POLICY_KEYS = ["Condition", "Delay", "MaxAttempts", "Window"] as const;
const RESTART_LABELS = [RESUME_LABEL, RULES_LABEL];

/**
 * When a task reached its current state, in milliseconds since 1970. Uses the leader's timestamp if
 * there is one.
 */
export function stateSinceMs(task: Task): number {
  return timeMs(task.Status.AppliedAt ?? task.Status.Timestamp);
}

/**
 * Whether the service's restart policy allows a successor for a task that ended on its own. Earlier
 * attempts are counted in the task's own fields, because the history limit may have removed the
 * earlier tasks.
 */
export function mayRestart(service: Service, task: Task): boolean {
  const policy = restartPolicyOf(service.Spec);
  if (policy.Condition === "none") {
    const { State } = task.Status;
    const endedByItself = (State === "complete" || State === "failed") && !isEvicted(task);
    return resumes(service.Spec) && !endedByItself;
  }
  if (policy.Condition === "on-failure" && task.Status.State === "complete") return false;
  if (policy.MaxAttempts === 0 || !isOfVersion(service, task)) return true;
  if (policy.Window === 0) return attemptsOf(task) < policy.MaxAttempts;
  const since = stateSinceMs(task) - policy.Window / NS_PER_MS;
  return attemptTimes(task, since).length < Math.min(policy.MaxAttempts, MAX_ATTEMPT_TIMES);
}

function attemptTimes(task: Task, sinceMs: number): readonly string[] {
  return (task.AttemptTimes ?? []).filter((time) => timeMs(time) >= sinceMs);
}

/**
 * True if the service's tasks may be replaced on another node when their node is lost. Only the
 * restart condition "none" forbids this, because that condition means "run at most once".
 */
export function mayMove(service: Service): boolean {
  return !runsAtMostOnce(service.Spec);
}

export function isOfVersion(service: Service, task: Task): boolean {
  return (task.SpecVersion?.Index ?? 0) === (service.SpecVersion?.Index ?? 0);
}

/**
 * Returns the fields to set on the task that replaces the ended `task`: the restart history, and
 * the earliest time at which the replacement may start.
 */
export function restartFields(service: Service, task: Task, nowMs: number): Partial<Task> {
  const inARow = ranLong(task) ? 1 : (task.RestartCount ?? 0) + 1;
  const { MaxAttempts, Window } = restartPolicyOf(service.Spec);
  const counted = MaxAttempts > 0 && Window > 0;
  const times = isOfVersion(service, task) ? attemptTimes(task, nowMs - Window / NS_PER_MS) : [];
  return {
    Replaces: task.ID,
    RestartCount: inARow,
    Attempts: (isOfVersion(service, task) ? attemptsOf(task) : 0) + 1,
    ...(counted ? { AttemptTimes: [...times, timeText(nowMs)].slice(-MAX_ATTEMPT_TIMES) } : {}),
    NotBefore: timeText(nowMs + restartDelayMs(service, inARow)),
  };
}

/** Like {@link restartFields}, for a task that moves to another node without having failed. */
export function moveFields(service: Service, task: Task): Partial<Task> {
  return {
    Replaces: task.ID,
    ...(task.RestartCount === undefined ? {} : { RestartCount: task.RestartCount }),
    ...(attemptsOf(task) === 0 || !isOfVersion(service, task) ? {} : {
      Attempts: attemptsOf(task),
      ...(task.AttemptTimes === undefined ? {} : { AttemptTimes: task.AttemptTimes }),
    }),
  };
}

/**
 * The task with the service's rules for restarts, because its node applies them and a change of
 * them replaces no task. Returns `task` itself if it has them.
 */
export function withRestartRules(service: Service, task: Task): Task {
  const { RestartPolicy } = service.Spec.TaskTemplate ?? {};
  const old = task.Spec.RestartPolicy;
  const isSame = POLICY_KEYS.every((key) => old?.[key] === RestartPolicy?.[key]);
  if (isSame && hasRestartLabels(service, task)) return task;
  const { RestartPolicy: _, ...Spec } = task.Spec;
  const Labels = RESTART_LABELS.reduce(
    (labels, name) => withOwnLabel(labels, name, ownLabel(service.Spec.Labels, name)),
    task.ServiceAnnotations?.Labels ?? {},
  );
  return {
    ...task,
    Spec: { ...Spec, ...(RestartPolicy && { RestartPolicy }) },
    ServiceAnnotations: { ...task.ServiceAnnotations, Labels },
  };
}

const hasRestartLabels = ({ Spec }: Service, { ServiceAnnotations: own }: Task): boolean =>
  RESTART_LABELS.every((name) => ownLabel(Spec.Labels, name) === ownLabel(own?.Labels, name));

function ranLong(task: Task): boolean {
  return task.RunningAt !== undefined && (task.Status.Restarts?.InARow ?? 0) <= 1 &&
    stateSinceMs(task) - timeMs(task.RunningAt) >= BACKOFF_RESET_MS;
}

/**
 * Delay before the n-th restart in a row, in milliseconds. With `Backoff: false` in the spec, the
 * delay is constant.
 */
export function restartDelayMs(service: Service, inARow: number): number {
  const base = restartPolicyOf(service.Spec).Delay / NS_PER_MS;
  const grown = inARow - BACKOFF_FREE_RESTARTS;
  if (service.Spec.Backoff === false || grown <= 0) return base;
  const delay = Math.max(base, BACKOFF_BASE_MS) * BACKOFF_FACTOR ** grown;
  return Math.max(base, Math.min(delay, BACKOFF_LIMIT_MS));
}

/**
 * Returns the time at which a replacement gives up waiting for `task` to stop, in milliseconds
 * since 1970. The task must already have been told to stop.
 */
export function stopDeadlineMs(task: Task): number {
  const graceNs = task.Spec.ContainerSpec?.StopGracePeriod ?? DEFAULT_STOP_GRACE_NS;
  return timeMs(task.UpdatedAt) + Math.max(graceNs / NS_PER_MS, task.StopGrace?.Ms ?? 0) +
    OLD_TASK_TIMEOUT_MS;
}
