import type { Task } from "../../model/task.ts";
import { isOnNode } from "../../model/task_transitions.ts";
import type { View } from "../../model/view.ts";
import { localVolumes } from "../../model/volume.ts";
import type { Volume } from "../../model/volume.ts";
import { restoredNext } from "../volumes/backup_state.ts";
import { homesOf, isOnlyCopied, staysWithData, switching } from "../volumes/home.ts";
import type { Home } from "../volumes/home.ts";
import { apart, nameOfNode, waitsForData } from "../volumes/reasons.ts";
import type { PlacementGroup } from "./group.ts";
import type { Placed } from "./group.ts";
import { MANY_FAILURES, versionKey } from "./node_info.ts";

/**
 * Places a task on the node that holds its volume data. If the task cannot start there,
 * `staysWithData` decides whether it waits or goes elsewhere. Returns the reason if the task has to
 * wait.
 * @param pass the current scheduling pass, with the placements that it has made so far. `view` does
 * not show these placements yet.
 */
export function placeWithData(
  view: View,
  group: PlacementGroup,
  task: Task,
  pass: { readonly nowMs: number; readonly placed: readonly Placed[] },
): Placed | string {
  if (!task.Spec.ContainerSpec?.Mounts?.length) return group.place(task);
  const placed = chosenPlace(view, group, task, pass);
  if (typeof placed === "string") return placed;
  // Even a new replica, which has no data yet, must wait while the volume on its chosen node is
  // being moved, backed up or restored.
  const moving = switching(view, { ...task, NodeID: placed.info.node.ID });
  return moving ? waitsForMove(view, moving) : placed;
}

function chosenPlace(
  view: View,
  group: PlacementGroup,
  task: Task,
  { nowMs, placed }: { readonly nowMs: number; readonly placed: readonly Placed[] },
): Placed | string {
  const moving = switching(view, task);
  if (moving) return waitsForMove(view, moving);
  const next = restoredNext(
    localVolumes(task).flatMap((name) => view.get("volume", name) ?? []),
  );
  if (next) return waitsForMove(view, next);
  const gone = localVolumes(task).find((name) => isOnlyCopied(view.get("volume", name)));
  if (gone !== undefined) return `waits for the copy of volume ${gone}, whose data is gone`;
  const stays = staysWithData(view, task);
  const homes = homesOf(view, task);
  const [home = stays ? sharedHome(view, task, placed) : undefined, ...others] = homes;
  if (!home || (!home.isOwn && hasSibling(view, task, home.nodeId, placed))) {
    return group.place(task);
  }
  const elsewhere = others.find(({ nodeId }) => nodeId !== home.nodeId);
  if (stays && elsewhere) return apart(view, [home, elsewhere], nowMs);
  const there = group.place(task, home.nodeId);
  if (typeof there === "string") {
    return stays ? waitsForData(view, home, there, nowMs) : group.place(task);
  }
  const fails = there.info.failuresOf(versionKey(task), nowMs) >= MANY_FAILURES;
  return fails && !stays ? group.place(task) : there;
}

function waitsForMove(view: View, { ID, Move, Job }: Volume): string {
  return Move?.Phase === "switch"
    ? `waits for volume ${ID}, which is being moved to ${nameOfNode(view, Move.To)}`
    : `waits for the ${Job?.Kind ?? "move"} of volume ${ID}`;
}

/**
 * True if another replica of the task's service is on the node. When a service starts using an
 * existing volume, only one replica adopts the data. Once that replica is on the volume's node, the
 * scheduler places the other replicas without regard to the volume.
 */
function hasSibling(
  view: View,
  task: Task,
  nodeId: string,
  placed: readonly Placed[],
): boolean {
  const isSibling = (other: Task) => other.ServiceID === task.ServiceID && other.Slot !== task.Slot;
  return placed.some((other) => other.info.node.ID === nodeId && isSibling(other.task)) ||
    [...view.tasksOfService(task.ServiceID ?? "")].some((other) =>
      other.NodeID === nodeId && isOnNode(other.Status.State) && isSibling(other)
    );
}

/**
 * If a task of another service uses the same new volume as `task`, returns the node of that other
 * task. Placing `task` on the same node lets services that are deployed together share the volume's
 * data from the start.
 */
function sharedHome(view: View, task: Task, placed: readonly Placed[]): Home | undefined {
  const names = localVolumes(task).filter((name) => !view.get("volume", name));
  if (names.length === 0) return undefined;
  const sharedBy = (other: Task) =>
    other.ServiceID === task.ServiceID
      ? undefined
      : localVolumes(other).find((name) => names.includes(name));
  for (const { task: other, info } of placed) {
    const volume = sharedBy(other);
    if (volume !== undefined) return shared(volume, info.node.ID);
  }
  for (const other of view.all("task")) {
    if (other.NodeID === undefined || !isOnNode(other.Status.State)) continue;
    const volume = sharedBy(other);
    if (volume !== undefined) return shared(volume, other.NodeID);
  }
  return undefined;
}

const shared = (volume: string, nodeId: string): Home => ({
  volume,
  nodeId,
  isOwn: true,
  usedAt: "",
});
