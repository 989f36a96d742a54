/**
 * Decides whether a task must keep off its data, because a job is moving, saving or replacing the
 * data. The orchestrator stops such a task, and the scheduler lets its successor wait.
 */
import { slotName, type Task } from "../../../model/tasks/task.ts";
import { dataNames, isFolder } from "../../../model/data/task_data.ts";
import type { View } from "../../../model/view.ts";
import type { Volume } from "../../../model/data/volume.ts";
import { lostPartBeside } from "../failover/lost_parts.ts";
import { isStopped } from "./backup_state.ts";
import { placeOfSlot, placeOn } from "../location/places.ts";
import { foldersReadInPart } from "../location/project_folders.ts";
import { isOutsideReader } from "../location/readers.ts";
import { reservationOf, reservedMove } from "./reservation.ts";
import { dataOf } from "../location/task_data.ts";
import { isLeftBehind } from "../location/outdated_task.ts";

/**
 * Returns one of the task's volumes that is off limits for now because of a move, a failover, a
 * backup or a restore. Returns undefined if there is no such volume.
 */
export function volumeOffLimits(view: View, task: Task): Volume | undefined {
  for (const name of dataNames(task)) {
    const volume = view.get("volume", name);
    if (!volume) continue;
    if (isFailingOver(view, volume, task)) return volume;
    if (isStopped(volume, task) && !mayKeepReading(view, volume, task)) return volume;
  }
  return foldersReadInPart(view, task).map((name) => view.get("volume", name)!)
    .find((volume) =>
      isFailingOver(view, volume, task) || (reservedMove(volume) && isStopped(volume, task))
    );
}

/**
 * A task that only reads another stack's data keeps running during a job. It stops only to follow
 * the data to another node, or to mount a single file again that the job replaces.
 */
function mayKeepReading(view: View, volume: Volume, task: Task): boolean {
  const { Kind, Stops = [] } = reservationOf(volume)!;
  const { NodeID = "", Slot } = task;
  // Only a global service's task has no `Slot`, and such a task never follows a move.
  const staysOnNode = Kind === "move" ? Slot === undefined : Stops.includes(NodeID);
  // Nodes report a creation time (`Birth`) for folders, so a path without one may be a file.
  const mayBeFile = isFolder(volume.ID) && !placeOn(volume, NodeID)?.Birth;
  const mustMountAgain = mayBeFile && Kind !== "backup";
  return staysOnNode && !mustMountAgain && isOutsideReader(view, task, volume.ID);
}

/**
 * Whether a failover is replacing the task's data. Replicas on other nodes have their
 * own data and keep running.
 */
function isFailingOver(view: View, volume: Volume, task: Task): boolean {
  // A task without a node is judged by the node with the data that its replica used last.
  const nodeId = task.NodeID ?? placeOfSlot(volume, slotName(task))?.NodeID ?? "";
  // A lost node cannot finish a failover. Its tasks then wait as for any other lost data.
  const isThere = task.NodeID !== undefined || view.get("node", nodeId)?.Status.State === "ready";
  // `Adopting` is set until the node has put its standby copy in place.
  return isThere && placeOn(volume, nodeId)?.Adopting === true;
}

/** Whether a task on a node must stop, because its data is off limits, incomplete or elsewhere now. */
export function mustLeaveData(view: View, task: Task): boolean {
  if (volumeOffLimits(view, task) !== undefined) return true;
  if (lostPartBeside(view, task) !== undefined) return true;
  // Only a folder whose node the task merely prefers does not "count".
  return dataOf(view, task).some(({ name, counts }) => {
    const volume = view.get("volume", name);
    return counts && volume !== undefined && isLeftBehind(view, task, volume);
  });
}
