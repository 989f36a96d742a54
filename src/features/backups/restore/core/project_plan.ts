/**
 * Plans how a restore or a recovery writes the missing files of a project's folder: which files, on
 * which node, and whether they go to their old paths or to a spare folder of fleet.
 */
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { originalFiles } from "@/src/core/stack/project_files/original_files.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { isInside, writtenSources } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { ProjectItem, ProjectOrder } from "../../records/model/project_folder.ts";
import type { StackState } from "../../records/model/stack_backup.ts";
import { projectItems } from "./project_items.ts";
import { isTrusted } from "./project_trust.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { currentVersions } from "@/src/features/stacks/versions/model/rollback_parts.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import type { ProjectPlan } from "../project_plan.model.ts";
import type { Project } from "../../records/core/stored_project.ts";

interface ProjectRequest {
  readonly stack: string;
  /** What the stack ran: its services, its secrets, and the `Version` with the deployed files. */
  readonly state: StackState;
  /** The node that gets the files if the cluster lacks the project's node. */
  readonly managerId: string;
  readonly isRecovery: boolean;
  /** The names that have come back from the backup's snapshots, and are newer than any copy. */
  readonly restored?: readonly string[] | undefined;
}

/**
 * Plans the writing of the files. Returns undefined if the stack has moved to another folder since
 * the backup, because a second folder would invite deployments of the old files.
 * @param file the parsed compose file of `state.Version`, which must have a `Folder`
 */
export function planProject(
  view: View,
  { stack, state, managerId, isRecovery, restored = [] }: ProjectRequest,
  file: StackFile,
): ProjectPlan | undefined {
  const version = state.Version!;
  const project = { stack, state, version, Folder: version.Folder!, file };
  const folder = project.Folder.Path;
  const presentFolder = versionInUse(view, stack)?.Folder?.Path;
  if (presentFolder !== undefined && presentFolder !== folder) return undefined;

  const NodeID = readyNodeOf(view, project) ?? managerId;
  // An "item" is a file or a folder to write. `access` has the former owners and modes, and
  // `command` deploys the written folder again.
  const { items, access, command } = projectItems(project);
  const pathsInFolder = items.map(({ path }) => path).filter((path) => isWithin(path, folder));
  // The node writes as root, so paths and contents must be from people who may write to the hosts.
  const isVouched = isTrusted(view, stack, state, pathsInFolder);
  const mayUseOldPaths = isVouched && !liesInLostData(view, folder, NodeID) &&
    !isSharedFolder(view, project);
  const order: ProjectOrder = {
    stack,
    folder,
    access,
    version: version.Number,
    items: outsideData(view, state, items).map((item) =>
      restored.some((name) => isWithin(item.path, name)) ? { ...item, isRestored: true } : item
    ),
    completes: rolesToComplete(project, isRecovery),
    inPlace: mayUseOldPaths,
  };
  const originals = Object.entries(file.services).map(([key, { volumes = [] }]) =>
    [stackService(stack, key), originalFiles(project, key, volumes)] as const
  );
  return {
    NodeID,
    node: nameOfNode(view, NodeID),
    order,
    command,
    isVouched,
    originals,
  };
}

/** Whether `path` is `folder`, or lies in it. */
export const isWithin = (path: string, folder: string): boolean => isInside(`${path}/`, folder);

/**
 * The node that had the folder, if it is ready. If the version names no node, this is the node of
 * the stack's first data inside the folder.
 */
function readyNodeOf(view: View, { state, Folder }: Project): string | undefined {
  const nodeId = Folder.Origin?.Node;
  // In `state.Data`, only a folder has a `Path`, such as `./data`. `Source` is its absolute path.
  const firstData = state.Data.find(({ Path, Source }) => Path && isWithin(Source, Folder.Path));
  const node = [...view.all("node")]
    .find((node) => nodeId ? node.ID === nodeId : nodeName(node) === firstData?.Node);
  return node?.Status.State === "ready" ? node.ID : undefined;
}

/**
 * Leaves out the items that lie inside a data folder. A file in a lost data folder would make that
 * data seem to have survived.
 */
export function outsideData(
  view: View,
  state: StackState,
  items: readonly ProjectItem[],
): ProjectItem[] {
  const dataNames = namesOfData(view, state);
  return items.filter(({ path }) => !dataNames.some((name) => isWithin(path, name)));
}

/** What services write to, and what a recovery still has to bring back. */
export const namesOfData = (view: View, state: StackState): string[] => [
  ...state.Services.flatMap(({ TaskTemplate }) => writtenSources(TaskTemplate)),
  ...[...view.all("volume")].filter(({ Awaited }) => Awaited).map(({ ID }) => ID),
];

/**
 * The kinds of missing files that a folder gets although it still has its compose file. A file can
 * be missing on purpose: variables may have come from a shell, and people delete the files of
 * Swarm's secrets. The kinds are the sources of bind mounts, other files that the compose file
 * names, the files of secrets, and `.env`.
 */
function rolesToComplete({ Folder }: Project, isRecovery: boolean): ProjectItem["role"][] {
  if (isRecovery) return ["mount", "named", "secret", "variables"];
  // Without `Paths`, the deployment took the sources of bind mounts as plain paths on the nodes.
  return Folder.Paths ? ["mount", "named", "secret"] : [];
}

/** Whether the folder lies in data that is missing on the node, or that a recovery still awaits. */
export function liesInLostData(view: View, folder: string, nodeId: string): boolean {
  // A record's `ID` is the data's path. `GoneAt` is set on each node that has lost the data.
  return [...view.all("volume")].some(({ ID, Awaited, Places }) =>
    isWithin(folder, ID) &&
    (Awaited || Places.some(({ NodeID, GoneAt }) => NodeID === nodeId && GoneAt))
  );
}

/**
 * Whether another stack was deployed from the same folder. Each version then has only its own part
 * of the `.env`, so the files must not go back to their old paths.
 */
function isSharedFolder(view: View, { stack, Folder }: Project): boolean {
  return [...currentVersions(view)]
    .some(([other, version]) => other !== stack && version.Folder?.Path === Folder.Path);
}
