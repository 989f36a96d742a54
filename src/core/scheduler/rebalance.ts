import { isPaused, isRollingOut, modeOf, type Service } from "../../model/services/service.ts";
import { nodeName } from "../../model/nodes/node.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import { relocatesUntilMs, slotName, type Task } from "../../model/tasks/task.ts";
import { isSharing } from "./together.ts";
import type { View } from "../../model/view.ts";
import { PlacementGroup } from "./group.ts";
import { isBooked, NodeInfo } from "./node_info.ts";
import { runsAtMostOnce } from "../../model/tasks/task_endings.ts";

/** A task that should move to another node. */
export interface Move {
  readonly taskId: string;
  readonly serviceId: string;
  /** The task's display name, such as `web.3`. */
  readonly name: string;
  readonly from: string;
  readonly to: string;
  readonly why: string;
}

export interface RebalanceScope {
  readonly nowMs: number;
  /** Restricts the plan to this service. By default, it covers all replicated services. */
  readonly serviceId?: string;
  /** Restricts the plan to moves onto this node, for example after the node has joined. */
  readonly toNodeId?: string;
}

/** Maximum number of moves in one plan; the rest are left for the next plan. */
const MAX_MOVES = 1_000;
/**
 * A task only moves if its node has at least this many more tasks than the target node. A smaller
 * imbalance does not justify stopping a healthy task.
 */
const MIN_DIFFERENCE = 2;

/**
 * Plans which running tasks to move so that each service is spread as the scheduler would spread it
 * today. Each move goes to a node with fewer tasks of the service. Jobs, global services and tasks
 * with data on their node are never moved. A service whose tasks are being moved or updated waits
 * for the next plan.
 */
export function planRebalance(view: View, scope: RebalanceScope): Move[] {
  const infos = nodesOf(view);
  const byId = new Map(infos.map((info) => [info.node.ID, info]));
  const moves: Move[] = [];
  const services = [...view.all("service")].sort((a, b) => a.ID < b.ID ? -1 : 1);
  for (const service of services) {
    if (scope.serviceId !== undefined && service.ID !== scope.serviceId) continue;
    if (modeOf(service.Spec) !== "replicated" || isBusy(view, service, scope.nowMs)) continue;
    // Skip a service whose update has failed. A moved task would restart with the new, failing
    // spec.
    if (isPaused(service)) continue;
    // Skip a service whose restart condition is `none`. Its tasks must run only once, and a move
    // would start them again on another node.
    if (runsAtMostOnce(service.Spec)) continue;
    if (isSharing(view, { ServiceID: service.ID, Spec: service.Spec.TaskTemplate ?? {} })) continue;
    for (;;) {
      const move = moves.length < MAX_MOVES
        ? bestMove(view, infos, byId, service, scope)
        : undefined;
      if (!move) break;
      moves.push(move);
    }
  }
  return moves;
}

/**
 * Whether a service's tasks are being moved or updated. Such a service is not rebalanced, because
 * the plan would count both the old tasks and their replacements.
 */
export function isBusy(view: View, service: Service, nowMs: number): boolean {
  if (isRollingOut(service)) return true;
  for (const task of view.tasksOfService(service.ID)) {
    if (isTerminal(task.Status.State)) continue;
    if (relocatesUntilMs(task, nowMs) > 0) return true;
  }
  return false;
}

function nodesOf(view: View): NodeInfo[] {
  const infos = [...view.all("node")].map((node) => new NodeInfo(node))
    .sort((a, b) => a.node.ID < b.node.ID ? -1 : 1);
  for (const info of infos) {
    for (const task of view.tasksOfNode(info.node.ID)) if (isBooked(task)) info.book(task);
  }
  return infos;
}

/**
 * Finds the service's next move. Updates `infos` so that the task counts towards its target node.
 */
function bestMove(
  view: View,
  infos: readonly NodeInfo[],
  byId: ReadonlyMap<string, NodeInfo>,
  service: Service,
  scope: RebalanceScope,
): Move | undefined {
  const loaded = infos.filter((info) => info.countOf(service.ID) > 0)
    .sort((a, b) => b.countOf(service.ID) - a.countOf(service.ID) || b.active - a.active);
  for (const from of loaded) {
    const task = movable(from, service.ID);
    if (!task) continue;
    const { NodeID: _, Relocate: __, Replaces: ___, ...fresh } = task;
    const group = new PlacementGroup(view, infos, byId, fresh, scope.nowMs);
    // Unbook the task while choosing, so that it does not count against its current node and zone.
    from.unbook(task.ID);
    const place = group.place(fresh);
    from.book(task);
    if ("Kind" in place) return undefined;
    const to = place.info;
    if (scope.toNodeId !== undefined && to.node.ID !== scope.toNodeId) continue;
    const [here, there] = [from.countOf(service.ID), to.countOf(service.ID)];
    if (here - there < MIN_DIFFERENCE) continue;
    from.unbook(task.ID);
    // The task is booked on the target node but keeps its old `NodeID`. This mismatch tells
    // `movable` that a move is already planned for the task.
    to.book(task);
    return {
      taskId: task.ID,
      serviceId: service.ID,
      name: slotName(task),
      from: from.node.ID,
      to: to.node.ID,
      why: `${nodeName(from.node)} runs ${here} of its tasks, ${nodeName(to.node)} ${there}`,
    };
  }
  return undefined;
}

/**
 * Picks the service's task to move off this node: the newest of the tasks that are running and may
 * be moved. The newest task has the least to lose from a restart.
 */
function movable(info: NodeInfo, serviceId: string): Task | undefined {
  let found: Task | undefined;
  for (const task of info.tasks()) {
    if (task.ServiceID !== serviceId || hasLocalData(task)) continue;
    if (
      task.Status.State !== "running" || task.Status.StoppedAt ||
      compareStates(task.DesiredState, "running") !== 0
    ) {
      continue;
    }
    // Skip a task that this plan has already moved here. Such a task still has its old `NodeID`.
    if (task.NodeID !== info.node.ID) continue;
    if (
      !found || task.CreatedAt > found.CreatedAt ||
      (task.CreatedAt === found.CreatedAt && task.ID > found.ID)
    ) found = task;
  }
  return found;
}

/** Whether the task keeps data on its node, which would be left behind if the task moved. */
function hasLocalData(task: Task): boolean {
  return (task.Spec.ContainerSpec?.Mounts ?? []).some(({ Type, VolumeOptions }) => {
    if (Type === "tmpfs" || Type === "image") return false;
    const driver = VolumeOptions?.DriverConfig?.Name;
    return !(Type === "volume" && driver !== undefined && driver !== "" && driver !== "local");
  });
}
