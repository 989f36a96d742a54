/**
 * Decides on which node restored data goes. Data returns to its present node if that is ready, and
 * otherwise goes to a node that can run its tasks.
 */
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { shareSlot } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import { ownerText } from "./restore_sources.ts";
import { dataOf, nextTaskOf } from "@/src/core/data/location/task_data.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { type Group, slotsOfGroup } from "./restore_groups.ts";
import { type Choices, freeNodes, mayRun, tasksOf } from "./free_nodes.ts";

/** Gives each group a node. Groups with a common name never get the same node. */
export function restoreNodes(view: View, groups: readonly Group[]): Choices {
  const choices: Choices = new Map();
  // Each rule is tried for all groups before the next rule. So a group that can go anywhere does
  // not take the node that has the data of another group.
  const rules = [presentNode, nodeWithFormerName, bestFreeNode];
  for (const rule of rules) {
    for (const group of groups) {
      if (choices.has(group)) continue;
      const choice = rule(view, group, choices);
      if (choice !== undefined) choices.set(group, choice);
    }
  }
  return choices;
}

/**
 * The ready node that has the group's data, or that has or is getting other data of its tasks.
 * Undefined leaves the choice to the next rule. A replica that must leave the data which it shares
 * with others (`isSplit`) does not follow its other data.
 */
function presentNode(view: View, group: Group): string | undefined {
  const tasks = tasksOf(view, group);
  const readyPlaces = group.flatMap(({ dataset }) => dataset.place ?? [])
    .filter(({ NodeID }) => isReady(view, NodeID));
  if (readyPlaces.length > 0 || group.some(({ dataset }) => dataset.isSplit)) {
    // A node from which the data is gone gets it back only if the tasks can still run there.
    return readyPlaces.find(({ NodeID, GoneAt }) =>
      !GoneAt || mayRun(view, tasks, view.get("node", NodeID)!)
    )?.NodeID;
  }
  return slotsOfGroup(group).flatMap((slot) => nodesWithDataOf(view, slot))
    .find((nodeId) => isReady(view, nodeId));
}

/** The nodes that have data of the slot, or to which a job is bringing such data. */
function nodesWithDataOf(view: View, slot: string): string[] {
  const task = nextTaskOf(view, slot);
  if (!task) return [];
  // `counts` is false for a folder without which the task may start on any node.
  return dataOf(view, task).filter(({ counts }) => counts).flatMap(({ name }) => {
    const volume = view.get("volume", name);
    const job = reservationOf(volume);
    if (job?.Slots?.includes(slot)) return [job.NodeID];
    // The data that the slot used last ties it to no node if it is gone, or on shared storage.
    const lastUsed = placeOfSlot(volume, slot);
    return lastUsed && !lastUsed.GoneAt && !lastUsed.Shared ? [lastUsed.NodeID] : [];
  });
}

/** A free node with the name of the node on which the snapshot was taken. */
function nodeWithFormerName(
  view: View,
  group: Group,
  choices: Choices,
): string | FleetError | undefined {
  const hasFormerName = (node: Node): boolean =>
    group.some(({ snapshot }) => snapshot.Node === nodeName(node));
  return choiceForSameSlots(group, choices) ??
    freeNodes(view, group, choices).find(hasFormerName)?.ID;
}

function bestFreeNode(view: View, group: Group, choices: Choices): string | FleetError {
  return choiceForSameSlots(group, choices) ?? freeNodes(view, group, choices)[0]?.ID ??
    noNodeError(group);
}

/** All data of a slot must be on one node, so a group follows an earlier group of its slots. */
function choiceForSameSlots(group: Group, choices: Choices): string | FleetError | undefined {
  const slots = slotsOfGroup(group);
  for (const [other, choice] of choices) {
    if (shareSlot(slotsOfGroup(other), slots)) return choice;
  }
}

function noNodeError(group: Group): FleetError {
  const { dataset, snapshot } = group[0]!;
  const title = dataTitle(dataset.name);
  const argument = shellWord(dataset.name);
  const owner = ownerText(dataset);
  return new FleetError(
    "unavailable",
    dataset.isGlobal
      ? `no ready node is named ${dataset.host}, whose ${title} a global service used: join such a node, or use fleet volume restore --node NODE --snapshot ${snapshot.ID} ${argument}`
      : `too few nodes for ${title} of ${owner}: it needs a ready, active node with restic that meets the constraints and has no other replica's data; add one, then run fleet volume restore ${argument}`,
  );
}
