/**
 * Decides which edits of a project's files the cluster stores, and records them. A service's
 * `StoredEdits` follow its container on the project's node. While it runs elsewhere, they stay as
 * they are, because they may be all that is left of the edits.
 */
import type { Transaction } from "@/src/core/store/transaction.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import type { FileKind } from "@/src/model/files/file_versions.ts";
import type { Problem } from "@/src/model/problem.ts";
import {
  lastTaskAtProject,
  RUNS_ON_OLDER_FILES,
  UNSTORED_WAY_OUT,
  unstoredFiles,
} from "@/src/model/project_files/leaving_files.ts";
import { EDIT_LABEL, editIds, editsOfNextTask } from "@/src/model/project_files/stored_edits.ts";
import type { StoredEdits } from "@/src/model/project_files/stored_edits_schema.ts";
import type { Service } from "@/src/model/services/service.ts";
import { standbyOf } from "@/src/model/stacks/standby.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { compareStates, isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { stackOf } from "../../records/core/stack_services.ts";

export const hasStandby = (view: View, service: Service): boolean =>
  standbyOf(view, stackOf(service)) !== undefined;

/** The service's last task on the project's node, if its edits may need a change. */
export function taskToFollow(view: View, service: Service): Task | undefined {
  if (!service.Originals?.Files.length || service.OneOff) return undefined;
  // The files of a cluster with one node have nowhere to go.
  if (view.count("node") === 1 && !service.StoredEdits) return undefined;
  return lastTaskAtProject(view, service);
}

/** The tasks that get no node until their project's files have been read. */
export const tasksAwaitingEdits = (view: View, service: Service): Task[] =>
  [...view.tasksOfService(service.ID)]
    .filter(({ EditsRead, Status }) => EditsRead === "wanted" && Status.State === "pending");

/** Lets these tasks get their nodes. */
export function releaseTasks(tx: Transaction, tasks: readonly Task[]): void {
  for (const { ID } of tasks) {
    const task = tx.get("task", ID);
    if (task?.EditsRead === "wanted") tx.update("task", { ...task, EditsRead: "done" });
  }
}

/** Creates the secret or config with one piece of an edit. */
export function createPiece(
  tx: Transaction,
  kind: FileKind,
  { id, service, data }: { readonly id: string; readonly service: Service; readonly data: string },
): void {
  const Labels = { [EDIT_LABEL]: service.Spec.Name ?? "" };
  tx.create(kind, { ID: id, Spec: { Name: `fleet_edit.${id}`, Labels, Data: data } });
}

/** Replaces a service's edits, and those of its tasks that still wait for a node. */
export function recordEdits(tx: Transaction, serviceId: string, edits?: StoredEdits): void {
  const found = tx.get("service", serviceId);
  const next = edits?.Files.length ? edits : undefined;
  if (!found || isSameJson(found.StoredEdits, next)) return;
  const service = withEdits(found, next);
  tx.update("service", service);
  for (const task of [...tx.tasksOfService(serviceId)]) {
    const isWaiting = compareStates(task.Status.State, "assigned") < 0;
    if (isWaiting) tx.update("task", withEdits(task, editsOfNextTask(service)));
  }
}

function withEdits<O extends Service | Task>(object: O, edits: StoredEdits | undefined): O {
  const { StoredEdits: _, ...rest } = object;
  return (edits ? { ...rest, StoredEdits: edits } : rest) as O;
}

/** The secrets and configs with edits that no service or task needs any more. */
export function unusedPieces(view: View): { kind: FileKind; id: string }[] {
  const pieces = (["secret", "config"] as const).flatMap((kind) =>
    [...view.all(kind)].filter(({ Spec }) => Spec.Labels?.[EDIT_LABEL] !== undefined)
      .map(({ ID: id }) => ({ kind, id }))
  );
  if (pieces.length === 0) return [];
  const usingTasks = [...view.all("task")].filter(({ StoredEdits, NodeID, Status }) =>
    StoredEdits && StoredEdits.NodeID !== NodeID && !isTerminal(Status.State)
  );
  const users = [...view.all("service"), ...usingTasks];
  const usedIds = new Set(users.flatMap(({ StoredEdits }) => editIds(StoredEdits)));
  return pieces.filter(({ id }) => !usedIds.has(id));
}

/** One problem for each file whose present content another node does not get. */
export function* unstoredEditProblems(view: View): Iterable<Problem> {
  for (const service of view.all("service")) {
    for (const { Source, Obstacle } of unstoredFiles(service)) {
      yield {
        Kind: "standby-file",
        Subject: service.Spec.Name ?? "",
        Page: `#/service/${service.ID}`,
        ...unstoredTexts(view, service, `${Source}, because it ${Obstacle}`),
      };
    }
  }
}

function unstoredTexts(
  view: View,
  service: Service,
  file: string,
): Pick<Problem, "Severity" | "Title" | "Sentence" | "WayOut"> {
  const node = nameOfNode(view, service.StoredEdits!.NodeID);
  if (!lastTaskAtProject(view, service)) {
    return {
      Severity: "warning",
      Title: RUNS_ON_OLDER_FILES,
      Sentence: `it runs on an older ${file} on ${node}`,
      WayOut: `bring it back to ${node}, or deploy the files that it should have with fleet up`,
    };
  }
  return {
    Severity: hasStandby(view, service) ? "warning" : "notice",
    Title: "A service cannot leave its project's files",
    Sentence: `it stays on ${node}: another machine would get an older ${file}`,
    WayOut: UNSTORED_WAY_OUT,
  };
}
