/**
 * The rules for a service that leaves its project's node: its files are read first, and it does not
 * leave by itself while the cluster cannot store them.
 */
import type { Service } from "../services/service.ts";
import type { Task } from "../tasks/task.ts";
import type { View } from "../view.ts";
import { matchingOriginals, originalsOn } from "./originals.ts";
import type { StoredEdit } from "./stored_edits_schema.ts";

/**
 * The service's last task that has got a node, if that is the project's node and no task runs
 * elsewhere. The project's own files are then the ones that the service has last seen.
 */
export function lastTaskAtProject(view: View, service: Service): Task | undefined {
  const nodeId = service.Originals?.NodeID;
  if (!nodeId) return undefined;
  let last: Task | undefined;
  for (const task of view.tasksOfService(service.ID)) {
    if (task.NodeID === undefined || task.Status.State === "pending") continue;
    if (task.NodeID !== nodeId && task.Status.State === "running") return undefined;
    if (!last || task.CreatedAt > last.CreatedAt) last = task;
  }
  return last?.NodeID === nodeId ? last : undefined;
}

/** Whether the pending task may start on the node only after the leader has read its files. */
export function needsEditsFirst(view: View, task: Task, nodeId: string): boolean {
  const { Originals, EditsRead, ServiceID = "" } = task;
  if (!Originals || Originals.NodeID === nodeId || EditsRead === "done") return false;
  if (view.get("node", Originals.NodeID)?.Status.State !== "ready") return false;
  const service = view.get("service", ServiceID);
  const last = service && lastTaskAtProject(view, service);
  return last !== undefined && originalsOn(last.NodeID, last).length > 0;
}

/** The service's originals whose present content the cluster could not store. */
export function unstoredFiles({ StoredEdits, Originals, Spec }: Service): StoredEdit[] {
  const unstored = StoredEdits?.Files.filter(({ Obstacle }) => Obstacle !== undefined) ?? [];
  if (unstored.length === 0) return [];
  const originals = matchingOriginals(Originals, Spec.TaskTemplate?.ContainerSpec);
  return unstored.filter((edit) =>
    originals.some(({ Target, CopyID }) => Target === edit.Target && CopyID === edit.CopyID)
  );
}

/** Says which older file one of the tasks gets if it leaves the node; undefined if none does. */
export function olderFileText(
  view: View,
  tasks: readonly Task[],
  nodeId: string | undefined,
): string | undefined {
  for (const { ServiceID = "" } of tasks) {
    const service = view.get("service", ServiceID);
    const [file] = service ? unstoredFiles(service) : [];
    if (!service || !file || lastTaskAtProject(view, service)?.NodeID !== nodeId) continue;
    return `${service.Spec.Name} would get an older ${file.Source}, because it ${file.Obstacle}`;
  }
  return undefined;
}

export const UNSTORED_WAY_OUT =
  "make it smaller, or mount it without :ro and run fleet up: it is then copied as data";

/** The title of the problem of a service that has left its project's node without such a file. */
export const RUNS_ON_OLDER_FILES = "A service runs on older files of its project";
