/** Groups data into the sets of which other nodes keep standby copies. */
import type { View } from "../../../model/view.ts";
import type { CopyPlan, Volume, VolumeCopy } from "../../../model/data/volume.ts";
import { dataMounts, isFolder, isInside } from "../../../model/data/task_data.ts";
import { nextTaskOf } from "../location/task_data.ts";
import { companionFinder, companions } from "./companions.ts";
import { isOnlyCopied, slotsWithDataOn } from "../location/places.ts";
import { appsCovering, copyPlansOn, isCopied } from "../standby/covered_data.ts";

/** Data on one node that is copied at one moment, and fails over together. */
export interface CopiedSet {
  /** Sorted. */
  readonly names: readonly string[];
  /** Id of the node with the data; empty if the data is gone and its node is unknown. */
  readonly from: string;
  /** Combines the volumes' plans: the most copies, the shortest interval, the latest failover. */
  readonly plan: CopyPlan;
  /** The apps whose standby covers the set, sorted. Empty if only its volumes have plans. */
  readonly apps: readonly string[];
}

/** All sets that have copies or need them. One volume's plan covers all data of its tasks. */
export function copiedSets(view: View): CopiedSet[] {
  const sets: CopiedSet[] = [];
  const findCompanions = companionFinder(view);
  // Each volume of a set leads to the same set. These are the members so far, as `NODE NAME`.
  const members = new Set<string>();
  for (const volume of [...view.all("volume")].sort((a, b) => a.ID < b.ID ? -1 : 1)) {
    if (!isCopied(view, volume)) continue;
    for (const from of sourcesOf(volume)) {
      if (members.has(`${from} ${volume.ID}`)) continue;
      const set = setOf(view, findCompanions(volume.ID, from), from);
      if (!set) continue;
      sets.push(set);
      for (const name of set.names) members.add(`${from} ${name}`);
    }
  }
  return sets;
}

/** The sets with the data of an app that has a standby: one for each node with some of it. */
export const setsOfApp = (sets: readonly CopiedSet[], app: string): CopiedSet[] =>
  sets.filter(({ apps }) => apps.includes(app));

/** The set to which a volume's data on a node belongs; undefined if no plan covers the data. */
export function copiedSetOf(view: View, name: string, from: string): CopiedSet | undefined {
  // The companions are `name` itself, and all data on the node that shares a task with it.
  return setOf(view, companions(view, name, from), from);
}

function setOf(view: View, names: readonly string[], from: string): CopiedSet | undefined {
  const volumes = names.map((name) => view.get("volume", name));
  const plans = volumes.flatMap((volume) => copyPlansOn(view, volume, from));
  if (plans.length === 0) return undefined;
  // `TakeOverMs` is how long the node must be down before a copy replaces its data.
  const failoverTimes = plans.map(({ TakeOverMs }) => TakeOverMs);
  const plan = {
    Count: Math.max(...plans.map(({ Count }) => Count)),
    EveryMs: Math.min(...plans.map(({ EveryMs }) => EveryMs)),
    ...(plans.some(({ IsEager }) => IsEager) && { IsEager: true }),
    // 0 means that there is never an automatic failover.
    TakeOverMs: failoverTimes.includes(0) ? 0 : Math.max(...failoverTimes),
  };
  const apps = new Set(volumes.flatMap((volume) => appsCovering(view, volume, from)));
  return { names, from, plan, apps: [...apps].sort() };
}

/**
 * The ids of the nodes from which the volume is copied: each node with the current data of a
 * replica, or else the node with the most recently used data. Returns `[""]` if the data is lost
 * and only copies remain.
 */
export function sourcesOf(volume: Volume): string[] {
  if (isOnlyCopied(volume)) return [""];
  // Data on network storage (`Shared`) and data that a person gave up (`Dismissed`) get no copies.
  const nodesByLastUse = volume.Places
    .filter(({ Shared, Dismissed }) => !Shared && !Dismissed)
    .sort((a, b) => (a.UsedAt ?? "") > (b.UsedAt ?? "") ? -1 : 1)
    .map(({ NodeID }) => NodeID);
  // `slotsWithDataOn` are the slots whose current data is on the node.
  const hasReplicaData = (nodeId: string) => slotsWithDataOn(volume, nodeId).some(isNumberedSlot);
  const nodesOfReplicas = nodesByLastUse.filter(hasReplicaData);
  return nodesOfReplicas.length > 0 ? nodesOfReplicas.sort() : nodesByLastUse.slice(0, 1);
}

/** A replica's slot ends with a number, and a global service's slot with a node's id. */
const isNumberedSlot = (slot: string): boolean => /\.\d+$/.test(slot);

/** The node's copy of each of the set's names, in their order; undefined for a missing copy. */
export function copiesOn(
  view: View,
  { names, from }: Pick<CopiedSet, "names" | "from">,
  nodeId: string,
): (VolumeCopy | undefined)[] {
  return names.map((name) =>
    view.get("volume", name)?.Copies?.find(({ NodeID, From }) => NodeID === nodeId && From === from)
  );
}

/** The container that keeps the node from putting its copy in place; undefined if none is known. */
export const strangerOn = (view: View, set: CopiedSet, nodeId: string): string | undefined =>
  copiesOn(view, set, nodeId).find((copy) => copy?.Stranger)?.Stranger;

/**
 * The time at which all these copies were made; undefined if one is missing or the times differ.
 */
export function momentOf(copies: readonly (VolumeCopy | undefined)[]): string | undefined {
  const at = copies[0]?.At;
  return copies.every((copy) => copy?.At === at) ? at : undefined;
}

/**
 * Whether a replica keeps its current data on this node, under one of the set's names or inside one
 * of its folders. A copy must not replace that data.
 */
export function hasOtherData(view: View, { names }: CopiedSet, nodeId: string): boolean {
  const slotsThere = (name: string) => slotsWithDataOn(view.get("volume", name)!, nodeId);
  if (names.some((name) => slotsThere(name).length > 0)) return true;
  const folders = names.filter(isFolder);
  return folders.length > 0 && [...view.all("volume")]
    .filter(({ ID }) => folders.some((folder) => isInside(ID, folder)))
    .some(({ ID }) => slotsThere(ID).some((slot) => mayWriteTo(view, slot, ID)));
}

/** A slot without a task belongs to an app that is down, and may need its data again. */
function mayWriteTo(view: View, slot: string, name: string): boolean {
  const task = nextTaskOf(view, slot);
  return !task || dataMounts(task).some((mount) => mount.name === name && mount.writes);
}
