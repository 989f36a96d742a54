/** Turns changes of a volume's record into events for the cluster's event stream. */
import { timeMs } from "@/src/model/meta.ts";
import type { Applied, ChangeEvent } from "@/src/model/view.ts";
import type { MoveResult, VolumePlace } from "@/src/model/data/volume.ts";

/**
 * Returns the event for a change to a volume. There is an event when a move succeeds or fails, and
 * when a task starts with outdated data or from a copy of the volume. Returns undefined for all
 * other changes.
 */
export function dataEvent({ object, previous }: Applied<"volume">): ChangeEvent | undefined {
  const { ID: name, LastMove: move } = object;
  const hasMoveEnded = move !== undefined && move.ID !== previous?.LastMove?.ID;
  if (hasMoveEnded) return moveEvent(name, move);
  // `Places` has one entry for each node with data.
  for (const place of object.Places.filter(hasUnusualStart)) {
    const before = previous?.Places.find(({ NodeID }) => NodeID === place.NodeID);
    const event = startEvent(name, timeMs(object.UpdatedAt), place, before);
    if (event) return event;
  }
  return undefined;
}

/** Whether a task has started here although another node has newer data, or from a copy. */
const hasUnusualStart = ({ NewerOn, FromCopy }: VolumePlace): boolean =>
  NewerOn !== undefined || !!FromCopy;

/** The event for an unusual start on a node. Undefined if the record had that start `before`. */
function startEvent(
  name: string,
  ms: number,
  place: VolumePlace,
  before: VolumePlace | undefined,
): ChangeEvent | undefined {
  const { NodeID: node, NewerOn: nodeWithNewerData, FromCopy: copy } = place;
  if (nodeWithNewerData !== undefined && nodeWithNewerData !== before?.NewerOn) {
    const attributes = { name, node, data: nodeWithNewerData };
    return { action: "started_without_data", ms, attributes };
  }
  if (copy && copy.At !== before?.FromCopy?.At) {
    return { action: "started_from_copy", ms, attributes: { name, node, copy: copy.At } };
  }
  return undefined;
}

function moveEvent(name: string, { Problem, From, To, At }: MoveResult): ChangeEvent {
  const ms = timeMs(At);
  const attributes = { name, from: From, to: To };
  if (Problem === undefined) return { action: "moved", ms, attributes };
  return { action: "move_failed", ms, attributes: { ...attributes, error: Problem } };
}
