/**
 * Chooses the node on which a mounted folder of a project begins. Two nodes matter, and are usually
 * the same: `here` has the folder with the compose file, and `runsOn` runs the project's services.
 */
import { type Bind, canRun } from "@/src/core/stack/project_files/project_paths.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { currentFirstNode, type Surroundings } from "./surroundings.ts";

/**
 * Returns the node's name, or undefined if the scheduler may choose. The first rule that applies
 * wins:
 * - A folder that a service mounts already keeps its node.
 * - A folder in the project begins on the project's node, or where its services run.
 * - A folder in the stack's list of folders gets the node that the list names.
 * - A relative path that several services mount gets a node that suits them all.
 * @param group mounts whose paths are inside each other, the outermost first
 * @param staying all mounts of the project that need a folder on a node
 * @param isInProject whether the folder is the project's own, on the node that has the project
 */
export function chooseFirstNode(
  group: readonly Bind[],
  staying: readonly Bind[],
  isInProject: boolean,
  around: Surroundings,
): string | undefined {
  const exists = (name: string | undefined): boolean =>
    around.nodes.some((node) => nodeName(node) === name);

  const current = group.map((bind) => currentFirstNode(bind, around)).find(exists);
  if (current !== undefined) return current;

  if (isInProject) {
    return nodeName(beginsWithServices(group, staying, around) ? around.runsOn! : around.here!);
  }

  const listed = listedNode(group[0]!, around);
  if (exists(listed)) return listed;

  if (!needsCommonNode(group)) return undefined;
  const best = bestCommonNode(group, staying, around);
  return best && nodeName(best);
}

/** The node that the stack's list of folders names for this mount. */
function listedNode({ path }: Bind, { folders = [] }: Surroundings): string | undefined {
  const entry = folders.find(({ Path, Source }) =>
    path.relative ? Path === path.relative : Source === path.source
  );
  return entry?.Node;
}

/** Several services that mount one relative path, such as `./uploads`, expect the same files. */
function needsCommonNode(group: readonly Bind[]): boolean {
  const { service, path } = group[0]!;
  return Boolean(path.relative) && group.some((bind) => bind.service !== service);
}

/**
 * Chooses one node for several services that mount the same folder. Of nodes with the same rank,
 * the one that the constraints of most mounts allow wins. Undefined if no node suits all of the
 * group.
 */
function bestCommonNode(
  group: readonly Bind[],
  staying: readonly Bind[],
  around: Surroundings,
): Node | undefined {
  const suitedMounts = (node: Node): number => staying.filter((bind) => canRun(bind, node)).length;
  const candidates = around.nodes
    .filter((node) => takesTasks(node) && group.every((bind) => canRun(bind, node)));
  candidates.sort((a, b) =>
    rank(b, around) - rank(a, around) ||
    suitedMounts(b) - suitedMounts(a) ||
    (nodeName(a) < nodeName(b) ? -1 : 1)
  );
  return candidates[0];
}

/** How well a node suits a shared folder. The highest rank wins. */
const RANKS = { runsServices: 3, ableManager: 2, ableWorker: 1, unable: 0 } as const;

function rank(node: Node, around: Surroundings): number {
  if (node.ID === around.runsOn?.ID) return RANKS.runsServices;
  const canRunWholeProject = around.isAble?.(node);
  if (!canRunWholeProject) return RANKS.unable;
  // A service that uses its machine's paths or devices runs on the cluster's only manager, and may
  // need this folder on the same node.
  return node.Role === "manager" ? RANKS.ableManager : RANKS.ableWorker;
}

const takesTasks = (node: Node): boolean =>
  node.Status.State === "ready" && (node.Spec.Availability ?? "active") === "active";

/**
 * A project can have moved to another node. A new folder then begins there, unless
 * another folder of the project has stayed behind.
 */
function beginsWithServices(
  group: readonly Bind[],
  staying: readonly Bind[],
  { runsOn, used }: Surroundings,
): boolean {
  if (!runsOn || !takesTasks(runsOn)) return false;
  const isWritten = (bind: Bind): boolean =>
    staying.some((other) => other.path === bind.path && !other.use.read_only);
  const isCreatedEmpty = ({ path }: Bind): boolean =>
    path.relative !== undefined && path.state === "missing";
  const canBeginThere = (bind: Bind): boolean =>
    isCreatedEmpty(bind) && isWritten(bind) && canRun(bind, runsOn);
  // `used` lists the data that tasks have used, with its node.
  const hasMoved = (bind: Bind): boolean =>
    used.some((data) => overlaps(data.Name, bind.path.source) && data.Node === nodeName(runsOn));
  const hasFolderStayedBehind = staying.some((bind) => !canBeginThere(bind) && !hasMoved(bind));
  return group.every(canBeginThere) && !hasFolderStayedBehind;
}
