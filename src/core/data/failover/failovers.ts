/**
 * Decides when a standby copy replaces lost data without a person, and which copy. A node that is
 * down could be only cut off, so the leader waits until its lease has run out.
 */
import type { Lapse } from "../../../model/data/lease.ts";
import type { Volume } from "../../../model/data/volume.ts";
import { timeMs } from "../../../model/meta.ts";
import type { Node } from "../../../model/nodes/node.ts";
import { dataNames, overlaps } from "../../../model/data/task_data.ts";
import { isOnNode } from "../../../model/tasks/task_transitions.ts";
import type { View } from "../../../model/view.ts";
import {
  type CopiedSet,
  copiedSets,
  copiesOn,
  hasOtherData,
  momentOf,
  sourcesOf,
} from "./copied_sets.ts";
import { placeOn } from "../location/places.ts";
import { hasEveryWrite, stopAfterCopy } from "./last_copies.ts";
import { MIN_FAILOVER_MS } from "./lease.ts";
import { isTooOldForRest, lostPartOf } from "./lost_parts.ts";
import { hasLeft, hasShutDown, hasStopped } from "./stopped_writers.ts";
import { fitOfTasks } from "../../scheduler/fit.ts";
import { usersOn } from "../location/node_tasks.ts";
import { mayBeReplaced, reservationOf } from "../jobs/reservation.ts";
import { tasksToTakeOver } from "../standby/app_tasks.ts";
import { runObstacles } from "../standby/obstacles.ts";
import type { Task } from "../../../model/tasks/task.ts";
import { olderFileText } from "../../../model/project_files/leaving_files.ts";
import { isPassedOver } from "../../../model/stacks/standby.ts";
import { obstacleWords } from "../../../model/stacks/standby_words.ts";
import { droppedFolders } from "../location/current_data.ts";

/** A machine that has just joined again has this long to report the data that it kept. */
const REJOIN_MS = 2 * 60_000;

/** A set whose copies on the node `nodeId` replace its data. */
export interface Failover {
  readonly set: CopiedSet;
  readonly nodeId: string;
}

/**
 * The failovers that need no person, because the data is lost for good or for too long.
 * @param lapses by the id of the node whose lease was not renewed
 */
export function dueFailovers(
  view: View,
  nowMs: number,
  lapses: ReadonlyMap<string, Lapse> = new Map(),
): Failover[] {
  const due: Failover[] = [];
  for (const set of copiedSets(view)) {
    if (!isLostForGood(view, set, nowMs, lapses.get(set.from))) continue;
    const copy = usableCopy(view, set);
    if (!copy || isTooOldForRest(view, set, copy, nowMs)) continue;
    if (needsNoPerson(view, set, copy)) due.push({ set, nodeId: copy.nodeId });
  }
  return due;
}

/**
 * A person must judge a copy that mixes moments, cannot run, is older than a planned stop, or comes
 * with older files of a project.
 */
function needsNoPerson(view: View, set: CopiedSet, copy: UsableCopy): boolean {
  if (olderFileOfSet(view, set) !== undefined) return false;
  return copy.isOneMoment && copy.mayRun && !stopAfterCopy(view, set, copy.nodeId);
}

/** Says which file of a project a failover of the set would make older; undefined if none. */
export const olderFileOfSet = (view: View, set: CopiedSet): string | undefined =>
  olderFileText(view, tasksOfSet(view, set), set.from);

/** The copies on one node that can replace a set's data. */
export interface UsableCopy {
  readonly nodeId: string;
  /** The time of the oldest copy. */
  readonly at: string;
  /** Whether all copies show the same moment. */
  readonly isOneMoment: boolean;
  /** Whether some of the data's tasks may run on the node. Also true if there are no tasks. */
  readonly mayRun: boolean;
  /** Why the node cannot run all of an app with a standby. `mayRun` is false then. */
  readonly appObstacle?: string;
}

/**
 * Chooses the node whose copies replace a set's data; undefined if no ready node has a copy of all
 * the data. Prefers copies that were made at one moment, then the node on which most of the tasks
 * may run, then copies with every write, then a node that is not blocked, and then the newest
 * copies.
 */
