/**
 * The leader's side of a node's announcement that its agent ends, as at a shutdown. The leader
 * stores the announcement, and tells the node whether to wait for last copies.
 */
import {
  MAX_FAILED_COPIES,
  type NodeStop,
  type StopAnswer,
} from "../../model/data/planned_stop.ts";
import type { Node } from "../../model/nodes/node.ts";
import type { View } from "../../model/view.ts";
import { type CopiedSet, copiedSets } from "../data/failover/copied_sets.ts";
import { lacksLastCopy } from "../data/failover/last_copies.ts";
import { isCopiedFrom, withPlannedStops } from "../data/failover/planned_stops.ts";
import { placeOn } from "../data/location/places.ts";
import type { Transaction } from "../store/transaction.ts";
import { outlastsManagers } from "../data/failover/lease_terms.ts";

/**
 * Stores what the node has announced, or without a `stop`, that it is in service again. The stops
 * of the data change in the same transaction. So they are stored before the node gets its answer,
 * and they end before a returning node gets its tasks.
 */
export function recordNodeStop(
  tx: Transaction,
  nodeId: string,
  stop: NodeStop | undefined,
  nowMs: number,
): void {
  const found = tx.get("node", nodeId);
  if (!found || found.Stopping === stop) return;
  const copied = [...tx.all("volume")].filter(({ Copies }) => Copies?.length);
  if (stop && copied.length === 0) return;
  const { Stopping: _stop, ...node } = found;
  tx.update("node", stop ? { ...node, Stopping: stop } : node);
  for (const volume of copied) {
    const next = withPlannedStops(tx, volume, nowMs);
    if (next !== volume) tx.update("volume", next);
  }
}

/**
 * When machines shut down together, each can be the target or the quorum for another one's last
 * copy. So all of them wait for all last copies. They also wait until the leader has withdrawn the
 * leases of the machines that stay on.
 */
export function answerToStop(view: View, nodeId: string): StopAnswer {
  if (!view.get("node", nodeId)?.Stopping) return { data: [], isCopying: false };
  const data = [...view.all("volume")].filter((volume) => isCopiedFrom(volume, nodeId));
  const isCopying = copiedSets(view).some((set) => awaitsLastCopy(view, set)) ||
    [...view.all("node")].some((node) => mustGiveUpLease(view, node));
  return { data: data.map(({ ID }) => ID), isCopying };
}

const mustGiveUpLease = (view: View, node: Node): boolean =>
  node.Lease !== undefined && node.Status.State !== "down" && outlastsManagers(view, node);

function awaitsLastCopy(view: View, set: CopiedSet): boolean {
  const source = view.get("node", set.from);
  if (!source?.Stopping || source.Stopping === "agent" || !mayCopy(source)) return false;
  if (set.names.some((name) => cannotBeCopied(view, name, set.from))) return false;
  const others = [...view.all("node")].filter(({ ID }) => ID !== set.from);
  const isTarget = (node: Node) =>
    mayCopy(node) && (node.Spec.Availability ?? "active") === "active";
  return others.some(isTarget) && others.every(({ ID }) => lacksLastCopy(view, set, ID));
}

/** Whether the data is not on the node's disk, or its last copy has failed too often. */
function cannotBeCopied(view: View, name: string, nodeId: string): boolean {
  const { GoneAt, Adopting, Stop } = placeOn(view.get("volume", name), nodeId) ?? {};
  return Boolean(GoneAt || Adopting) || (Stop?.FailedCopies ?? 0) >= MAX_FAILED_COPIES;
}

/** A node counts until it is down, because all nodes are `unknown` after a change of leader. */
const mayCopy = ({ Status, Description }: Node): boolean =>
  Status.State !== "down" && Description?.Volumes !== undefined && !Description.Volumes.Problem;
