import { matches, parseConstraints } from "../../model/services/constraint.ts";
import { timeText } from "../../model/meta.ts";
import type { Node } from "../../model/nodes/node.ts";
import type { GenericResource } from "../../model/services/service_spec.ts";
import { DATA_MOVES, REJECTED_BY_ENFORCER, type Task } from "../../model/tasks/task.ts";
import { assertTransition, isOnNode } from "../../model/tasks/task_transitions.ts";
import type { Change, View } from "../../model/view.ts";
import { isHeldInVain } from "../data/waits/held_back.ts";
import { mustLeaveData } from "../data/jobs/switching.ts";
import { isDirty } from "./dirty.ts";
import { type Outcome, outcomeOf, type Situation } from "./outcome.ts";
import { isOfVersion } from "./restart.ts";
import { isWanted } from "./slots.ts";
import { StopOrder, TURN_POLL_MS } from "../data/jobs/stop_order.ts";
import { wouldOpenPorts } from "../../model/ports/exposure.ts";

const WRONG_DATA = "not started, because its data on this node is missing, replaced or outdated";
const OPEN_PORTS = "stopped, because the internet would reach its ports on this node";

/**
 * Rejects the tasks that may no longer run on a node:
 * - tasks with a volume that must not be used right now;
 * - on an active node, tasks whose service's constraints no longer hold;
 * - on an active node, tasks whose ports it cannot close at its public address;
 * - on an active node, tasks whose reservations no longer fit (older tasks have priority).
 *
 * Paused and drained nodes have their own rules. Call this function when {@link concernsEnforcer}
 * is true, and when a volume is about to be moved, backed up or restored.
 */
export function enforce(situation: Situation, nodeId: string): Outcome {
  const { view, nowMs } = situation;
  const node = view.get("node", nodeId);
  const { leaving, changes, wakeAtMs } = evictions(situation, nodeId);
  if (!node || (node.Spec.Availability ?? "active") !== "active") {
    return outcomeOf(changes, wakeAtMs);
  }
  if (node.Status.State === "down") return outcomeOf(changes, wakeAtMs);
  const tasks = [...view.tasksOfNode(nodeId)]
    .filter((task) => isWanted(task) && isOnNode(task.Status.State) && !leaving.has(task))
    .sort((a, b) =>
      a.CreatedAt < b.CreatedAt ? -1 : a.CreatedAt > b.CreatedAt ? 1 : a.ID < b.ID ? -1 : 1
    );
  const left = new Budget(node);
  const here = new Set(tasks.map(({ ID }) => ID));
  for (const task of tasks) {
    // A task that is waiting to replace another task on this node needs no resources of its own,
    // because the two tasks never run at the same time.
    const shares = task.DesiredState === "ready" && here.has(task.Replaces ?? "");
    const service = view.get("service", task.ServiceID ?? "");
    if (service && wouldOpenPorts(view, service, node)) {
      changes.push(rejected(task, nowMs, OPEN_PORTS));
      continue;
    }
    if (constraintsHold(view, task, node) && (shares || left.take(task))) continue;
    changes.push(rejected(task, nowMs));
  }
  return outcomeOf(changes, wakeAtMs);
}

/** A rejected task counts as ended at once, so a task whose end is awaited gets a mark instead. */
function evictions(
  { view, nowMs }: Situation,
  nodeId: string,
): { leaving: ReadonlySet<Task>; changes: Change[]; wakeAtMs: number } {
  const leaving = new Set(leavingWithData(view, nodeId));
  const changes: Change[] = [];
  let wakeAtMs = Infinity;
  if (leaving.size === 0) return { leaving, changes, wakeAtMs };
  const order = new StopOrder(view);
  for (const task of [...view.tasksOfNode(nodeId)].filter(isWanted)) {
    const turn = order.turnOf(task);
    if (turn === "later") wakeAtMs = nowMs + TURN_POLL_MS;
    else if (turn === "ahead" && !task.Renew) {
      // Without `Relocate`, the successor of a task without data would prefer this node.
      const follows = !leaving.has(task) && !view.get("service", task.ServiceID!)!.Hold &&
        { Relocate: { At: timeText(nowMs) } };
      changes.push({ op: "update", table: "task", object: { ...task, ...follows, Renew: "data" } });
    } else if (!turn && leaving.has(task)) {
      changes.push(rejected(task, nowMs, mustLeaveData(view, task) ? DATA_MOVES : WRONG_DATA));
    }
    if (turn) leaving.add(task);
  }
  return { leaving, changes, wakeAtMs };
}

