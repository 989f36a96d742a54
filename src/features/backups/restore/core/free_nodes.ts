/** Lists the nodes that can take restored data which has no node yet, best first. */
import type { FleetError } from "@/src/base/errors.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { kinship } from "@/src/model/data/volume_backup.ts";
import { nodesForBackups } from "../../repository/core/repository_access.ts";
import { slotsOn } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { fitOfTasks } from "@/src/core/scheduler/fit.ts";
import { nextTaskOf } from "@/src/core/data/location/task_data.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { projectData, projectOfSlots } from "@/src/core/data/location/project_data.ts";
import { type Group, slotsOfGroup } from "./restore_groups.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";

/** For each group, the id of its node, or why no node can take it. */
export type Choices = Map<Group, string | FleetError>;

/**
 * The nodes that can run the group's tasks and have no other slot's data under its names, best
 * first. The data of a global service belongs to its node, so no other node is free for it.
 */
export function freeNodes(view: View, group: Group, choices: Choices): Node[] {
  if (group.some(({ dataset }) => dataset.isGlobal)) return [];
  const tasks = tasksOf(view, group);
  const slots = slotsOfGroup(group);
  const names = group.map(({ dataset }) => dataset.name);
  const hasOnlyOwnSlots = ({ ID }: Node): boolean =>
    names.every((name) => slotsOn(view, name, ID).every((slot) => slots.includes(slot)));
  const getsSameName = ({ ID }: Node): boolean =>
    groupsOn(choices, ID).flat().some(({ dataset }) => names.includes(dataset.name));
  const isFree = (node: Node): boolean => hasOnlyOwnSlots(node) && !getsSameName(node);
  const free = nodesForBackups(view).filter((node) => mayRun(view, tasks, node) && isFree(node));
  return bestFirst(view, free, { names, slots }, choices);
}

/**
 * The tasks that will use the group's data: the next task of each of its slots. If there is none,
 * the first replica of each service that mounts the data stands in.
 */
export function tasksOf(view: View, group: Group): Task[] {
  const tasks = slotsOfGroup(group).flatMap((slot) => nextTaskOf(view, slot) ?? []);
  if (tasks.length > 0) return tasks;
  return group.flatMap(({ dataset }) => servicesMounting(view, dataset.name))
    .flatMap(({ Spec }) => nextTaskOf(view, `${Spec.Name}.1`) ?? []);
}

/** Whether the node is active, and nothing keeps a task from it, such as a placement constraint. */
export const mayRun = (view: View, tasks: readonly Task[], node: Node): boolean =>
  (node.Spec.Availability ?? "active") === "active" &&
  fitOfTasks(view, tasks, node).fits;

const groupsOn = (choices: Choices, nodeId: string): Group[] =>
  [...choices.keys()].filter((group) => choices.get(group) === nodeId);

/**
 * Prefers, in this order: nodes of this version, nodes with the project's other data, nodes that get fewer
 * other replicas, nodes on which the restore displaces less old data, and nodes with few volumes.
 */
function bestFirst(
  view: View,
  nodes: readonly Node[],
  { names, slots }: { readonly names: readonly string[]; readonly slots: readonly string[] },
  choices: Choices,
): Node[] {
  const volumes = names.map((name) => view.get("volume", name));
  const volumeCounts = volumeCountsByNode(view);
  // The slots' Compose project, if they have one. Its data counts for the node on which it is, or
  // for the node of the job that has reserved it.
  const project = projectOfSlots(view, slots);
  const nodesOfProject = projectData(view, project).filter(({ name }) => !names.includes(name))
    .map(({ name, nodeId }) => reservationOf(view.get("volume", name))?.NodeID ?? nodeId);

  function costsOf(node: Node): number[] {
    // For each group that this node gets already, the list of its slots.
    const planned = groupsOn(choices, node.ID).map(slotsOfGroup);
    const wouldRefuse = !takesWork(node);
    const hasProjectData = nodesOfProject.includes(node.ID) ||
      planned.some((others) => project && projectOfSlots(view, others) === project);
    // "Siblings" are different replicas of one service.
    const otherReplicas = planned.filter((others) => kinship(others, slots) === "sibling").length;
    // The node has old data under such a name: its own (a place), or a standby copy.
    const volumesToSetAside =
      volumes.filter((volume) =>
        placeOn(volume, node.ID) || volume?.Copies?.some(({ NodeID }) => NodeID === node.ID)
      ).length;
    const load = (volumeCounts.get(node.ID) ?? 0) + planned.length;
    return [Number(wouldRefuse), Number(!hasProjectData), otherReplicas, volumesToSetAside, load];
  }

  return nodes.map((node) => ({ node, costs: costsOf(node) }))
    .sort((a, b) => compareCosts(a.costs, b.costs))
    .map(({ node }) => node);
}

/** Sorts the lower costs first. A later cost counts only if all earlier costs are equal. */
function compareCosts(a: readonly number[], b: readonly number[]): number {
  const index = a.findIndex((cost, i) => cost !== b[i]);
  return index === -1 ? 0 : a[index]! - b[index]!;
}

function volumeCountsByNode(view: View): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { Places } of view.all("volume")) {
    for (const { NodeID } of Places) counts.set(NodeID, (counts.get(NodeID) ?? 0) + 1);
  }
  return counts;
}
