/**
 * Decides whether a read-only copy for each task can replace a bind mount. It can if the client has
 * packed the path's files into an archive, and no service writes to the path.
 */
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { type Bind, bindMountsOf } from "@/src/core/stack/project_files/project_paths.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import { currentMount, currentSpec, isShared, type Surroundings } from "./surroundings.ts";

/** @param binds the bind mounts of all services of the project */
export function getsCopy(bind: Bind, binds: readonly Bind[], around: Surroundings): boolean {
  const { state, packed, source } = bind.path;
  if (state !== "filled" || packed === undefined) return false;
  if (isWrittenBy(binds, source) || isWrittenByOtherStack(source, around)) return false;
  // Propagation of mounts, and storage that a label declares as shared, need the real folder.
  if (bind.use.bind?.propagation || isShared(bind)) return false;
  return !isCurrentFolderWritten(bind, around);
}

/** Whether one of the mounts can write to the path, or to a path above or inside it. */
export function isWrittenBy(binds: readonly Bind[], source: string): boolean {
  return binds.some(({ use, path }) => !use.read_only && overlaps(path.source, source));
}

/**
 * Whether another stack can write to the path, or to a path inside it. A mount of a folder above
 * does not count, because backup tools and file managers mount whole disks.
 */
function isWrittenByOtherStack(source: string, { stack, running, here }: Surroundings): boolean {
  const isProjectOnNode = here !== undefined;
  if (!isProjectOnNode) return false;
  return running.filter((spec) => spec.Labels?.[STACK_LABEL] !== stack)
    .flatMap(bindMountsOf)
    .some((mount) => !mount.ReadOnly && `${mount.Source}/`.startsWith(`${source}/`));
}

/**
 * Whether another service writes to the folder that is mounted now. It may be outside this
 * deployment.
 */
function isCurrentFolderWritten(bind: Bind, around: Surroundings): boolean {
  const source = currentMount(bind, around)?.Source;
  if (source === undefined) return false;
  const ownSpec = currentSpec(bind, around);
  return around.running.filter((spec) => spec !== ownSpec)
    .flatMap(bindMountsOf)
    .some((mount) => !mount.ReadOnly && mount.Source === source);
}
