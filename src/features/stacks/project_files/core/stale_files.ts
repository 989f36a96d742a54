/** Finds the files of a project that a running container does not see as they are on disk. */
import { isRollingOut, type Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { boundPaths, type DetachedMount } from "../model/stale_files.ts";
import type { StaleFile } from "../../records/model/stale_file.ts";

/** The nodes' reports by the ids of tasks. */
export type DetachedMounts = ReadonlyMap<string, readonly DetachedMount[]>;

export const specIndex = ({ SpecVersion }: Service | Task): number => SpecVersion?.Index ?? 0;

/** The running tasks, except those that an update is about to replace. */
export function lastingTasks(view: View, service: Service): Task[] {
  return [...view.tasksOfService(service.ID)].filter((task) => {
    if (task.Status.State !== "running" || task.DesiredState !== "running") return false;
    return !isRollingOut(service) || specIndex(task) === specIndex(service);
  });
}

/** The paths that have become other files since the service's containers started. */
export function replacedPaths(view: View, service: Service, detached: DetachedMounts): string[] {
  const sources = lastingTasks(view, service).flatMap((task) => {
    const targets = targetsOf(detached, task, "replaced");
    return boundPaths(task).filter(({ target }) => targets.includes(target));
  }).map(({ source }) => source);
  return [...new Set(sources)].sort();
}

/** The paths in the task's container that its node has reported for this reason. */
export const targetsOf = (
  detached: DetachedMounts,
  task: Task,
  reason: StaleFile["Reason"],
): string[] =>
  (detached.get(task.ID) ?? []).filter(({ Reason }) => Reason === reason)
    .map(({ Target }) => Target);

/** The record of one finding. It holds for the service's present spec. */
export const staleFile = (
  service: Service,
  Source: string,
  Reason: StaleFile["Reason"],
): StaleFile => ({
  Service: service.Spec.Name!,
  Spec: specIndex(service),
  Source,
  Reason,
});
