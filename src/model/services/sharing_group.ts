/**
 * Finds the services and tasks that share namespaces or volumes, and so must run on one node. The
 * services that are linked in this way are "mates", and form a "group".
 */
import { modeOf, type Service } from "./service.ts";
import type { ServiceSpec } from "./service_spec.ts";
import { MAX_SHARING, memberNames, ownerNames } from "./sharing.ts";
import type { Task } from "../tasks/task.ts";
import type { View } from "../view.ts";
import { isDown } from "../tasks/task_restarts.ts";
import { originalOf } from "./one_off.ts";

const stackOf = ({ Labels }: ServiceSpec): string => Labels?.["com.docker.stack.namespace"] ?? "";

export const isSameStack = (a: ServiceSpec, b: ServiceSpec): boolean => stackOf(a) === stackOf(b);

/** Whether `member` may join `owner`: both name each other, and they are in one stack. */
export const admits = (owner: ServiceSpec, member: ServiceSpec): boolean =>
  isSameStack(owner, member) &&
  memberNames(owner).includes(originalOf(member.Labels) ?? member.Name ?? "") &&
  ownerNames(member.TaskTemplate).includes(owner.Name ?? "");

export const isOnEveryNode = ({ Spec }: Service): boolean => modeOf(Spec).startsWith("global");

/**
 * The other services with which `spec` shares, directly or through services that `counts` accepts.
 */
export function matesOf(
  view: View,
  spec: ServiceSpec,
  counts: (service: Service) => boolean = () => true,
): Service[] {
  const mates = new Set<Service>();
  const visit = (from: ServiceSpec): void => {
    for (const name of [...ownerNames(from.TaskTemplate), ...memberNames(from)]) {
      const other = name === spec.Name ? undefined : view.byName("service", name);
      if (!other || !counts(other)) continue;
      if (admits(from, other.Spec) || admits(other.Spec, from)) mates.add(other);
    }
  };
  visit(spec);
  // The loop also visits the mates that it adds.
  for (const mate of mates) {
    if (mates.size <= MAX_SHARING) visit(mate.Spec);
  }
  return [...mates];
}

/**
 * The lowest replica number (slot) of the service. As in Compose, members join that replica.
 * Undefined if the service has no task with a slot.
 */
export function firstSlot(view: View, service: Service): number | undefined {
  let first: number | undefined;
  for (const { Slot, DesiredState } of view.tasksOfService(service.ID)) {
    if (Slot !== undefined && DesiredState !== "remove") first = Math.min(first ?? Slot, Slot);
  }
  return first;
}

/** The service's tasks that belong to its group: all of a member, and an owner's first replica. */
export function groupedTasks(view: View, service: Service): Task[] {
  const isMember = ownerNames(service.Spec.TaskTemplate).length > 0;
  const first = firstSlot(view, service);
  return [...view.tasksOfService(service.ID)]
    .filter(({ Slot, DesiredState }) => DesiredState !== "remove" && (isMember || Slot === first));
}

/**
 * The services that must be on the task's node, with its own, sorted by id. Empty if the task
 * shares with no other service, which is the usual case.
 */
export function groupOf(view: View, task: Task): Service[] {
  const service = view.get("service", task.ServiceID ?? "");
  if (!service || isOnEveryNode(service)) return [];
  const mates = matesOf(view, service.Spec, (other) => !isOnEveryNode(other));
  if (mates.length === 0) return [];
  const isMember = ownerNames(service.Spec.TaskTemplate).length > 0;
  if (!isMember && task.Slot !== (firstSlot(view, service) ?? 1)) return [];
  return [service, ...mates].sort((a, b) => a.ID < b.ID ? -1 : 1);
}

/** The tasks of an owner among which a member finds its container, newest first. */
export function ownerTasks(view: View, owner: Service): Task[] {
  const first = firstSlot(view, owner);
  return [...view.tasksOfService(owner.ID)]
    .filter(({ Slot, DesiredState }) => Slot === first && DesiredState !== "remove")
    .sort((a, b) => a.CreatedAt + a.ID < b.CreatedAt + b.ID ? 1 : -1);
}

/** Whether the task's container has started, and is meant to run. */
const isStarted = ({ Status, DesiredState }: Task): boolean =>
  (DesiredState === "running" || DesiredState === "complete") &&
  (Status.State === "running" || (Status.State === "starting" && hasProcess(Status)));

/**
 * Whether a starting task's container has a process. A task that reuses an old container
 * ("revived") has the container's id from the beginning, so only the process id shows it.
 */
const hasProcess = ({ ContainerStatus, RevivedAt }: Task["Status"]): boolean =>
  RevivedAt ? !!ContainerStatus?.PID : !!ContainerStatus;

/** Whether members can join the namespaces of the task's container. */
export const hasNamespaces = (task: Task): boolean => isStarted(task) && !isDown(task.Status);

/** Whether members can mount the volumes of the task's container. */
export const hasVolumes = (task: Task): boolean =>
  isStarted(task) || task.Status.State === "complete";
