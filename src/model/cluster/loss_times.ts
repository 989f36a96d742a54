/** How long the cluster takes to replace a machine. Every promised time comes from here. */
import { NS_PER_MS } from "../../base/duration.ts";
import { clusterOf, type View } from "../view.ts";
import { CLUSTER_DEFAULTS } from "./cluster.ts";

/** A session ends after this many heartbeat periods without a message. */
export const MISSED_HEARTBEATS = 3;
/** From the leader's decision to a started container, if its image is there. */
const START_MS = 15_000;

/** How long the leader takes to notice the death of a node. */
export function noticeMs(view: View): number {
  const periodNs = clusterOf(view)?.Spec.Dispatcher?.HeartbeatPeriod ||
    CLUSTER_DEFAULTS.heartbeatPeriodNs;
  return MISSED_HEARTBEATS * periodNs / NS_PER_MS;
}

/** From a node's death until its task runs elsewhere. Its lease runs out while the leader has yet to notice the death. */
export const runsAgainAfterMs = (view: View, leaseMs = 0): number =>
  Math.max(noticeMs(view), leaseMs) + START_MS;