/**
 * Returns the node's tasks that must stop because one of their volumes is being moved, backed up or
 * restored, or is not the right data. When a volume is moved, its last changes are copied after
 * these tasks have ended.
 */
function leavingWithData(view: View, nodeId: string): ReadonlySet<Task> {
  const isLeaving = (task: Task) =>
    isWanted(task) && isOnNode(task.Status.State) &&
    (mustLeaveData(view, task) || isHeldInVain(view, task));
  return new Set([...view.tasksOfNode(nodeId)].filter(isLeaving));
}

/**
 * True if the node meets the current placement constraints of the task's service. The constraints
 * in the task's own spec may be outdated, because a service's constraints can change without its
 * tasks being replaced. Also true if a rollout is going to replace the task anyway.
 */
function constraintsHold(view: View, task: Task, node: Node): boolean {
  const service = view.get("service", task.ServiceID ?? "");
  if (service && !isOfVersion(service, task) && isDirty(service, task, node)) return true;
  const spec = service?.Spec.TaskTemplate ?? task.Spec;
  return parseConstraints(spec.Placement?.Constraints ?? [])
    .every((constraint) => matches(constraint, node));
}

/** The resources that remain on a node after subtracting its tasks' reservations. */
class Budget {
  #cpus: number;
  #memory: number;
  readonly #generic = new Map<string, number>();

  constructor(node: Node) {
    const resources = node.Description?.Resources;
    this.#cpus = resources?.NanoCPUs ?? 0;
    this.#memory = resources?.MemoryBytes ?? 0;
    for (const resource of resources?.GenericResources ?? []) this.#add(resource, 1);
  }

  /**
   * Subtracts the task's reservations from the remaining resources. If the reservations do not fit,
   * subtracts nothing and returns false.
   */
  take(task: Task): boolean {
    const reserved = task.Spec.Resources?.Reservations;
    const cpus = reserved?.NanoCPUs ?? 0;
    const memory = reserved?.MemoryBytes ?? 0;
    // A task without a reservation always fits, whatever resources the node reports.
    if ((cpus > 0 && cpus > this.#cpus) || (memory > 0 && memory > this.#memory)) return false;
    const assigned = task.GenericResources ?? [];
    if (assigned.some((resource) => !this.#has(resource))) return false;
    this.#cpus -= cpus;
    this.#memory -= memory;
    for (const resource of assigned) this.#add(resource, -1);
    return true;
  }

  #has(resource: GenericResource): boolean {
    const { key, count } = amountOf(resource);
    return (this.#generic.get(key) ?? 0) >= count;
  }

  #add(resource: GenericResource, sign: number): void {
    const { key, count } = amountOf(resource);
    this.#generic.set(key, (this.#generic.get(key) ?? 0) + sign * count);
  }
}

/**
 * Returns the key under which a generic resource is counted, and its amount. A named resource has
 * the key `kind=name` and the amount 1. A discrete resource uses its kind as the key.
 */
function amountOf(resource: GenericResource): { key: string; count: number } {
  const { NamedResourceSpec: named, DiscreteResourceSpec: discrete } = resource;
  return named
    ? { key: `${named.Kind ?? ""}=${named.Value ?? ""}`, count: 1 }
    : { key: discrete?.Kind ?? "", count: discrete?.Value ?? 0 };
}

function rejected(
  task: Task,
  nowMs: number,
  why = "assigned node no longer meets constraints",
): Change {
  const now = timeText(nowMs);
  const object: Task = {
    ...task,
    Status: {
      ...task.Status,
      State: "rejected",
      Timestamp: now,
      AppliedAt: now,
      Message: REJECTED_BY_ENFORCER,
      Err: why,
    },
  };
  assertTransition("enforcer", task, object);
  return { op: "update", table: "task", object };
}

/**
 * Whether a node changed in a way that can disqualify its tasks from running there, so that
 * {@link enforce} must run.
 */
export function concernsEnforcer(node: Node, previous: Node | undefined): boolean {
  if (!previous) return false;
  return node.Role !== previous.Role || node.Spec.Availability !== previous.Spec.Availability ||
    JSON.stringify([node.Spec.Labels, node.Description, node.Status.Addr]) !==
      JSON.stringify([previous.Spec.Labels, previous.Description, previous.Status.Addr]);
}
