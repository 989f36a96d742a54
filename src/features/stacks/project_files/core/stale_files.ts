/**
 * Finds the files of a project that a running container does not see as they are on disk, and words
 * their problems.
 */
import { isRollingOut, type Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { boundPaths, type DetachedMount } from "../model/stale_files.ts";
import type { StaleFile } from "../../records/model/stale_file.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import type { Problem } from "@/src/model/problem.ts";
import { currentVersion } from "../../versions/core/history.ts";

/** The nodes' reports by the ids of tasks. */
export type DetachedMounts = ReadonlyMap<string, readonly DetachedMount[]>;

const specIndex = ({ SpecVersion }: Service | Task): number => SpecVersion?.Index ?? 0;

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

/**
 * One problem for each service and reason. A finding ends with a change of its service, so a
 * deployment ends its problem at once.
 */
export function* staleFileProblems(view: View): Iterable<Problem> {
  for (const { ID: stack, StaleFiles = [] } of view.all("stack")) {
    const groups = Map.groupBy(StaleFiles, (file) => `${file.Service} ${file.Reason}`);
    for (const files of groups.values()) {
      const { Service: name, Spec: foundAtIndex, Reason } = files[0]!;
      const service = view.byName("service", name);
      if (!service || specIndex(service) !== foundAtIndex) continue;
      const paths = files.map(({ Source }) => Source).join(", ");
      yield {
        Severity: "warning",
        Subject: name,
        Page: `#/service/${service.ID}`,
        ...(Reason === "copy" ? copyTexts(view, stack, paths) : replacedTexts(name, paths)),
      };
    }
  }
}

type Texts = Pick<Problem, "Kind" | "Title" | "Sentence" | "WayOut">;

function copyTexts(view: View, stack: string, paths: string): Texts {
  const { Path = "", Origin } = currentVersion(view, stack)?.Folder ?? {};
  const folder = `${Path} on ${nameOfNode(view, Origin?.Node ?? "")}`;
  return {
    Kind: "file-differs",
    Title: "A service does not have its project's files",
    Sentence: `it runs on a copy that differs from ${paths}`,
    WayOut: `once the project's files are as you want them, run fleet up in ${folder}`,
  };
}

const replacedTexts = (name: string, paths: string): Texts => ({
  Kind: "file-replaced",
  Title: "A service has files that were replaced",
  Sentence: `it does not see the new ${paths}, and still has what was there at its start`,
  WayOut: `run fleet up in the project's folder, or: fleet restart ${shellWord(name)}`,
});
