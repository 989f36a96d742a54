import { newId } from "../../base/ids.ts";
import type { Random } from "../../base/random.ts";
import { DEFAULT_MOVES_PER_MINUTE, relocate } from "../../core/orchestrator/relocate.ts";
import { isBusy, planRebalance } from "../../core/scheduler/rebalance.ts";
import type { Cluster, RebalanceRequest } from "../../model/cluster/cluster.ts";
import { timeMs, timeText } from "../../model/meta.ts";
import { isAwaited, type Node } from "../../model/nodes/node.ts";
import { modeOf } from "../../model/services/service.ts";
import { type Applied, type Change, clusterOf, type View } from "../../model/view.ts";
import type { Reconciler } from "./control_loop.ts";

/** How long a new node must stay ready before tasks move to it. */
export const SETTLE_MS = 10_000;
/**
 * A rebalance request that is still open after this time is dropped, because the cluster has
 * probably changed since the request was made.
 */
const REQUEST_LIFE_MS = 60 * 60_000;
/**
 * The interval at which open rebalance requests are checked while tasks are moving or nodes are
 * reconnecting. The check runs even if the store has not changed.
 */
const LOOK_AGAIN_MS = 5_000;
/**
 * Once this many rebalance requests are open, no new request is created when a node joins. A node
 * that joins repeatedly gets at most one open request.
 */
const MAX_REQUESTS = 1_000;

const REQUESTS = "requests";

/**
 * Carries out requests to spread tasks evenly. Whenever the previous moves are done, it makes a new
 * plan and marks tasks for moving, up to the per-minute limit. A request ends when there is nothing
 * left to move. With the `on-join` policy, a request is also created when a node joins, comes back
 * or becomes active again.
 */
export function rebalanceReconciler(random: Random): Reconciler {
  return {
    name: "rebalancer",
    allKeys: () => [REQUESTS],
    tables: ["cluster", "node", "task", "service"],
    *keysOf(change, view) {
      if (change.table === "cluster") yield REQUESTS;
      else if (change.table === "node" && joined(change)) {
        if (clusterOf(view)?.Policy?.Rebalance === "on-join") yield change.object.ID;
      } else if (change.table === "task" || change.table === "service") {
        if (clusterOf(view)?.Rebalances?.length) yield REQUESTS;
      }
    },
    reconcile: (view, key, nowMs) => {
      const cluster = clusterOf(view);
      if (!cluster) return { changes: [] };
      return key === REQUESTS
        ? fulfil(view, cluster, nowMs)
        : { changes: requestFor(cluster, key, newId(random), nowMs) };
    },
  };
}

/**
 * Whether a node has just started to accept tasks. A node that only reconnects after a change of
 * leader does not count.
 */
function joined({ op, object, previous }: Applied<"node">): boolean {
  if (op !== "update" || !previous || !takesTasks(object) || takesTasks(previous)) return false;
  return previous.Status.State !== "unknown" || previous.Description === undefined ||
    previous.Spec.Availability !== object.Spec.Availability;
}

function takesTasks(node: Node): boolean {
  return node.Status.State === "ready" && isActive(node);
}

const isActive = ({ Spec }: Node) => (Spec.Availability ?? "active") === "active";

function requestFor(cluster: Cluster, nodeId: string, id: string, nowMs: number): Change[] {
  const open = cluster.Rebalances ?? [];
  if (open.some(({ NodeID, ServiceID }) => NodeID === nodeId && !ServiceID)) return [];
  if (open.length >= MAX_REQUESTS) return [];
  const request: RebalanceRequest = {
    ID: id,
    NodeID: nodeId,
    CreatedAt: timeText(nowMs),
    NotBefore: timeText(nowMs + SETTLE_MS),
  };
  return [{
    op: "update",
    table: "cluster",
    object: { ...cluster, Rebalances: [...open, request] },
  }];
}

/**
 * Plans task moves for the open rebalance requests. Only one request at a time gets moves, because
 * simultaneous plans would ignore each other's moves.
 */
function fulfil(
  view: View,
  cluster: Cluster,
  nowMs: number,
): { changes: Change[]; wakeAtMs?: number } {
  const open = cluster.Rebalances ?? [];
  // Wait until all nodes have reconnected after a change of leader: a plan would ignore the nodes
  // that are still missing.
  const early = [...view.all("node")].some((node) => isAwaited(node) && isActive(node));
  const kept: RebalanceRequest[] = [];
  let moves: Change[] = [];
  let wakeAtMs = Infinity;
  const wakeAt = (ms: number) => wakeAtMs = Math.min(wakeAtMs, ms);
  for (const request of open) {
    const { ServiceID: serviceId, NodeID: toNodeId } = request;
    if (timeMs(request.CreatedAt) + REQUEST_LIFE_MS <= nowMs) continue;
    const node = toNodeId === undefined ? undefined : view.get("node", toNodeId);
    if (
      toNodeId !== undefined && !(node && (takesTasks(node) || (isAwaited(node) && isActive(node))))
    ) continue;
    if (early) {
      wakeAt(nowMs + LOOK_AGAIN_MS);
      kept.push(request);
      continue;
    }
    if (timeMs(request.NotBefore) > nowMs) {
      wakeAt(timeMs(request.NotBefore));
      kept.push(request);
      continue;
    }
    const plan = moves.length > 0 ? [] : planRebalance(view, {
      nowMs,
      ...(serviceId === undefined ? {} : { serviceId }),
      ...(toNodeId === undefined ? {} : { toNodeId }),
    });
    if (plan.length > 0) {
      const marked = relocate(view, plan, {
        nowMs,
        movesPerMinute: cluster.Policy?.MovesPerMinute ?? DEFAULT_MOVES_PER_MINUTE,
      });
      moves = marked.changes;
      if (marked.wakeAtMs !== undefined) wakeAt(marked.wakeAtMs);
    } else if (moves.length === 0 && !someBusy(view, serviceId, nowMs)) continue;
    kept.push(request);
    wakeAt(nowMs + LOOK_AGAIN_MS);
  }
  const changes: Change[] = kept.length === open.length
    ? moves
    : [...moves, { op: "update", table: "cluster", object: { ...cluster, Rebalances: kept } }];
  return wakeAtMs === Infinity ? { changes } : { changes, wakeAtMs };
}

/**
 * True if tasks are still being moved or updated in the given service, or in any replicated service
 * if `serviceId` is undefined. The rebalance request then stays open, so that more moves can be
 * planned afterwards.
 */
function someBusy(view: View, serviceId: string | undefined, nowMs: number): boolean {
  for (const service of view.all("service")) {
    if (serviceId !== undefined && service.ID !== serviceId) continue;
    if (modeOf(service.Spec) === "replicated" && isBusy(view, service, nowMs)) return true;
  }
  return false;
}
