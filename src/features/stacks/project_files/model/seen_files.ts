/** The project's own files that a container has in place, and the cluster's room for their edits. */
import { hollowFolders } from "@/src/model/project_files/hollow_folders.ts";
import { matchingOriginals, originalsOn } from "@/src/model/project_files/originals.ts";
import {
  MAX_CLUSTER_PACKED_MIB,
  MIB,
  packedMounts,
} from "@/src/model/project_files/packed_files.ts";
import { containerWithEdits, matchingEdits } from "@/src/model/project_files/stored_edits.ts";
import type { StoredEdit } from "@/src/model/project_files/stored_edits_schema.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";

/** A project's own file or folder that a container has mounted. */
export interface SeenFile extends Pick<StoredEdit, "Source" | "Target" | "CopyID"> {
  readonly nodeId: string;
  /** The ids of the secrets, or of the one config, that hold the deployed copy. */
  readonly copyIds: readonly string[];
  /** The same for its stored edit, if it has one. */
  readonly editIds: readonly string[] | undefined;
  /** True for the archive of a mounted file or folder, and false for a plain secret or config. */
  readonly isPacked: boolean;
  readonly hollow: readonly string[];
}

/** The files whose edits the task sees, and that the service's next task needs. */
export function seenFiles(view: View, service: Service, task: Task): SeenFile[] {
  const container = service.Spec.TaskTemplate?.ContainerSpec;
  const packed = packedMounts(container);
  const mounted = originalsOn(task.NodeID, task).map(({ Target }) => Target);
  const edits = matchingEdits(view, container, service.StoredEdits);
  return matchingOriginals(service.Originals, container)
    .filter(({ Target }) => mounted.includes(Target))
    .map(({ Source, Target, CopyID = "" }) => ({
      Source,
      Target,
      CopyID,
      nodeId: task.NodeID!,
      copyIds: packed.get(Target) ?? [CopyID],
      editIds: edits.find((edit) => edit.Target === Target)?.IDs,
      isPacked: packed.has(Target),
      hollow: hollowFolders(container, { Source, Target }),
    }));
}

/** The data of a secret or config in base64. */
export const dataOf = (view: View, id: string): string | undefined =>
  (view.get("secret", id) ?? view.get("config", id))?.Spec.Data;

/**
 * Says why the cluster has no room for an edit, if that is so. One node may have to take all
 * services, and gets their files in one message.
 */
export function roomObstacle(
  view: View,
  file: SeenFile,
  pieces: readonly string[],
): string | undefined {
  if (!file.isPacked) return undefined;
  const replacedIds = file.editIds ?? file.copyIds;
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