export function usableCopy(view: View, set: CopiedSet): UsableCopy | undefined {
  const tasks = tasksOfSet(view, set);
  // A node with a copy of everything has one of the first volume, so no other node is asked.
  const firstVolumeCopies = view.get("volume", set.names[0]!)?.Copies ?? [];
  const candidates = firstVolumeCopies
    .map(({ NodeID }) => candidateOn(view, set, tasks, NodeID))
    .filter((candidate) => candidate !== undefined);
  const [best] = candidates.sort(bestFirst);
  if (!best) return undefined;
  const { allowedTasks, isLossless: _, isBlocked: __, ...copy } = best;
  const obstacle = appObstacle(view, set, copy.nodeId);
  if (obstacle !== undefined) return { ...copy, mayRun: false, appObstacle: obstacle };
  return { ...copy, mayRun: allowedTasks > 0 || tasks.length === 0 };
}

interface Candidate extends Pick<UsableCopy, "nodeId" | "at" | "isOneMoment"> {
  /** How many of the set's tasks may run on the node. */
  readonly allowedTasks: number;
  readonly isLossless: boolean;
  /** Whether the app's standby has left the node, because the app could not start there. */
  readonly isBlocked: boolean;
}

/** The node's copies of the set; undefined if they cannot replace its data. */
function candidateOn(
  view: View,
  set: CopiedSet,
  tasks: readonly Task[],
  nodeId: string,
): Candidate | undefined {
  const node = view.get("node", nodeId);
  const copies = copiesOn(view, set, nodeId);
  const isComplete = !copies.includes(undefined);
  if (node?.Status.State !== "ready" || node.Stopping || !isComplete) return undefined;
  // The copy must not replace the data that another replica has on this node.
  if (hasOtherData(view, set, nodeId)) return undefined;
  return {
    nodeId,
    at: copies.map((copy) => copy!.At).sort()[0]!,
    isOneMoment: momentOf(copies) !== undefined,
    allowedTasks: tasks.filter((task) => fitOfTasks(view, [task], node).fits).length,
    isLossless: hasEveryWrite(view, set, nodeId),
    isBlocked: isPassedOver(view, set.apps, nodeId),
  };
}

const bestFirst = (a: Candidate, b: Candidate): number =>
  Number(b.isOneMoment) - Number(a.isOneMoment) ||
  b.allowedTasks - a.allowedTasks ||
  Number(b.isLossless) - Number(a.isLossless) ||
  Number(a.isBlocked) - Number(b.isBlocked) ||
  (`${a.at} ${a.nodeId}` > `${b.at} ${b.nodeId}` ? -1 : 1);

/** The tasks that start from the set's copy: its users, and the other services of its apps. */
function tasksOfSet(view: View, { names, from, apps }: CopiedSet): Task[] {
  return [
    ...usersOn(view, names, from),
    ...apps.flatMap((app) => tasksToTakeOver(view, app, from)),
  ];
}

/**
 * Why the node cannot run all services of the apps whose standby covers the set. A failover loses
 * the newest writes, so it is only worth it if the whole app runs afterwards. A person who has
 * planned a failover for one of the volumes itself gets it anyway.
 */
function appObstacle(
  view: View,
  { apps, names, from }: CopiedSet,
  nodeId: string,
): string | undefined {
  const hasOwnPlan = names.some((name) => view.get("volume", name)?.CopyPlan?.TakeOverMs);
  if (apps.length === 0 || hasOwnPlan) return undefined;
  const tasks = apps.flatMap((app) => tasksToTakeOver(view, app, from));
  const [obstacle] = runObstacles(view, { tasks, names }, view.get("node", nodeId)!);
  return obstacle && obstacleWords(apps[0]!, obstacle).Sentence;
}

const isUpdating = (volume: Volume | undefined): boolean =>
  reservationOf(volume)?.Kind === "update";

/**
 * Whether a safe update has the set's data together with other data. No copy is made during an
 * update, so the set's copy would take only a part of the app back to the old version.
 */
