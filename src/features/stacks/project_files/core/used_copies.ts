/**
 * Lists the stored copies of a project's files that running containers have, each with the path of
 * its file. The leader has these compared, to find containers that run on outdated content.
 */
import { mountsOf, pathOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { hollowFolders } from "@/src/model/project_files/hollow_folders.ts";
import { copyIds, originalsOn } from "@/src/model/project_files/originals.ts";
import { PACKED_LABEL, packedMounts } from "@/src/model/project_files/packed_files.ts";
import { editsInUse } from "@/src/model/project_files/stored_edits.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isInside } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Version } from "../../records/model/stack.ts";
import { type DetachedMounts, lastingTasks, targetsOf } from "./stale_files.ts";

/** A stored copy of a project's file, which a container has instead of the file itself. */
export interface UsedCopy {
  /** The node and the path of the project's file. */
  readonly nodeId: string;
  readonly source: string;
  /** The ids of the secrets, or of the one config, that hold the copy. */
  readonly ids: readonly string[];
  /** True for the archive of a mounted file or folder, and false for a plain secret or config. */
  readonly isPacked: boolean;
  readonly hollow: readonly string[];
}

/**
 * The copies that the service's running containers have. The list is empty unless the stack's
 * current `version` comes from a folder on a node, because there is no file to compare with.
 */
export function usedCopies(
  view: View,
  service: Service,
  version: Version | undefined,
  detached: DetachedMounts,
): UsedCopy[] {
  const nodeId = version?.Folder?.Origin?.Node;
  if (!nodeId) return [];
  const copies = new Map<string, UsedCopy>();
  for (const task of lastingTasks(view, service)) {
    // A "target" is a path in the container. `packed` has the secrets of each archive by its
    // target.
    const packed = packedMounts(task.Spec.ContainerSpec);
    const inPlace = targetsInPlace(task, detached);
    const edits = editsInUse(view, task);
    for (const [target, id] of copyIds(task.Spec.ContainerSpec)) {
      if (inPlace.includes(target)) continue;
      const source = projectPathOf(view, service, version, target, id);
      if (!source) continue;
      const ids = edits.find(({ Target }) => Target === target)?.IDs ?? packed.get(target) ?? [id];
      const hollow = hollowFolders(task.Spec.ContainerSpec, { Source: source, Target: target });
      const isPacked = packed.has(target);
      copies.set(`${ids[0]} ${source}`, { nodeId, source, ids, isPacked, hollow });
    }
  }
  return [...copies.values()];
}

/**
 * The paths at which the container has a file of its node, and no copy. Files that a deployment has
 * sent into a mounted folder count too, because they are the service's own data.
 */
function targetsInPlace(task: Task, detached: DetachedMounts): string[] {
  // "Originals" are the project's own files that the task should mount in place of their copies.
  // The node reports the targets at which it has mounted the copy all the same.
  const copied = targetsOf(detached, task, "copy");
  const originals = originalsOn(task.NodeID, task).map(({ Target }) => Target);
  const mounts = mountsOf({ TaskTemplate: task.Spec }).map(pathOf);
  return [...originals.filter((target) => !copied.includes(target)), ...mounts];
}

/**
 * The path of the project's file from which a copy was made. Undefined if it is unknown, or if no
 * person with access to the hosts has named it, because the file's content will be compared.
 */
function projectPathOf(
  view: View,
  service: Service,
  version: Version,
  target: string,
  copyId: string,
): string | undefined {
  const folder = version.Folder!;
  const origin = folder.Origin!;
  // The archive of a mounted path has a label with that path, such as `./conf`. The version tells
  // the absolute path. `IsTrusted` says that it comes from a person with access to the hosts.
  const relative = view.get("secret", copyId)?.Spec.Labels?.[PACKED_LABEL];
  const packedPath = relative && folder.Paths?.find((path) => path.Relative === relative);
  if (packedPath && origin.IsTrusted) return packedPath.Source;
  // Otherwise, the service's record of the project's own files has the path.
  const originals = service.Originals;
  if (!originals || originals.NodeID !== origin.Node) return undefined;
  const source = originals.Files.find((file) => file.Target === target)?.Source;
  if (!source) return undefined;
  // A deployer may have deployed the stack from another folder since.
  return origin.IsTrusted || isInside(source, folder.Path) ? source : undefined;
}
