/**
 * Chooses the folder on a node that a path of the project, such as `./data`, means. A stack keeps
 * the folder that it has used so far. A new folder is in the project if its services can run on the
 * project's node, and otherwise in the folder that fleet keeps for the stack.
 */
import { FleetError } from "@/src/base/errors.ts";
import { type Bind, canRun } from "@/src/core/stack/project_files/project_paths.ts";
import { STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import {
  currentMount,
  isGlobal,
  isInStackFolder,
  isShared,
  type Surroundings,
} from "./surroundings.ts";
import { historyOfPath, type KnownFolder } from "./known_folder.ts";

export interface FolderChoice {
  /** The path on the node. */
  readonly folder: string;
  /** The folder that the stack has used until now, if it changes to another one. */
  readonly abandoned?: string;
}

/**
 * @param group mounts whose paths are inside each other; the choice is for the first, the outermost
 * @throws FleetError conflict if the path can mean two folders with data
 */
export function chooseFolder(group: readonly Bind[], around: Surroundings): FolderChoice {
  // A path outside the project, or one that all nodes share, means the folder as it is written.
  const { source, relative } = group[0]!.path;
  if (relative === undefined || group.some(isShared)) return { folder: source };
  const inStackFolder = pathInStackFolder(around.stack, relative);
  // The first mount that the stack has used before decides. For `./data` and `./data/db`, `inner`
  // is `/db` for the second. If that has been `/old/data/db`, the group's folder is `/old/data`.
  for (const bind of group) {
    const inner = bind.path.source.slice(source.length);
    const history = historyOfPath(bind, inStackFolder + inner, around);
    if (history.kind === "new" || !history.folder.Name.endsWith(inner)) continue;
    const known = history.folder;
    const folder = known.Name.slice(0, known.Name.length - inner.length);
    if (staysWithKnownFolder(group, folder, known, around)) return { folder };
    checkMayChangeFolder(group, bind, { folder, known }, around);
    return { folder: source, abandoned: folder };
  }
  return { folder: beginsInProject(group, around) ? source : inStackFolder };
}

/** The path inside fleet's folder for the stack. Each `..` becomes `_up`, to stay inside it. */
function pathInStackFolder(stack: string, relative: string): string {
  const names = relative.split("/")
    .filter((name) => name !== ".")
    .map((name) => name === ".." ? "_up" : name);
  return [STACKS_FOLDER, stack, ...names].join("/");
}

const isWritten = (group: readonly Bind[]): boolean => group.some(({ use }) => !use.read_only);

/**
 * Whether the stack keeps `folder`, which it has used so far. It changes folders only if it is now
 * deployed from another folder of the node that has the data.
 */
function staysWithKnownFolder(
  group: readonly Bind[],
  folder: string,
  known: KnownFolder,
  around: Surroundings,
): boolean {
  const { source, state } = group[0]!.path;
  const projectNode = around.here;
  // The stack keeps its data when it is deployed from another machine, or from no folder.
  if (!projectNode) return true;
  if (known.Node !== undefined && known.Node !== nodeName(projectNode)) return true;
  if (isUsedElsewhere(folder, nodeName(projectNode), around)) return true;
  if (folder === source || isInStackFolder(folder, around)) return true;
  // Read-only files are not exchanged for a folder that is missing or empty.
  return !isWritten(group) && state !== "filled";
}

/** Whether the stack has last used the folder on another node, as after a move or a failover. */
function isUsedElsewhere(folder: string, node: string, { stack, used }: Surroundings): boolean {
  const isOwn = (slot: string): boolean => slot.startsWith(stackService(stack, ""));
  return used.some(({ Name, Node, UsedBy = [] }) =>
    Node !== node && overlaps(Name, folder) && UsedBy.some(isOwn)
  );
}

/**
 * Refuses to give a service another folder than the one that it writes to now. The change is
 * allowed if the person has moved the data: the new folder is filled, and the old one is missing or
 * empty.
 */
function checkMayChangeFolder(
  group: readonly Bind[],
  bind: Bind,
  { folder, known }: { readonly folder: string; readonly known: KnownFolder },
  around: Surroundings,
): void {
  const { source, relative, state } = group[0]!.path;
  const isOldFolderGone = around.gone?.includes(known.Name);
  const wasMoved = state === "filled" && isOldFolderGone;
  if (!isWritten(group) || wasMoved) return;
  const mountsKnownFolder = currentMount(bind, around)?.Source === known.Name;
  if (!mountsKnownFolder) return;
  throw new FleetError(
    "conflict",
    `service ${bind.service} keeps its data in ${folder}, but ${relative} is ${source} here: deploy from the other folder, give this copy a name of its own with -p, or run "fleet down" and move the data here`,
  );
}

/** Whether a path that the stack has never used means the folder in the project itself. */
function beginsInProject(group: readonly Bind[], around: Surroundings): boolean {
  const projectNode = around.here;
  const { state, packed } = group[0]!.path;
  // A global service needs the files on every node, so their archive (`packed`) is sent to each.
  const travelsToAllNodes = state === "filled" && packed !== undefined && group.every(isGlobal);
  if (!projectNode || travelsToAllNodes) return false;
  return group.every((bind) => canRun(bind, projectNode));
}
