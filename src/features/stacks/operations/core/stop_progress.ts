/** Decides whether a service has stopped, still needs time, or has failed to stop. */
import { NS_PER_MS } from "@/src/base/duration.ts";
import { presentTasks } from "@/src/core/orchestrator/readiness.ts";
import { isLive } from "@/src/core/orchestrator/slots.ts";
import { DEFAULT_STOP_GRACE_NS } from "@/src/model/services/defaults.ts";
import { timeMs } from "@/src/model/meta.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { TaskSpec } from "@/src/model/services/service_spec.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { isOnNode } from "@/src/model/tasks/task_transitions.ts";
import type { View } from "@/src/model/view.ts";
import type { NewOperation, Target, Verdict } from "../operation.model.ts";
import { describeReplica, verdict } from "./verdict.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { Moment } from "./moment.ts";

/** Time for a stop beyond its grace period and its hook. */
const STOP_MARGIN_MS = 120_000;

/** A stop is done when no task of the service can run any more. */
export function stopProgress(
  { view, isPast }: Moment,
  operation: NewOperation,
  target: Target,
): Verdict {
  const { ID, Name, Changed: wasStoppedByOperation, Since } = target;
  const service = view.get("service", ID);
  const tasks = [...view.tasksOfService(ID)];
  // The spec is not marked as stopped. Either somebody has undone the stop, or none was needed.
  if (service && !isStopped(service.Spec)) {
    return wasStoppedByOperation
      ? verdict("failed", `${Name} was started again meanwhile`)
      : verdict("met");
  }
  // A task without a node can still get one, until the orchestrator has seen the stop.
  const remaining = presentTasks(view, ID)[0] ??
    tasks.find((task) => isLive(task) && !task.NodeID && !task.CreateOnly);
  if (remaining) {
    return isPast(timeMs(Since) + stopLimitMs(remaining.Spec, operation.GraceSeconds))
      ? verdict("failed", `tasks of ${Name} have not stopped: see "fleet doctor"`)
      : verdict("waiting");
  }
  return hookVerdict(view, operation, target, service, tasks);
}

/** Reports a hook that has failed during the stop. Only Compose's commands fail because of it. */
function hookVerdict(
  view: View,
  operation: NewOperation,
  { Since }: Target,
  service: Service | undefined,
  tasks: readonly Task[],
): Verdict {
  // `Fault.Hook` says why a hook of the task, such as `pre_stop`, has failed.
  const withFailedHook = tasks.find(({ Status }) =>
    Status.Fault?.Hook && timeMs(Status.AppliedAt) >= timeMs(Since)
  );
  if (!withFailedHook || !service || operation.Kills) return verdict("met");
  const { name } = describeReplica(view, service, { State: "stopped", Task: withFailedHook.ID });
  const line = `${name} has stopped, but its ${withFailedHook.Status.Fault!.Hook}`;
  return operation.AsCompose
    ? verdict("failed", `${line}; repeat the command to go on`)
    : verdict("met", line);
}

export const graceMs = (spec: TaskSpec | undefined): number =>
  (spec?.ContainerSpec?.StopGracePeriod ?? DEFAULT_STOP_GRACE_NS) / NS_PER_MS;

/**
 * The longest time that the stop of a task may take. Its `pre_stop` hook comes first, and may take
 * as long as the container's own grace period.
 * @param seconds the grace period that the person has given for this stop
 */
export const stopLimitMs = (spec: TaskSpec | undefined, seconds = 0): number =>
  Math.round(graceMs(spec) + Math.max(graceMs(spec), seconds * 1000)) + STOP_MARGIN_MS;

/** Warnings about the nodes that are down and may still run the service. */
export const lostNodes = (view: View, id: string): string[] =>
  [...view.tasksOfService(id)].filter(({ Status }) => isOnNode(Status.State))
    .flatMap(({ NodeID = "" }) => view.get("node", NodeID) ?? [])
    .filter(({ Status }) => Status.State === "down")
    .map((node) => `node ${nodeName(node)} is down: it stops its tasks when it is back`);
