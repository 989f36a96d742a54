/**
 * Decides what each bind mount of a project becomes in the cluster: a path of the host's system, a
 * read-only copy for each task, or a folder on one node.
 */
import {
  type Bind,
  bindsOf,
  type ProjectPath,
} from "@/src/core/stack/project_files/project_paths.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { cleanPath, isDataName, isInside, overlaps } from "@/src/model/data/task_data.ts";
import type { Surroundings } from "./surroundings.ts";
import type { PlannedBind } from "./planned_bind.ts";
import { getsCopy, writtenPathsAt } from "./gets_copy.ts";
import { createsFolder, planGroup } from "./plan_folder.ts";

/**
 * @throws FleetError invalid if a path must travel and cannot, conflict if it can mean two folders
 */
export function planPaths(
  file: StackFile,
  paths: readonly ProjectPath[],
  around: Surroundings,
): PlannedBind[] {
  const systemBinds = bindsOf(file, paths.filter(isSystemPath));
  const binds = bindsOf(file, paths.filter((path) => !isSystemPath(path)));
  const copied = binds.filter((bind) => getsCopy(bind, binds, around));
  const staying = binds.filter((bind) => !copied.includes(bind))
    .concat(copied.flatMap((bind) => bindsInsideCopy(bind, binds)))
    .sort((a, b) => a.path.source.length - b.path.source.length);
  return [
    ...systemBinds.map((bind) => planSystemPath(bind, around)),
    ...copied.map((bind) => ({ ...bind, travels: true })),
    ...nestedGroups(staying).flatMap((group) => planGroup(group, staying, around)),
  ];
}

/**
 * The read-only mounts that show a service the hollow folders of its copy. A folder needs none if
 * the file mounts something at its place, or around it.
 */
function bindsInsideCopy(copy: Bind, binds: readonly Bind[]): Bind[] {
  const copyTarget = cleanPath(copy.use.target ?? "");
  const innerTargets = (copy.entry.volumes ?? []).map(({ target = "" }) => cleanPath(target))
    .filter((target) => isInside(target, copyTarget));
  return writtenPathsAt(binds, copy.path.source).flatMap((path) => {
    const target = copyTarget + path.source.slice(copy.path.source.length);
    if (innerTargets.some((other) => other === target || isInside(target, other))) return [];
    return { ...copy, path, use: { ...copy.use, source: path.source, target } };
  });
}

/** Whether the path belongs to the host's system, and so holds no data of the project. */
const isSystemPath = (path: ProjectPath): boolean => !path.relative && !isDataName(path.source);

function planSystemPath(bind: Bind, around: Surroundings): PlannedBind {
  const { source, state } = bind.path;
  const isProjectOnNode = around.here !== undefined;
  const isNew = isProjectOnNode && state === "missing";
  const creates = createsFolder(bind, { source, isNew }, around);
  return { ...bind, source, travels: false, creates };
}

/**
 * Folders inside each other stay together. Each group begins with its outermost folder.
 * @param binds the shortest paths first
 */
function nestedGroups(binds: readonly Bind[]): Bind[][] {
  const isRelative = (bind: Bind): boolean => Boolean(bind.path.relative);
  const outermost = (bind: Bind): Bind | undefined =>
    binds.find((other) =>
      isRelative(other) === isRelative(bind) && overlaps(other.path.source, bind.path.source)
    );
  return [...Map.groupBy(binds, outermost).values()];
}
