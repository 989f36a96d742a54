/** The records of files that a running container does not see as they are on their node. */
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import { type Infer, obj, str } from "@/src/model/json.ts";
import { originalsOn } from "@/src/model/project_files/originals.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { cleanPath, isDataName } from "@/src/model/data/task_data.ts";
import { StaleReason } from "../../records/model/stale_file.ts";

/** A node's report that a task's container does not have the node's file at its path `Target`. */
export const DetachedMount = obj({ TaskID: str, Target: str, Reason: StaleReason });
export type DetachedMount = Infer<typeof DetachedMount>;

/** A bind mount of a task. */
export interface BoundPath {
  /** The path on the node. */
  readonly source: string;
  /** The path in the container. */
  readonly target: string;
  readonly writes: boolean;
  /** Set if the mounts inside the folder are left out on purpose. */
  readonly isFlat?: boolean;
}

/**
 * The files and folders that a task under Compose's rules mounts from its node. These are its bind
 * mounts, except those of the system's paths, and the originals that it mounts.
 */
export function boundPaths(task: Task): BoundPath[] {
  if (!followsCompose(task.ServiceAnnotations?.Labels)) return [];
  const originals = originalsOn(task.NodeID, task)
    .map(({ Source, Target }) => ({ source: Source, target: Target, writes: false }));
  const binds = (task.Spec.ContainerSpec?.Mounts ?? [])
    .filter(({ Type = "bind" }) => Type === "bind")
    .map(({ Source = "", Target = "", ReadOnly, BindOptions }) => ({
      source: cleanPath(Source),
      target: cleanPath(Target),
      writes: !ReadOnly,
      isFlat: BindOptions?.NonRecursive === true,
    }));
  return [...originals, ...binds.filter(({ source }) => isDataName(source))];
}
