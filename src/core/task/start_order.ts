/** After a reboot, a task waits for the services that it depends on while they come up. */
import {
  dependenciesOf,
  isOptional,
  type ServiceDependency,
} from "../../model/services/dependencies.ts";
import { dataNames } from "../../model/data/task_data.ts";
import { timeMs } from "../../model/meta.ts";
import { ownerNames } from "../../model/services/sharing.ts";
import type { Task } from "../../model/tasks/task.ts";
import { poorHealth } from "../../model/tasks/task_health.ts";
import { DOWN, isUp } from "../../model/tasks/task_restarts.ts";
import type { View } from "../../model/view.ts";
import { specOf } from "./restart.ts";

/** The services that must run first. A job that has prepared the task does not run again. */
export const forerunners = (task: Task): ServiceDependency[] => [
  ...dependenciesOf(specOf(task))
    .filter(({ condition }) => condition !== "service_completed_successfully"),
  ...ownerNames(task.Spec).map((name) => ({ name, condition: "service_started" as const })),
];

/**
 * Whether the task goes ahead when many start at once. Visitors wait for a task with a port or with
 * data, and a task with forerunners has waited already.
 */
export function startsFirst(task: Task): boolean {
  const ports = task.EndpointSpec?.Ports ?? [];
  return ports.length > 0 || dataNames(task).length > 0 || forerunners(task).length > 0;
}

const isComing = ({ DesiredState, Status }: Task): boolean =>
  (DesiredState === "ready" || DesiredState === "running") && Status.State !== "complete" &&
  Status.Message !== DOWN.exited;

/**
 * The names of the task's forerunners that should run, and have no ready task yet. A stopped or
 * removed service holds up nothing.
 */
export function awaitedNames(
  task: Task,
  tasksOf: (service: string) => Iterable<Task>,
  isStale: (task: Task) => boolean = () => false,
): string[] {
  return forerunners(task).filter(({ name, condition }) => {
    const coming = [...tasksOf(name)].filter(isComing);
    const isReady = (other: Task) =>
      isUp(other.Status) && !isStale(other) &&
      (condition !== "service_healthy" || !poorHealth(other.Status) ||
        poorHealth(other.Status) === "unhealthy" && isOptional(specOf(task), name));
    return coming.length > 0 && !coming.some(isReady);
  }).map(({ name }) => name);
}

/** The services that tasks wait for, by the task's id. */
export type Awaited = Readonly<Record<string, readonly string[]>>;

/** A node becomes ready with its hello, and its first statuses follow within this time. */
const FIRST_REPORT_MS = 5_000;

/** The leader's answer to a rebooted node. A node without a session may have lost its power, too. */
export function awaitedOnNode(view: View, nodeId: string, nowMs: number): Awaited {
  const tasksOf = (name: string) => view.tasksOfService(view.byName("service", name)?.ID ?? "");
  const isStale = ({ NodeID = "", Status }: Task) => {
    const node = view.get("node", NodeID);
    if (node?.Status.State !== "ready") return true;
    const sinceMs = timeMs(node.UpdatedAt);
    return NodeID !== nodeId && nowMs - sinceMs < FIRST_REPORT_MS &&
      timeMs(Status.AppliedAt) < sinceMs;
  };
  return Object.fromEntries(
    [...view.tasksOfNode(nodeId)].flatMap((task) => {
      const names = awaitedNames(task, tasksOf, isStale);
      return names.length > 0 ? [[task.ID, names]] : [];
    }),
  );
}
