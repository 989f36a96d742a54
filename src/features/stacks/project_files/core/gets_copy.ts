/**
 * Decides whether a read-only copy for each task can replace a bind mount. It can if the client has
 * packed the path's files into an archive, and no service writes to those files.
 */
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import {
  type Bind,
  bindMountsOf,
  type ProjectPath,
} from "@/src/core/stack/project_files/project_paths.ts";
import { isInside, overlaps } from "@/src/model/data/task_data.ts";
import { pathsBelow } from "@/src/model/project_files/hollow_folders.ts";
import { unpack } from "@/src/model/project_files/packed_files.ts";
import { currentMount, currentSpec, isShared, type Surroundings } from "./surroundings.ts";

/** @param binds the bind mounts of all services of the project */
export function getsCopy(bind: Bind, binds: readonly Bind[], around: Surroundings): boolean {
  const { state, packed, source } = bind.path;
  if (state !== "filled" || packed === undefined) return false;
  if (isWrittenByOtherStack(source, around)) return false;
  const written = writtenPathsAt(binds, source);
  if (written.length > 0 && !areHollow(written, source, packed)) return false;
  // Propagation of mounts, and storage that a label declares as shared, need the real folder.
  if (bind.use.bind?.propagation || isShared(bind)) return false;
  return !isCurrentFolderWritten(bind, around);
}

/** Whether one of the mounts can write to the path, or to a path above or inside it. */
export const isWrittenBy = (binds: readonly Bind[], source: string): boolean =>
  writtenPathsAt(binds, source).length > 0;

/** The outermost of the writable paths that are `source`, or above or inside it. */
export function writtenPathsAt(binds: readonly Bind[], source: string): ProjectPath[] {
  const written = binds.filter(({ use, path }) => !use.read_only && overlaps(path.source, source));
  const paths = [...new Set(written.map(({ path }) => path))];
  return paths.filter((path) => !paths.some((other) => isInside(path.source, other.source)));
}

/** Whether the archive of `source` has each of the paths as an empty folder. */
function areHollow(paths: readonly ProjectPath[], source: string, packed: string): boolean {
  const inner = pathsBelow(source, paths.map((path) => path.source));
  if (inner.length < paths.length) return false;
  const entries = unpack(Uint8Array.fromBase64(packed));
  return inner.every((folder) =>
    entries.some(({ path, kind }) => path === folder && kind === "folder") &&
    !entries.some(({ path }) => path.startsWith(`${folder}/`))
  );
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
