/**
 * Ties a task to the node with its project's folders, such as `./config`, until the task has data
 * of its own. A label on the service names the node on which each folder was at first.
 */
import { FOLDERS_LABEL, labelEntries } from "../../../model/containers/bind_settings.ts";
import { matches, parseConstraints } from "../../../model/services/constraint.ts";
import type { Mount } from "../../../model/containers/container_spec.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import { dataMounts, dataNames, overlaps } from "../../../model/data/task_data.ts";
import type { View } from "../../../model/view.ts";
import type { Volume } from "../../../model/data/volume.ts";
import { placeOfSlot, placeOn } from "./places.ts";
import { STACK_LABEL } from "./task_data.ts";
import { tyingMounts } from "./current_data.ts";

/** The task must run on the node `nodeId`, because the folder with the path `name` is there. */
export interface FolderTie {
  readonly name: string;
  readonly nodeId: string;
}

/** The folders that the task finds only on one node. Placement constraints override a tie. */
export function folderTies(view: View, task: Task): FolderTie[] {
  const { Labels, TaskTemplate } = view.get("service", task.ServiceID ?? "")?.Spec ?? {};
  if (!Labels?.[FOLDERS_LABEL] || task.Slot === undefined) return [];
  const firstNodeNames = labelEntries(Labels, FOLDERS_LABEL);
  const constraints = parseConstraints(TaskTemplate?.Placement?.Constraints ?? []);
  return (task.Spec.ContainerSpec?.Mounts ?? []).flatMap((mount) => {
    const name = mount.Source ?? "";
    if (!firstNodeNames?.has(name)) return [];
    const [firstNode] = view.nodesNamed(firstNodeNames.get(name)!);
    if (!firstNode) return [];
    const nodeId = tiedNodeId(view, task, mount, firstNode.ID);
    const node = view.get("node", nodeId ?? "");
    if (!node || !constraints.every((constraint) => matches(constraint, node))) return [];
    return [{ name, nodeId: node.ID }];
  });
}

/**
 * The node to which the mounted folder ties the task, or undefined for no tie.
 * @param firstId the node on which the folder was at first
 */
function tiedNodeId(view: View, task: Task, mount: Mount, firstId: string): string | undefined {
  const records = recordsAround(view, mount.Source ?? "");
  // A slot that has used the folder follows it anyway, as it follows all of its data. A folder
  // that has become read-only is no data any more, and still needs the tie.
  const isFollowed = tyingMounts(view, task).some(({ name }) => overlaps(name, mount.Source ?? ""));
  if (isFollowed && records.some((volume) => isUsedBySlot(volume, task))) return undefined;
  return nodeWhereStackUses(records, task) ?? nodeOfUnusedFolder(view, task, mount, firstId);
}

function isUsedBySlot(volume: Volume | undefined, task: Task): boolean {
  return placeOfSlot(volume, slotName(task)) !== undefined;
}

/** The node on which another slot of the task's stack uses one of these folders. */
function nodeWhereStackUses(records: readonly Volume[], task: Task): string | undefined {
  const stack = task.ServiceAnnotations?.Labels?.[STACK_LABEL];
  for (const volume of records) {
    const user = volume.Places.flatMap(({ Users = [] }) => Users)
      .find(({ Stack }) => Stack === stack);
    if (user) return placeOfSlot(volume, user.Slot)!.NodeID;
  }
  return undefined;
}

/** For a folder that no task of the stack has used, a node on which it has files is preferred. */
function nodeOfUnusedFolder(
  view: View,
  task: Task,
  mount: Mount,
  firstId: string,
): string | undefined {
  const volume = view.get("volume", mount.Source ?? "");
  const firstPlace = placeOn(volume, firstId);
  // A folder on a network share ties no task, and neither does one that a person has given up.
  if (firstPlace?.Shared || firstPlace?.Dismissed) return undefined;
  if (firstPlace?.Filled) return firstId;
  const placeWithFiles = volume?.Places.find(({ Filled, Dismissed }) => Filled && !Dismissed);
  if (placeWithFiles) return placeWithFiles.NodeID;
  // A new folder needs no tie: it is created beside the data that the task has already.
  const hasData = dataNames(task).some((name) => isUsedBySlot(view.get("volume", name), task));
  return mount.BindOptions?.CreateMountpoint && hasData ? undefined : firstId;
}

/**
 * The folders of the task's own app of which the task only reads a part, as with `./data/static:ro`
 * beside another service's `./data`. The tie to that part makes the task follow such a folder.
 */
export const foldersReadInPart = (view: View, task: Task): string[] =>
  folderTies(view, task).flatMap(({ name }) => appFoldersAround(view, task, name));

/** The ties that stay with their node when the data of the task's app goes to another one. */
export const fixedTies = (view: View, task: Task): FolderTie[] =>
  folderTies(view, task).filter(({ name }) => appFoldersAround(view, task, name).length === 0);

/** The app's data around a path that the task only reads. Empty for any other path. */
function appFoldersAround(view: View, task: Task, path: string): string[] {
  if (!dataMounts(task).some(({ name, writes }) => name === path && !writes)) return [];
  const stack = task.ServiceAnnotations?.Labels?.[STACK_LABEL];
  const isOfApp = ({ Places }: Volume): boolean =>
    Places.some(({ Users = [] }) =>
      Users.some(({ Stack, Dropped }) => Stack === stack && !Dropped)
    );
  return recordsAround(view, path).filter((outer) => outer.ID !== path && isOfApp(outer))
    .map(({ ID }) => ID);
}

/** The records of a folder and of the folders that contain it, from the inside out. */
export function recordsAround(view: View, path: string): Volume[] {
  const names = path.split("/");
  return names.flatMap((_, i) => view.get("volume", names.slice(0, i + 1).join("/")) ?? [])
    .reverse();
}
