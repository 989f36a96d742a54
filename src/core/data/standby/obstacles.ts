/** Finds what keeps a node from being an app's standby. */
import { devicesOf } from "../../../model/access/host_access.ts";
import { SAME_EVERYWHERE } from "../../../model/containers/bind_settings.ts";
import { isListedAsShared } from "../../../model/data/shared_data.ts";
import { type DataMount, dataMounts, isFolder, isInside } from "../../../model/data/task_data.ts";
import { isAwaited, type Node, nodeName } from "../../../model/nodes/node.ts";
import type { StandbyObstacle } from "../../../model/stacks/standby_state.ts";
import type { Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { placeOn } from "../location/places.ts";
import { isLabelledAnywhere } from "../location/task_data.ts";
import { fitAfterLoss } from "./shared_room.ts";
import { hasOtherVersion } from "../../../model/upgrade/gate.ts";

/** The tasks that a failover starts, and the names of the data that is copied for them. */
export interface Load {
  readonly tasks: readonly Task[];
  readonly names: readonly string[];
}

/**
 * Why the node can neither send nor receive a standby's copies: it runs another version of fleet, or
 * it reports a problem such as a missing rsync. Empty if it can.
 */
export function equipmentObstacles(node: Node, { names }: Load): StandbyObstacle[] {
  const Node = nodeName(node);
  if (hasOtherVersion(node)) return [{ Kind: "old-node", Node }];
  const Problem = node.Description?.Volumes?.Problem;
  return names.length > 0 && Problem !== undefined ? [{ Kind: "cannot-copy", Node, Problem }] : [];
}

/** Why the node cannot be the app's standby now. Empty if it can. */
export function standbyObstacles(view: View, load: Load, node: Node): StandbyObstacle[] {
  if (!isAvailable(node)) return [{ Kind: "node-unavailable", Node: nodeName(node) }];
  const equipment = equipmentObstacles(node, load);
  if (equipment.some(({ Kind }) => Kind === "old-node")) return equipment;
  return [...equipment, ...runObstacles(view, load, node)];
}

function isAvailable(node: Node): boolean {
  // After a change of leader, all nodes are "awaited" for a moment. That moves no standby.
  const isConnected = node.Status.State === "ready" || isAwaited(node);
  const takesTasks = (node.Spec.Availability ?? "active") === "active";
  return isConnected && takesTasks && node.Stopping !== "shutdown";
}

/** Why some of the tasks would not run on the node, even with a copy of the data. */
export function runObstacles(view: View, { tasks, names }: Load, node: Node): StandbyObstacle[] {
  const lacking = tasks
    .map((task) => lackOfMachine(view, task, names, node))
    .filter((obstacle) => obstacle !== undefined);
  return lacking.length > 0 ? lacking : placementObstacles(view, tasks, node);
}

/** The first device or path that the task needs and the node lacks; undefined if there is none. */
function lackOfMachine(
  view: View,
  task: Task,
  copied: readonly string[],
  node: Node,
): StandbyObstacle | undefined {
  const Service = task.ServiceAnnotations?.Name ?? "";
  const device = lackingDevice(task, node);
  if (device !== undefined) return { Kind: "device", Service, Path: device };
  const path = lackingPath(view, task, copied, node);
  if (path !== undefined) return { Kind: "files", Node: nodeName(node), Service, Path: path };
  return undefined;
}

/** The scheduler's reason to refuse the tasks on the node, such as a constraint. Empty if none. */
function placementObstacles(view: View, tasks: readonly Task[], node: Node): StandbyObstacle[] {
  const fit = fitAfterLoss(view, tasks, node);
  if (fit.fits) return [];
  const advice = fit.command === undefined ? {} : { Command: fit.command };
  const Node = nodeName(node);
  return [{ Kind: "placement", Node, Cause: fit.cause, Problem: fit.problem, ...advice }];
}

/** A device that is plugged into a machine, such as a Zigbee stick, and that the node does not list. */
function lackingDevice({ Spec }: Task, { Description }: Node): string | undefined {
  return devicesOf(Spec.ContainerSpec ?? {}).map(({ host }) => host)
    .find((path) => !SAME_EVERYWHERE.test(path) && !Description?.Equipment?.Paths?.includes(path));
}

/**
 * A path of the host that the task mounts, and that neither a copy brings nor the node has. That is
 * a folder that the app only reads, or one on network storage.
 */
function lackingPath(
  view: View,
  task: Task,
  copied: readonly string[],
  node: Node,
): string | undefined {
  // The service's owner has allowed it to start without its data.
  if (isLabelledAnywhere(view, task)) return undefined;
  const isLacking = (mount: DataMount) =>
    isFolder(mount.name) &&
    !isOnEveryNode(task, mount) &&
    !comesWithCopy(view, mount, copied) &&
    !hasFolder(view, node, mount.name);
  return dataMounts(task).find(isLacking)?.name;
}

/** Whether a label says that all nodes have the folder, or it is a path of every system. */
const isOnEveryNode = (task: Task, mount: DataMount): boolean =>
  isListedAsShared(task.ServiceAnnotations?.Labels, mount) || SAME_EVERYWHERE.test(mount.name);

function comesWithCopy(view: View, mount: DataMount, copied: readonly string[]): boolean {
  const { name, writes } = mount;
  if (copied.some((outer) => name === outer || isInside(name, outer))) return true;
  // A writable folder on the node's own disks is copied from its first use on.
  const isOnNetworkStorage = view.get("volume", name)?.Places.some(({ Shared }) => Shared);
  return writes && !isOnNetworkStorage;
}

/** Whether the node has reported files in the folder (`Filled`), or network storage (`Shared`). */
function hasFolder(view: View, node: Node, path: string): boolean {
  const place = placeOn(view.get("volume", path), node.ID);
  return !!(place?.Filled || place?.Shared);
}