export function isHeldByUpdate(view: View, { names }: CopiedSet): boolean {
  const updating = names.map((name) => view.get("volume", name)).filter(isUpdating);
  if (updating.length === 0) return false;
  const updateIds = updating.map((volume) => reservationOf(volume)!.ID);
  return [...view.all("volume")]
    .filter((volume) => updateIds.includes(reservationOf(volume)?.ID ?? ""))
    .some((volume) => !names.includes(volume.ID) || sourcesOf(volume).length > 1);
}

/** A volume of the set whose job, such as a move or a restore, must end before a failover. */
export function busyVolume(view: View, set: CopiedSet): Volume | undefined {
  return set.names.map((name) => view.get("volume", name))
    .find((volume) => isUpdating(volume) ? isHeldByUpdate(view, set) : mayBeReplaced(volume));
}

/** Whether the data is gone, or its node was removed, or is down and has stopped its tasks. */
export function isLostForGood(view: View, set: CopiedSet, nowMs: number, lapse?: Lapse): boolean {
  if (busyVolume(view, set) || droppedFolders(view, set.names, set.from).length > 0) return false;
  const node = view.get("node", set.from);
  if (!node) {
    // The node was removed. Its machine can still bring the data back as a node of the same name.
    const formerName = placeOn(view.get("volume", set.names[0]!), set.from)?.NodeName ?? "";
    return !hasJustRejoined(view, formerName, nowMs);
  }
  if (node.Status.State !== "down") {
    return lostPartOf(view, set) !== undefined && !isStillInUse(view, set);
  }
  // 0 turns the automatic failover off.
  return set.plan.TakeOverMs !== 0 && isDownLongEnough(view, set, { node, nowMs, lapse });
}

const isStillInUse = (view: View, { names, from }: CopiedSet): boolean =>
  usersOn(view, names, from).some(({ Status }) => isOnNode(Status.State));

function hasJustRejoined(view: View, nodeName: string, nowMs: number): boolean {
  // `CreatedAt` is in the future after the clock was set back.
  const isNew = (node: Node) => Math.abs(nowMs - timeMs(node.CreatedAt)) < REJOIN_MS;
  return [...view.nodesNamed(nodeName)].some(isNew);
}

function isDownLongEnough(
  view: View,
  set: CopiedSet,
  { node, nowMs, lapse }: { node: Node; nowMs: number; lapse: Lapse | undefined },
): boolean {
  // A last copy proves that the tasks have stopped.
  const hasLastCopy = () => [...view.all("node")].some(({ ID }) => hasEveryWrite(view, set, ID));
  if (hasShutDown(view, set) && hasLastCopy()) return true;
  if (!hasLeft(node)) return hasStopped(view, set, lapse);
  // A node that has left the cluster removes its tasks by itself, so no lapse is needed.
  return nowMs - timeMs(node.DownSince) >= Math.max(set.plan.TakeOverMs, MIN_FAILOVER_MS);
}

/**
 * Finds the failovers whose loss of data has stopped growing. At such a failover, the lost node
 * could still be writing to the old data. Now that node is back, and none of its tasks uses the
 * data. Returns the name of the data, and the node whose copy has replaced it.
 */
export function endedLosses(view: View): { name: string; nodeId: string }[] {
  const ended: { name: string; nodeId: string }[] = [];
  for (const { ID: name, Places } of view.all("volume")) {
    for (const { NodeID, Adopting: isFailoverUnfinished, FromCopy } of Places) {
      const lostNodeId = FromCopy?.MayRunOn;
      if (isFailoverUnfinished || !isBackAndIdle(view, lostNodeId, name)) continue;
      ended.push({ name, nodeId: NodeID });
    }
  }
  return ended;
}

/** Whether the node is ready, and none of its tasks uses the data `name`. */
function isBackAndIdle(view: View, nodeId: string | undefined, name: string): boolean {
  const node = view.get("node", nodeId ?? "");
  if (node?.Status.State !== "ready") return false;
  return ![...view.tasksOfNode(node.ID)].some((task) =>
    isOnNode(task.Status.State) && dataNames(task).some((mounted) => overlaps(mounted, name))
  );
}
