/**
 * The part of the leader's messages to a node that lists the node's data, and the data that each of
 * its tasks must find. The node checks its disk against this list before it starts a task.
 */
import { placeOfSlot, placeOn } from "@/src/core/data/location/places.ts";
import { nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { neededNames } from "@/src/core/data/location/task_data.ts";
import { unheardNodes } from "@/src/core/data/waits/unheard_nodes.ts";
import { sameValue } from "@/src/core/dispatcher/assignments.ts";
import type { DataRecord, ToldPlace } from "@/src/model/data/data_records.ts";
import type { Assignment } from "@/src/model/calls/session.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isOnNode } from "@/src/model/tasks/task_transitions.ts";
import type { Applied, View } from "@/src/model/view.ts";
import type { Volume, VolumePlace, VolumeUser } from "@/src/model/data/volume.ts";
import { dataNames } from "@/src/model/data/task_data.ts";

/**
 * Adds the list of the node's data, and of what its tasks need, to the node's assignments. `needs`
 * maps a task's id to the data without which it must not start. `unheard` lists the nodes that have
 * not reported their data since the cluster was restored from a backup.
 */
export function addData(
  assignments: Map<string, Assignment>,
  view: View,
  tasks: readonly Task[],
  nodeId: string,
): void {
  if (view.count("volume") === 0) return;
  const names = new Set(tasks.filter(({ Status }) => isOnNode(Status.State)).flatMap(dataNames));
  const blanks = [...names].sort().flatMap((name) => view.get("volume", name)?.Blank ?? []);
  assignments.set("data/", {
    kind: "data",
    id: "",
    nodeId,
    records: recordsOfNode(view, nodeId),
    needs: neededDataByTask(view, tasks),
    unheard: unheardNodes(view),
    ...(blanks.length > 0 && { blanks }),
  });
}

function recordsOfNode(view: View, nodeId: string): DataRecord[] {
  return [...view.all("volume")]
    .map((volume) => recordOf(view, volume, nodeId))
    .filter((record) => record !== undefined)
    .sort((a, b) => a.Name < b.Name ? -1 : 1);
}

function neededDataByTask(view: View, tasks: readonly Task[]): Record<string, string[]> {
  const needs: Record<string, string[]> = {};
  for (const task of tasks.filter(({ Status }) => isOnNode(Status.State))) {
    const names = neededNames(view, task);
    if (names.length > 0) needs[task.ID] = names;
  }
  return needs;
}

/**
 * What the node must know of a volume: its own place, and the places of other nodes that have newer
 * data for one of its slots. Undefined if the node has nothing to check, because no slot has used
 * the data there, or because the data is on shared storage.
 */
function recordOf(view: View, volume: Volume | undefined, nodeId: string): DataRecord | undefined {
  const local = placeOn(volume, nodeId);
  if (!volume || !local?.Users?.length || local.Shared) return undefined;
  // During a failover to this node, the node would mistake its old data for the standby copy.
  if (local.Adopting) return undefined;

  const localSlots = new Set(local.Users.map(({ Slot }) => Slot));
  // The node's slots whose current data is at the place.
  const usersAt = (place: VolumePlace): VolumeUser[] =>
    (place.Users ?? []).filter(({ Slot }) =>
      localSlots.has(Slot) && placeOfSlot(volume, Slot) === place
    );
  const Others = volume.Places
    .filter((place) => place !== local && !place.Shared)
    .map((place) => toldPlace(view, place, usersAt(place)))
    .filter(({ Users }) => Users.length > 0);
  // Only the node that has the data needs its traits, such as its real path and mounts.
  return { Name: volume.ID, Own: toldPlace(view, local, usersAt(local), local.Traits), Others };
}

/**
 * A place as a node is told it. `Birth` is the creation time of the data's folder, and `Filled`
 * says that it has had files. `NewerOn` is the id of a node with newer data.
 */
function toldPlace(
  view: View,
  place: VolumePlace,
  Users: VolumeUser[],
  Traits?: VolumePlace["Traits"],
): ToldPlace {
  return {
    NodeID: place.NodeID,
    NodeName: nameOfPlace(view, place),
    ...(place.Birth ? { Birth: place.Birth } : {}),
    ...(place.Filled ? { Filled: true } : {}),
    ...(Traits ? { Traits } : {}),
    ...(place.NewerOn ? { NewerOn: place.NewerOn } : {}),
    Users,
  };
}

/**
 * The ids of the nodes whose list a change of the store can affect, so that the leader must work
 * out their assignments again.
 */
export function dataReach(view: View, change: Applied): string[] {
  if (change.table === "volume") return nodesAffectedByVolume(view, change);
  if (change.table === "node" && endsSuspension(change)) {
    return [...view.all("node")].map((node) => node.ID);
  }
  return [];
}

function nodesAffectedByVolume(view: View, { op, object, previous }: Applied<"volume">): string[] {
  const before = op === "remove" ? object : previous;
  const after = op === "remove" ? undefined : object;
  const nodeIds = [...object.Places, ...previous?.Places ?? []].map((place) => place.NodeID);
  if (hasCopyPlan(before) !== hasCopyPlan(after)) return nodeIds;
  const hasNewRecord = (nodeId: string) =>
    !sameValue(recordOf(view, before, nodeId), recordOf(view, after, nodeId));
  return nodeIds.filter(hasNewRecord);
}

/**
 * Whether the changed node has suspended the data checks of all nodes, and no longer does. A node
 * suspends them from a restore of the cluster until its report.
 */
function endsSuspension({ op, object, previous }: Applied<"node">): boolean {
  if (op === "remove") return !!object.Unheard;
  return !!previous?.Unheard && !object.Unheard;
}

/** A plan for standby copies makes tasks need their data, and so changes `needs`. */
const hasCopyPlan = (volume: Volume | undefined): boolean => volume?.CopyPlan !== undefined;
