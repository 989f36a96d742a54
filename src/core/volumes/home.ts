import { matches, parseConstraints } from "../../model/constraint.ts";
import type { Node } from "../../model/node.ts";
import { slotName } from "../../model/task.ts";
import type { Task } from "../../model/task.ts";
import { isTerminal } from "../../model/task_state.ts";
import { clusterOf } from "../../model/view.ts";
import type { View } from "../../model/view.ts";
import { localVolumes, VOLUMES_LABEL } from "../../model/volume.ts";
import type { Volume, VolumePlace } from "../../model/volume.ts";
import { isStopped } from "./backup_state.ts";

/** The node that has the data of a task's volume. */
export interface Home {
  readonly volume: string;
  readonly nodeId: string;
  /** Whether the task's slot used this data before. */
  readonly isOwn: boolean;
  readonly usedAt: string;
}

/**
 * Whether a task may only start on the node that has its data. The service's label decides. Without
 * a label, the result is true if the cluster's policy is `stay`, or if copies are set up for one of
 * the task's volumes. A user who set up copies never wants the task to start without the data.
 */
export function staysWithData(view: View, task: Task): boolean {
  const label = view.get("service", task.ServiceID ?? "")?.Spec.Labels?.[VOLUMES_LABEL];
  // A misspelt value counts as `stay`, so that the task waits and its status shows why. Otherwise
  // the task could start without its data, and nobody would notice.
  if (label) return label !== "anywhere";
  return clusterOf(view)?.Policy?.Volumes === "stay" ||
    localVolumes(task).some((name) => view.get("volume", name)?.CopyPlan !== undefined);
}

/**
 * Returns the nodes that hold data for a task's volumes, with the most recently used data first. If
 * the task's slot has used some of this data before, only the nodes with the slot's data are
 * returned. The list is empty if there is no data. It is also empty for global services, which have
 * separate data on each node.
 */
export function homesOf(view: View, task: Task): Home[] {
  if (task.Slot === undefined) return [];
  const homes = localVolumes(task).flatMap((name) => {
    const volume = view.get("volume", name);
    return volume ? homeIn(view, volume, slotName(task)) ?? [] : [];
  });
  const own = homes.filter(({ isOwn }) => isOwn);
  return (own.length > 0 ? own : homes).sort((a, b) => a.usedAt > b.usedAt ? -1 : 1);
}

/**
 * Finds the node with the volume data that the slot used last. If the slot has no such data, picks
 * the most recently used data, skipping any that another slot of the same service has used.
 */
export function homeIn(view: View, volume: Volume, slot: string): Home | undefined {
  const lastUse = ({ Users = [] }: VolumePlace) =>
    Users.find(({ Slot }) => Slot === slot)?.At ?? "";
  const known = volume.Places.filter(({ NodeID }) =>
    view.get("node", NodeID) !== undefined || hasCopyOf(volume, NodeID)
  );
  const newest = (places: readonly VolumePlace[], at: (place: VolumePlace) => string) =>
    places.toSorted((a, b) => at(a) > at(b) ? -1 : 1)[0];
  const own = newest(known.filter((place) => lastUse(place) !== ""), lastUse);
  const service = serviceOf(slot);
  const place = own ?? newest(
    known.filter(({ Users = [] }) => !Users.some(({ Slot }) => serviceOf(Slot) === service)),
    ({ UsedAt = "" }) => UsedAt,
  );
  return place && {
    volume: volume.ID,
    nodeId: place.NodeID,
    isOwn: own !== undefined,
    usedAt: place.UsedAt ?? "",
  };
}

/**
 * True if the volume has a copy whose source is the node `nodeId`. While such a copy exists, the
 * cluster keeps its record of that node's data, even after the node is removed.
 */
export const hasCopyOf = ({ Copies = [] }: Volume, nodeId: string): boolean =>
  Copies.some(({ From }) => From === nodeId);

/**
 * True if the volume's original data is lost and only copies remain. The volume then fails over to
 * a copy at once. The loss is recorded by clearing `From` (the source node) in the copies. If a
 * user resets the volume, the data is discarded too, but `From` stays set, so there is no failover.
 */
export const isOnlyCopied = (volume: Volume | undefined): boolean =>
  volume?.CopyPlan !== undefined && volume.Places.length === 0 && hasCopyOf(volume, "");

const serviceOf = (slot: string) => slot.slice(0, slot.lastIndexOf("."));

/**
 * Returns one of the task's volumes that is off limits for now because of a move, a backup or a
 * restore. Returns undefined if there is no such volume.
 */
export function switching(view: View, task: Task): Volume | undefined {
  for (const name of localVolumes(task)) {
    const volume = view.get("volume", name);
    if (volume && (isMoving(view, volume, task) || isStopped(volume, task))) return volume;
  }
  return undefined;
}

/**
 * Whether the task must wait while the volume moves. Replicas on nodes not involved in the move
 * have their own data and keep running.
 */
function isMoving(view: View, volume: Volume, task: Task): boolean {
  if (volume.Move?.Phase !== "switch") return false;
  const nodeId = task.NodeID ?? homeIn(view, volume, slotName(task))?.nodeId;
  return nodeId === volume.Move.From || nodeId === volume.Move.To;
}

/**
 * Returns the names of the volumes on a node that must be moved and copied together: the given
 * volume, and all volumes that share a task with it, directly or indirectly.
 */
export function companions(view: View, name: string, nodeId: string): string[] {
  const isThere = (volume: string) =>
    view.get("volume", volume)?.Places.some(({ NodeID }) => NodeID === nodeId) ?? false;
  const sets = [...view.tasksOfNode(nodeId)].filter(({ Status }) => !isTerminal(Status.State))
    .map((task) => localVolumes(task).filter(isThere));
  const found = new Set([name]);
  for (let before = 0; before < found.size;) {
    before = found.size;
    for (const set of sets) {
      if (set.some((volume) => found.has(volume))) { for (const volume of set) found.add(volume); }
    }
  }
  return [...found].sort();
}

/**
 * Checks whether all tasks that use the volume on node `from` could run on node `to`. Returns the
 * reason if a task could not, and undefined otherwise.
 */
export function forbiddenOn(
  view: View,
  name: string,
  { from, to }: { readonly from: string; readonly to: Node },
): string | undefined {
  return usersOn(view, name, from).map((task) => obstacle(view, task, to))
    .find((reason) => reason !== undefined);
}

/** The tasks on a node that use a volume and have not ended. */
export function usersOn(view: View, name: string, nodeId: string): Task[] {
  return [...view.tasksOfNode(nodeId)].filter((task) =>
    !isTerminal(task.Status.State) && localVolumes(task).includes(name)
  );
}

/**
 * If a placement constraint keeps the task off the node `to`, returns a message naming the
 * constraint. Uses the service's current constraints, because those in the task's spec may be
 * stale. A task is not always replaced when the constraints change, and tasks on a lost node keep
 * their old spec.
 */
export function obstacle(view: View, task: Task, to: Node): string | undefined {
  const service = view.get("service", task.ServiceID ?? "");
  const spec = service ? service.Spec.TaskTemplate : task.Spec;
  const wrong = parseConstraints(spec?.Placement?.Constraints ?? [])
    .find((constraint) => !matches(constraint, to));
  return wrong &&
    `${slotName(task)} needs a node with ${wrong.key}${wrong.equal ? "==" : "!="}${wrong.value}`;
}
