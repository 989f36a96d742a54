/**
 * Plans the bind mounts that stay in a folder on one node. That is the project's own folder, or
 * else the "stack folder" that fleet keeps on the node. In the second case, the project's content
 * "travels": the cluster stores it, and sends it into that folder.
 */
import { FleetError } from "@/src/base/errors.ts";
import {
  type Bind,
  mayCreate,
  type ProjectPath,
} from "@/src/core/stack/project_files/project_paths.ts";
import { VOLUMES_LABEL } from "@/src/model/data/volume.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { chooseFolder, type FolderChoice } from "./choose_folder.ts";
import { chooseFirstNode } from "./choose_node.ts";
import {
  currentMount,
  currentSpec,
  isGlobal,
  isInStackFolder,
  isShared,
  type Surroundings,
} from "./surroundings.ts";
import type { PlannedBind } from "./planned_bind.ts";

/** Mounts whose paths are inside each other, with the folder and the node of the outermost path. */
interface PlacedGroup extends FolderChoice {
  /** The first one has the outermost path. */
  readonly binds: readonly Bind[];
  /** Whether the folder is the project's own, on the node that has the project. */
  readonly isInProject: boolean;
  /** The name of the node on which the folder begins. Undefined if the scheduler may choose. */
  readonly node: string | undefined;
}

/**
 * @param binds mounts whose paths are inside each other, the outermost first
 * @param staying all of the project's mounts that stay in a folder
 */
export function planGroup(
  binds: readonly Bind[],
  staying: readonly Bind[],
  around: Surroundings,
): PlannedBind[] {
  const choice = chooseFolder(binds, around);
  const isProjectOnNode = around.here !== undefined;
  const isInProject = isProjectOnNode && choice.folder === binds[0]!.path.source;
  const node = chooseFirstNode(binds, staying, isInProject, around);
  const group: PlacedGroup = { ...choice, binds, isInProject, node };
  return binds.map((bind) => planStayingBind(bind, group, around));
}

/** Plans a mount of a folder that stays on one node. */
function planStayingBind(bind: Bind, group: PlacedGroup, around: Surroundings): PlannedBind {
  const subpath = subpathInGroup(bind, group);
  const source = group.folder + subpath;
  const movesToStackFolder = isMovedToStackFolder(bind, source, around);
  if (movesToStackFolder) checkCanFill(bind, source, group, around);
  const isNew = isNewFolder(bind, group);
  const planned: PlannedBind = {
    ...bind,
    source,
    travels: movesToStackFolder && canTravel(bind.path),
    creates: movesToStackFolder || createsFolder(bind, { source, isNew }, around),
    stays: isNew && mayCreate(bind) && isLabelledToStay(bind, source, around),
    earlier: group.abandoned && group.abandoned + subpath,
    node: runsAnywhere(bind) ? undefined : group.node,
  };
  return { ...planned, note: noteOn(planned, group, around) };
}

/** The path below the group's outermost one, such as `/db` for `./data/db` in `./data`. */
function subpathInGroup(bind: Bind, group: PlacedGroup): string {
  const outermost = group.binds[0]!.path;
  return bind.path.source.slice(outermost.source.length);
}

/** Whether the service mounts `source` in the stack folder instead of the project's own path. */
function isMovedToStackFolder(bind: Bind, source: string, around: Surroundings): boolean {
  return source !== bind.path.source && isInStackFolder(source, around);
}

/**
 * Whether the folder counts as new. Only a new folder is created, so that an empty folder never
 * stands in for data.
 */
function isNewFolder(bind: Bind, group: PlacedGroup): boolean {
  const hasClientSeenFolder = group.isInProject && !isGlobal(bind);
  if (hasClientSeenFolder) return bind.path.state === "missing";
  // The client has seen only the project's node. Elsewhere, each writable folder counts as new.
  return !bind.use.read_only;
}

/** Whether the client has packed the path's content, and nothing forbids sending it. */
function canTravel(path: ProjectPath): boolean {
  return !obstacleOf(path) && path.packed !== undefined;
}

/** Why the path's content cannot travel, such as "contains a database". Undefined if it can. */
function obstacleOf(path: ProjectPath): string | undefined {
  return path.obstacle ?? (path.hasDatabase ? "contains a database" : undefined);
}

/** Whether the service mounts the folder already, or a task has used it. */
function isInUse(bind: Bind, source: string, around: Surroundings): boolean {
  return currentMount(bind, around)?.Source === source ||
    around.used.some((data) => data.Name === source);
}

/** Refuses a folder outside the project that would lack the project's content. */
function checkCanFill(bind: Bind, source: string, group: PlacedGroup, around: Surroundings): void {
  const { service, path } = bind;
  const obstacle = obstacleOf(path);
  if (obstacle && !isInUse(bind, source, around)) {
    const projectNode = around.here;
    const wayOut = projectNode
      ? `let the service run on ${nodeName(projectNode)}`
      : "put it in the image";
    throw new FleetError(
      "invalid",
      `service ${service} mounts ${path.relative}, which ${obstacle} and cannot travel: copy it to a node and write its path there, or ${wayOut}`,
    );
  }
  if (path.state === "missing" && !group.binds.some(mayCreate)) {
    throw new FleetError(
      "invalid",
      `service ${service} mounts ${path.relative}, which does not exist: create it, or set bind.create_host_path`,
    );
  }
}

/**
 * Whether the node creates `source` if it is missing. A service that mounts the folder already
 * keeps its setting. Otherwise its spec would change at the next deployment, only because the
 * folder exists by then.
 */
export function createsFolder(
  bind: Bind,
  { source, isNew }: { readonly source: string; readonly isNew: boolean },
  around: Surroundings,
): boolean {
  if (!mayCreate(bind)) return false;
  const mount = currentMount(bind, around);
  return mount?.Source === source ? mount.BindOptions?.CreateMountpoint === true : isNew;
}

/** Whether the service mounts `source` already, with the label that keeps it on that node. */
function isLabelledToStay(bind: Bind, source: string, around: Surroundings): boolean {
  return currentMount(bind, around)?.Source === source &&
    ownLabel(currentSpec(bind, around)?.Labels, VOLUMES_LABEL) === "stay";
}

/** Whether the folder ties its service to no node. */
function runsAnywhere(bind: Bind): boolean {
  return isGlobal(bind) || isShared(bind) ||
    ownLabel(bind.entry.deploy?.labels, VOLUMES_LABEL) === "anywhere";
}

/** Tells the person where the folder is. Undefined if that is obvious or nothing new. */
function noteOn(bind: PlannedBind, group: PlacedGroup, around: Surroundings): string | undefined {
  const { path, earlier } = bind;
  const source = bind.source!;
  // `gone` lists the earlier folders that are missing or empty, so that nothing is left in them.
  if (earlier !== undefined && !around.gone?.includes(earlier)) {
    const outer = group.binds[0]!.path;
    return `${outer.relative} is now ${group.folder}: the stack's earlier folder ${group.abandoned} stays as it is`;
  }
  if (group.isInProject || !path.relative) return undefined;
  if (path.state === "filled" && !bind.travels) {
    return `${path.relative} is not sent: its services keep ${source} on their node`;
  }
  if (isMovedToStackFolder(bind, source, around) && isInUse(bind, source, around)) return undefined;
  return `${path.relative} is kept in ${source} on the node of its services`;
}
