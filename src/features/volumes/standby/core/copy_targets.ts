/** Ranks the nodes that can hold a standby copy. */
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { isPassedOver } from "@/src/model/stacks/standby.ts";
import type { View } from "@/src/model/view.ts";
import { type CopiedSet, copiesOn, hasOtherData } from "@/src/core/data/failover/copied_sets.ts";
import { fitOfTasks } from "@/src/core/scheduler/fit.ts";
import { usersOn } from "@/src/core/data/location/node_tasks.ts";
import { appLoad, chooseStandbyNode } from "@/src/core/data/standby/standby_node.ts";

/**
 * The ids of the nodes that can hold a copy of the set. Prefers, most important first:
 * 1. the node of the app's standby, if that covers the set
 * 2. nodes that can run the set's tasks
 * 3. nodes without the data of another replica
 * 4. nodes that already have a copy
 * 5. nodes with copies of the project's other data, so that it fails over as a whole
 * 6. nodes that hold the fewest copies overall
 *
 * @param load the number of copies on each node
 */
export function targetsOf(
  view: View,
  set: CopiedSet,
  load: ReadonlyMap<string, number>,
  hasProjectCopy: (nodeId: string) => boolean,
): string[] {
  const users = usersOn(view, set.names, set.from);
  const nodes = [...view.all("node")].filter((node) => node.ID !== set.from && takesCopies(node));
  const standby = standbyNodeOfSet(view, set);
  // Conditions become 1 or 0, so that the sort can subtract them.
  const candidates = nodes.map((node) => ({
    node,
    mayRun: Number(fitOfTasks(view, users, node).fits),
    isStandby: Number(node.ID === standby?.ID),
    isFree: Number(!hasOtherData(view, set, node.ID)),
    copies: copiesOn(view, set, node.ID).filter((copy) => copy).length,
    hasProjectCopy: Number(hasProjectCopy(node.ID)),
    load: load.get(node.ID) ?? 0,
  }));
  candidates.sort((a, b) =>
    b.isStandby - a.isStandby ||
    b.mayRun - a.mayRun ||
    b.isFree - a.isFree ||
    b.copies - a.copies ||
    b.hasProjectCopy - a.hasProjectCopy ||
    a.load - b.load ||
    (nodeName(a.node) < nodeName(b.node) ? -1 : 1)
  );
  return candidates.map(({ node }) => node.ID);
}

/** The node that can run the whole app; undefined if there is none, or the set has no app. */
function standbyNodeOfSet(view: View, set: CopiedSet): Node | undefined {
  const [app] = set.apps;
  return app === undefined ? undefined : chooseStandbyNode(view, appLoad(view, app, [set]));
}

/** Whether the node can send or receive data. `Problem` says why not, as when rsync is missing. */
export const canCopy = ({ Status, Description }: Node) =>
  Status.State === "ready" && Description?.Volumes !== undefined &&
  Description.Volumes.Problem === undefined;

/** A node that is paused or drained gets no new copies. */
const takesCopies = (node: Node) =>
  canCopy(node) && (node.Spec.Availability ?? "active") === "active";

/** Whether the node gets new copies of the set, and the set's tasks could start from them. */
export function canFailOverTo(view: View, set: CopiedSet, nodeId: string): boolean {
  if (isPassedOver(view, set.apps, nodeId)) return false;
  const node = view.get("node", nodeId);
  return node !== undefined && takesCopies(node) && !hasOtherData(view, set, nodeId) &&
    usersOn(view, set.names, set.from).every((task) => fitOfTasks(view, [task], node).fits);
}
