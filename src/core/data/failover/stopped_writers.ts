/**
 * Tells whether a node has certainly stopped writing, so that a standby copy may replace its data.
 * Either the node says so itself, or its lease has run out.
 */
import type { Lapse } from "../../../model/data/lease.ts";
import type { Node } from "../../../model/nodes/node.ts";
import type { View } from "../../../model/view.ts";
import type { CopiedSet } from "./copied_sets.ts";

/**
 * Whether the node has provably stopped all tasks that use the set's data.
 * @param lapse the leader's proof of how long the node's lease was not renewed, if it has one
 */
export function hasStopped(view: View, set: CopiedSet, lapse: Lapse | undefined): boolean {
  const node = view.get("node", set.from);
  if (lapse === undefined || node?.Status.State !== "down") return false;
  // The lapse must have been measured in this outage, and for this lease.
  if (node.DownSince !== lapse.downSince || node.Lease?.ID !== lapse.leaseId) return false;
  return lapse.unrenewedMs >= (leasedMs(view, set) ?? Infinity);
}

/**
 * How long after the last renewal a copy may replace the set's data. Undefined if no confirmed
 * lease covers all of the data.
 */
export function leasedMs(view: View, { names, from, plan }: CopiedSet): number | undefined {
  const lease = view.get("node", from)?.Lease;
  if (!lease?.Confirmed) return undefined;
  const times = names.map((name) => lease.Data.find(({ Name }) => Name === name)?.TakeOverMs);
  return times.includes(undefined) ? undefined : Math.max(plan.TakeOverMs, ...times as number[]);
}

/**
 * Whether the set's node has gone down in a shutdown, and has given up its lease for it. Only the
 * leader revives that lease, so tasks that have stopped cannot start there unnoticed.
 */
export function hasShutDown(view: View, set: CopiedSet): boolean {
  const node = view.get("node", set.from);
  const isOff = node?.Status.State === "down" && node.Stopping === "shutdown";
  return isOff && leasedMs(view, set) !== undefined;
}

/** Whether the node itself has said that it runs no tasks any more. */
export const hasSignedOff = (node: Node): boolean => node.Away === true || hasLeft(node);

/** Whether the node has left the cluster by itself, and so removes its tasks. */
export const hasLeft = (node: Node | undefined): boolean =>
  node?.Status.State === "down" && node.MayReturn === false;
