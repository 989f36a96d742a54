/** Chooses the node on which an app is kept ready. */
import { type Node, nodeName } from "../../../model/nodes/node.ts";
import { isPassedOver, standbyNodeOf } from "../../../model/stacks/standby.ts";
import type { View } from "../../../model/view.ts";
import {
  type CopiedSet,
  copiesOn,
  hasOtherData,
  momentOf,
  setsOfApp,
} from "../failover/copied_sets.ts";
import { nodeWithTasks, tasksToTakeOver } from "./app_tasks.ts";
import { type Load, standbyObstacles } from "./obstacles.ts";
import { standbyApps } from "./shared_room.ts";

/** What a standby must provide for. */
export interface AppLoad extends Load {
  readonly app: string;
  /** The id of the app's node; undefined if it has no data and runs nowhere. */
  readonly from: string | undefined;
  /** The app's data; undefined if it has none. */
  readonly set: CopiedSet | undefined;
}

/** @param sets all sets of the cluster. If the app has several, the result is about the first. */
export function appLoad(view: View, app: string, sets: readonly CopiedSet[]): AppLoad {
  const [set] = setsOfApp(sets, app);
  const from = set?.from ?? nodeWithTasks(view, app);
  // Apps that share data fail over together, so one node must suit all of them.
  const tasks = (set?.apps ?? [app]).flatMap((member) => tasksToTakeOver(view, member, from));
  return { app, from, set, tasks, names: set?.names ?? [] };
}

/** The time of the node's copy of the app's data; undefined unless it has all of one moment. */
export const copyTimeOn = (view: View, { set }: AppLoad, node: Node): string | undefined =>
  set && momentOf(copiesOn(view, set, node.ID));

export const otherNodes = (view: View, { from }: AppLoad): Node[] =>
  [...view.all("node")].filter(({ ID }) => ID !== from)
    .sort((a, b) => nodeName(a) < nodeName(b) ? -1 : 1);

/** The best node that can run the app; undefined if there is none. */
export const chooseStandbyNode = (view: View, load: AppLoad): Node | undefined =>
  rankStandbyNodes(view, load).next().value;

/**
 * The nodes that can run the app. Prefers, most important first:
 * 1. a node that the leader has not passed over as blocked
 * 2. a node with a copy of the data
 * 3. the present choice, which has the images
 * 4. the node with the fewest standbys of other apps, and then with the fewest tasks
 */
export function rankStandbyNodes(view: View, load: AppLoad): IteratorObject<Node, undefined> {
  const present = standbyNodeOf(view, load.app);
  const ranked = leastBusyFirst(view, load).map((node) => ({
    node,
    isBlocked: Number(isPassedOver(view, load.set?.apps ?? [load.app], node.ID)),
    hasCopy: Number(copyTimeOn(view, load, node) !== undefined),
    isPresent: Number(node.ID === present?.ID),
  }));
  ranked.sort((a, b) =>
    a.isBlocked - b.isBlocked || b.hasCopy - a.hasCopy || b.isPresent - a.isPresent
  );
  const isFree = ({ ID }: Node) => !load.set || !hasOtherData(view, load.set, ID);
  // The iterator checks only the nodes that the caller takes.
  return ranked.values().map(({ node }) => node)
    .filter((node) => isFree(node) && standbyObstacles(view, load, node).length === 0);
}

/** Apps that get their standbys at the same time have no node yet, and take turns by their names. */
function leastBusyFirst(view: View, load: AppLoad): Node[] {
  const ownApps = load.set?.apps ?? [];
  const others = standbyApps(view).filter((app) => app !== load.app && !ownApps.includes(app));
  const chosenIds = others.map((app) => standbyNodeOf(view, app)?.ID);
  const nodes = otherNodes(view, load).map((node) => ({
    node,
    standbys: chosenIds.filter((id) => id === node.ID).length,
    tasks: [...view.tasksOfNode(node.ID)].filter((task) => task.DesiredState === "running").length,
  }));
  const sorted = () => nodes.toSorted((a, b) => a.standbys - b.standbys || a.tasks - b.tasks);
  if (nodes.length > 1 && !standbyNodeOf(view, load.app)) {
    const firstApp = ownApps[0] ?? load.app;
    for (const app of others) {
      if (app < firstApp && !standbyNodeOf(view, app)) sorted()[0]!.standbys++;
    }
  }
  return sorted().map(({ node }) => node);
}
