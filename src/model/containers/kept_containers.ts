/**
 * Kept containers, and the lives of their tasks. An ended task is marked `Kept`, and its state
 * starts over when it runs again.
 */
import { followsCompose } from "../stacks/compose_labels.ts";
import { isJobMode, modeOf, type Service } from "../services/service.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import { isStopped } from "../services/stopped.ts";
import type { Task, TaskStatus } from "../tasks/task.ts";
import { compareStates, type TaskState } from "../tasks/task_state.ts";
import type { View } from "../view.ts";

export const keepsContainers = (spec: ServiceSpec): boolean =>
  followsCompose(spec.Labels) && !isJobMode(modeOf(spec));

/**
 * Whether a restart may stop the service's container and start the same one again. It may not with
 * the order `start-first`, which asks for a new container before the old one stops.
 */
export const restartsInPlace = (spec: ServiceSpec): boolean =>
  keepsContainers(spec) && spec.UpdateConfig?.Order !== "start-first";

export const hasContainer = ({ Status }: Task): boolean => !!Status.ContainerStatus?.ContainerID;

/**
 * Whether the task is no longer wanted, and its record stays only to keep its container for a later
 * start. How such a task ended says nothing about its service.
 */
export const isKeptForLaterStart = ({ Kept, DesiredState }: Task): boolean =>
  Kept === true && DesiredState === "remove";

/**
 * The desired state that people see. The kept task of a stopped service shows `shutdown`, because
 * it is not about to be removed. A task that has ended by itself keeps `remove`, or clients would
 * take its result for that of the service.
 */
export function shownDesiredState(view: View, task: Task): TaskState {
  if (!isKeptForLaterStart(task)) return task.DesiredState;
  const hasEndedByItself = ["complete", "failed", "rejected"].includes(task.Status.State);
  if (hasEndedByItself) return task.DesiredState;
  const service = view.get("service", task.ServiceID ?? "");
  return service && isStopped(service.Spec) ? "shutdown" : task.DesiredState;
}

/** Whether the service was created as a stopped one, and gets its containers without a start. */
export const isOnlyCreated = (
  { Spec, PreviousSpec }: Pick<Service, "Spec" | "PreviousSpec">,
): boolean =>
  PreviousSpec === undefined && isStopped(Spec) && keepsContainers(Spec) && !Spec.Mode?.Global;

/** Whether `a` is from a later life of its task than `b`. */
export const isLaterLife = (a: TaskStatus, b: TaskStatus): boolean =>
  (a.RevivedAt ?? "") > (b.RevivedAt ?? "");

/** Orders the statuses of one task: by life, and within a life by state. */
export function compareStatuses(a: TaskStatus, b: TaskStatus): number {
  if (isLaterLife(a, b)) return 1;
  if (isLaterLife(b, a)) return -1;
  return compareStates(a.State, b.State);
}
