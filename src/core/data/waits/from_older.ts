/**
 * Finds older data that can replace a task's lost data, such as the data that its slot left behind
 * at a failover.
 */
import { slotName, type Task } from "../../../model/tasks/task.ts";
import type { Volume, VolumePlace } from "../../../model/data/volume.ts";
import type { View } from "../../../model/view.ts";
import { companions } from "../failover/companions.ts";
import { isLeft } from "../location/places.ts";
import { moveTarget } from "../jobs/move_targets.ts";
import { leftAt } from "../location/left_data.ts";
import { isReady } from "../location/reach.ts";
import { type Loss, type MaybeWay, type WayOut, withFirst } from "./loss.ts";

/**
 * Offers the newest data that the slot has left behind on a ready node.
 * @param lastResort the reset that is offered if nothing else helps
 */
export function fromOlder(loss: Loss, lastResort: WayOut): MaybeWay<"older"> {
  const { view, name, nodeId: lostNodeId } = loss;
  const older = newestLeftData(loss);
  if (!older) return undefined;
  const way = { kind: "older", nodeId: older.nodeId, at: older.leftAt } as const;

  // The older data goes to the node that has lost the data, or to another if that node is away.
  const toId = isReady(view, lostNodeId) ? lostNodeId : moveTarget(view, name, older.nodeId)?.ID;
  if (toId) {
    // A move takes along the volume's companions: all data that shares a task with it.
    return { ...way, names: withFirst(name, companions(view, name, older.nodeId)), toId };
  }
  // The older data cannot move, so the task must come to it.
  if (!resetLeadsTo(older.nodeId, loss, lastResort)) return undefined;
  return { ...way, names: lastResort.names };
}

/** The node with the newest usable data that the slot has left, and the time at which it left. */
function newestLeftData(
  { view, task, name }: Loss,
): { nodeId: string; leftAt: string } | undefined {
  const volume = view.get("volume", name);
  if (!volume) return undefined;
  const uses = usesOldestFirst(volume, task);
  const index = uses.findLastIndex(({ place }) => isLeftAndUsable(view, volume, place));
  const older = uses[index];
  const nextUse = uses[index + 1];
  if (!older || !nextUse) return undefined;
  return { nodeId: older.place.NodeID, leftAt: leftAt(volume, older.place) ?? nextUse.At };
}

/** Whether the place has files on a ready node, and no slot has its current data there. */
function isLeftAndUsable(view: View, volume: Volume, place: VolumePlace): boolean {
  const hasFiles = !!place.Filled && !place.GoneAt;
  return hasFiles && isLeft(volume, place.NodeID) && isReady(view, place.NodeID);
}

/** Whether after the reset the task can start only on this node, with older data for all it lost. */
function resetLeadsTo(nodeId: string, { lost }: Loss, reset: WayOut): boolean {
  if (reset.kind !== "reset") return false;
  const isOnlyNode = reset.olderOn.length === 1 && reset.olderOn[0] === nodeId;
  return isOnlyNode && lost.every((volume) => isLeft(volume, nodeId));
}

/** The places that the task's replica has used, each with the time of that use. */
function usesOldestFirst(
  volume: Volume,
  task: Task,
): { place: VolumePlace; At: string }[] {
  return volume.Places.flatMap((place) =>
    (place.Users ?? []).filter(({ Slot }) => Slot === slotName(task))
      .map(({ At }) => ({ place, At }))
  ).sort((a, b) => Date.parse(a.At) - Date.parse(b.At));
}
