/**
 * Decides which edits of a project's files the cluster stores, and records them. A service's
 * `StoredEdits` follow its container on the project's node. While it runs elsewhere, they stay as
 * they are, because they may be all that is left of the edits.
 */
import type { Transaction } from "@/src/core/store/transaction.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import type { FileKind } from "@/src/model/files/file_versions.ts";
import type { Problem } from "@/src/model/problem.ts";
import { matchingOriginals, originalsOn } from "@/src/model/project_files/originals.ts";
import {
  MAX_CLUSTER_PACKED_MIB,
  MIB,
  packedMounts,
} from "@/src/model/project_files/packed_files.ts";
import {
  containerWithEdits,
  EDIT_LABEL,
  editIds,
  editsOfNextTask,
} from "@/src/model/project_files/stored_edits.ts";
import type { StoredEdit, StoredEdits } from "@/src/model/project_files/stored_edits_schema.ts";
import type { Service } from "@/src/model/services/service.ts";
import { standbyOf } from "@/src/model/stacks/standby.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { compareStates, isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { type DetachedMounts, targetsOf } from "./stale_files.ts";

/** A project's own file or folder that a running container has mounted. */
export interface SeenFile extends Pick<StoredEdit, "Source" | "Target" | "CopyID"> {
  readonly nodeId: string;
  /** The ids of the secrets, or of the one config, that hold the deployed copy. */
  readonly copyIds: readonly string[];
  /** True for the archive of a mounted file or folder, and false for a plain secret or config. */
  readonly isPacked: boolean;
}

/** The service's running task on the project's node, if its edits may need a change. */
export function taskToFollow(view: View, service: Service): Task | undefined {
  const hasStandby = !service.OneOff && standbyOf(view, stackOf(service));
  if (!service.Originals?.Files.length || (!hasStandby && !service.StoredEdits)) return undefined;
  const running = [...view.tasksOfService(service.ID)]
    .filter(({ Status }) => Status.State === "running");
  // After a failover, the lost node's task counts as running until that node reports its end.
  const isAtHome = running.every(({ NodeID }) => NodeID === service.Originals!.NodeID);
  return isAtHome ? running[0] : undefined;
}

/** The files whose edits the task sees and its standby needs. */
export function seenFiles(
  view: View,
  service: Service,
  task: Task,
  detached: DetachedMounts,
): SeenFile[] {
  if (!standbyOf(view, stackOf(service))) return [];
  const container = service.Spec.TaskTemplate?.ContainerSpec;
  const packed = packedMounts(container);
  const mounted = originalsOn(task.NodeID, task).map(({ Target }) => Target);
  const copied = targetsOf(detached, task, "copy");
  return matchingOriginals(service.Originals, container)
    .filter(({ Target }) => mounted.includes(Target) && !copied.includes(Target))
    .map(({ Source, Target, CopyID = "" }) => ({
      Source,
      Target,
      CopyID,
      nodeId: task.NodeID!,
      copyIds: packed.get(Target) ?? [CopyID],
      isPacked: packed.has(Target),
    }));
}

/** The data of a secret or config in base64. */
export const dataOf = (view: View, id: string): string | undefined =>
  (view.get("secret", id) ?? view.get("config", id))?.Spec.Data;

/**
 * Says why the cluster has no room for an edit, if that is so. One node may have to take all
 * services, and gets their files in one message.
 * @param replacedIds the parts that the edit replaces
 */
export function roomObstacle(
  view: View,
  replacedIds: readonly string[],
  pieces: readonly string[],
): string | undefined {
  const mountedIds = [...view.all("service")].flatMap(({ Spec, StoredEdits }) => {
    const container = containerWithEdits(view, Spec.TaskTemplate?.ContainerSpec ?? {}, StoredEdits);
    return [...packedMounts(container).values()].flat();
  });
  // Another service can mount the replaced parts too.
  const once = mountedIds.filter((id, i) =>
    !replacedIds.includes(id) || mountedIds.indexOf(id) < i
  );
  const chars = [...[...new Set(once)].map((id) => dataOf(view, id) ?? ""), ...pieces]
    .reduce((sum, data) => sum + data.length, 0);
  if (chars * 3 / 4 <= MAX_CLUSTER_PACKED_MIB * MIB) return undefined;
  return `does not fit into the cluster's ${MAX_CLUSTER_PACKED_MIB} MiB of project files`;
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
    if (isWaiting) tx.update("task", withEdits(task, editsOfNextTask(tx, service)));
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

/** One problem for each file whose present content a failover would not bring back. */
export function* unstoredEditProblems(view: View): Iterable<Problem> {
  for (const service of view.all("service")) {
    for (const { Source, Obstacle } of service.StoredEdits?.Files ?? []) {
      if (Obstacle === undefined) continue;
      yield {
        Kind: "standby-file",
        Severity: "warning",
        Subject: service.Spec.Name ?? "",
        Page: `#/service/${service.ID}`,
        Title: "A standby lacks the edits of a project's files",
        Sentence: `a failover would bring back an older ${Source}, because it ${Obstacle}`,
        WayOut:
          "make it smaller, or mount it without :ro and run fleet up: it is then copied as data",
      };
    }
  }
}
