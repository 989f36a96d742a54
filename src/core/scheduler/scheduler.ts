import { timeText } from "../../model/meta.ts";
import { isAwaited, type Node } from "../../model/nodes/node.ts";
import type { Service } from "../../model/services/service.ts";
import type { Task } from "../../model/tasks/task.ts";
import { assertTransition } from "../../model/tasks/task_transitions.ts";
import type { Applied, Change, View } from "../../model/view.ts";
import { Claims } from "./claims.ts";
import { isSharing, Together } from "./together.ts";
import { hasSharedSteps, SharedSteps } from "./shared_steps.ts";
import { waitsFor } from "./dependencies.ts";
import { dependenciesOf } from "../../model/services/dependencies.ts";
import { waitsInOrder } from "./data_order.ts";
import { placeWithData } from "./data.ts";
import { type Placed, PlacementGroup } from "./group.ts";
import { isBooked, isNodeFailure, nextPathTryMs, NodeInfo, versionKey } from "./node_info.ts";
import { NodeQueue } from "./node_queue.ts";
import { poorHealth } from "../../model/tasks/task_health.ts";
import { managerBelow } from "../../model/levels.ts";
import { sentenceOf, type Wait } from "../../model/tasks/wait.ts";
import { MACHINE_LABEL } from "../../model/containers/bind_settings.ts";
import {
  keepsContainers,
  managersKeep,
  nodeKeeps,
} from "../../model/containers/kept_containers.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import { isInPlace, keepersOf, nearKeeper, revival } from "./revival.ts";
import { preferenceOf } from "./same_node.ts";
import { nodeOfProject, projectOf } from "../../model/stacks/project_home.ts";
import { publishingOn } from "../../model/ports/publishing.ts";

/** The result of one scheduling pass. */
export interface Schedule {
  readonly changes: readonly Change[];
  /** The time at which to run the next pass even if nothing changes, in milliseconds since 1970. */
  readonly wakeAtMs?: number;
}

/**
 * Minimum interval between updates of the message that says why a task is pending. The numbers in
 * that message change often.
 */
const REASON_REFRESH_MS = 10_000;

/**
 * A scheduling pass stops placing tasks once it has produced this many store changes. The next pass
 * follows at once, but the break lets the leader send its heartbeats.
 */
const MAX_CHANGES = 5_000;

/**
 * Assigns pending tasks to nodes. If a task fits on no node, the scheduler records the reason. The
 * scheduler keeps each node's load in memory between passes, and updates the load from the store's
 * changes. The same inputs always produce the same assignments.
 */
export class Scheduler {
  readonly #nodes = new Map<string, NodeInfo>();
  /** The values of `#nodes`; undefined after a node was added or removed. */
  #queue: NodeQueue | undefined;
  readonly #pending = new Map<string, Task>();
  /**
   * Whether any pending task is waiting for a dependency of its service. If so, every change to a
   * service or to a task's state triggers a pass.
   */
  #dependent = false;

  /** Rebuilds the set of pending tasks and each node's load from `view`. */
  resync(view: View): void {
    this.#nodes.clear();
    this.#queue = undefined;
    this.#pending.clear();
    for (const node of view.all("node")) this.#setNode(node);
    for (const task of view.all("task")) this.#setTask(task, undefined);
  }

  /**
   * Applies changes of the store. Returns true when a new pass is worthwhile: waiting tasks may fit
   * now, or there are new pending tasks.
   */
  apply(changes: readonly Applied[]): boolean {
    let look = false;
    for (const change of changes) {
      if (change.table === "node") {
        if (change.op === "remove") this.#removeNode(change.object);
        else this.#setNode(change.object);
        look = true;
      } else if (change.table === "task") {
        const { object: task, previous } = change;
        if (change.op === "remove") this.#removeTask(task);
        else this.#setTask(task, previous);
        const frees = previous ? isBooked(previous) && !isBooked(task) : isBooked(task);
        if (frees || task.Status.State === "pending") look = true;
        look ||= this.#dependent && (task.Status.State !== previous?.Status.State ||
          task.DesiredState !== previous.DesiredState || task.Status.Err !== previous.Status.Err ||
          task.Status.ContainerStatus?.PID !== previous.Status.ContainerStatus?.PID ||
          poorHealth(task.Status) !== poorHealth(previous.Status));
      } else if (change.table === "service") {
        const wasTied = change.previous?.Spec.Labels?.[MACHINE_LABEL] !== undefined;
        look ||= this.#dependent ||
          (this.#pending.size > 0 && (wasTied || concernsOthers(change.object)));
      } else if (["volume", "cluster", "stack"].includes(change.table)) {
        look ||= this.#pending.size > 0;
      }
    }
    return look;
  }

  #setNode(node: Node): void {
    const info = this.#changing(node.ID);
    if (info) info.node = node;
    else {
      this.#nodes.set(node.ID, new NodeInfo(node));
      this.#queue = undefined;
    }
  }

  #removeNode(node: Node): void {
    this.#nodes.delete(node.ID);
    this.#queue = undefined;
  }

  #setTask(task: Task, previous: Task | undefined): void {
    if (previous?.NodeID !== undefined && previous.NodeID !== task.NodeID) {
      this.#changing(previous.NodeID)?.unbook(task.ID);
    }
    if (task.Status.State === "pending") this.#pending.set(task.ID, task);
    else this.#pending.delete(task.ID);
    const info = this.#changing(task.NodeID);
    if (!info) return;
    if (isBooked(task)) return info.book(task);
    info.unbook(task.ID);
    // A pending task that has failed is the record of a revived task's failure, which has counted.
    const isNews = previous?.Status.State !== task.Status.State &&
      previous?.Status.State !== "pending";
    if (isNodeFailure(task) && isNews) info.noteFailure(task);
  }

  /** Returns a node, and notes that it is about to change. */
  #changing(nodeId = ""): NodeInfo | undefined {
    const info = this.#nodes.get(nodeId);
    if (info) this.#queue?.changed(info);
    return info;
  }

  #removeTask(task: Task): void {
    this.#pending.delete(task.ID);
    this.#changing(task.NodeID)?.unbook(task.ID);
  }

  /**
   * Places the pending tasks. `view` must be the state after all changes passed to {@link apply}.
   * Tasks of one service and spec version are placed together, in the order of their slots. The
   * service with the oldest pending task comes first.
   */
  schedule(view: View, nowMs: number): Schedule {
    if (this.#pending.size === 0) return { changes: [] };
    const now = timeText(nowMs);
    const changes: Change[] = [];
    const groups = new Map<string, Task[]>();
    for (const task of this.#pending.values()) {
      if (isUnwanted(task)) {
        changes.push(dropped(task, now));
        continue;
      }
      const key = versionKey(task);
      const group = groups.get(key);
      if (group) group.push(task);
      else groups.set(key, [task]);
    }
    const nodes = this.#queue ??= new NodeQueue(this.#nodes.values());
    const queue = [...groups].map(([key, tasks]) => ({ key, tasks, since: oldest(tasks) }))
      .sort((a, b) => a.since < b.since ? -1 : a.since > b.since ? 1 : a.key < b.key ? -1 : 1);
    let awaits: boolean | undefined;
    const isEarly = () =>
      awaits ??= nodes.infos.some(({ node }) =>
        isAwaited(node) && (node.Spec.Availability ?? "active") === "active"
      );
    let isKnown: boolean | undefined;
    const mayStoreWait = () => isKnown ??= managerBelow(view, "kernel", 3) === undefined;
    let mayKeep: boolean | undefined;
    const placed: Pick<Placed, "info" | "task">[] = [];
    const claims = new Claims(view, nowMs);
    const together = new Together(nodes.infos, this.#nodes);
    let wakeAtMs = Infinity;
    this.#dependent = false;
    for (const { tasks } of queue) {
      tasks.sort((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0) || (a.ID < b.ID ? -1 : 1));
      const service = view.get("service", tasks[0]!.ServiceID ?? "");
      const projectNode = nodeOfProject(view, projectOf(service?.Spec));
      // A node that has yet to report to a new leader keeps its projects.
      if (projectNode && isAwaited(projectNode)) continue;
      const unready = tasks[0]!.CreateOnly ? undefined : waitsFor(view, service?.ID);
      const keeps = service && keepsContainers(service.Spec) && (mayKeep ??= managersKeep(view));
      const keeperOf = keeps ? keepersOf(view, service) : undefined;
      const hasOrder = service !== undefined && dependenciesOf(service.Spec).length > 0;
      const shares = isSharing(view, tasks[0]!);
      const steps = service && hasSharedSteps(tasks[0]!)
        ? new SharedSteps(view, service, mayKeep ??= managersKeep(view))
        : undefined;
      this.#dependent ||= shares || unready !== undefined || steps !== undefined;
      const group = new PlacementGroup(view, nodes.infos, this.#nodes, tasks[0]!, nowMs, nodes);
      wakeAtMs = Math.min(wakeAtMs, nextPathTryMs(nodes.infos, tasks[0]!, nowMs));
      const pass = { view, group, claims, nowMs };
      const prefer = service && !unready ? preferenceOf(service, pass) : undefined;
      for (const task of tasks) {
        if (changes.length >= MAX_CHANGES) {
          wakeAtMs = nowMs;
          break;
        }
        const keeper = keeperOf?.(task);
        const near = prefer?.(task) ?? task;
        const wish = keeper ? nearKeeper(near, keeper) : near;
        const place = unready ?? steps?.waitOf(task) ??
          (shares ? together.place(wish, pass) : placeWithData(wish, pass));
        // The order comes last, so that it hides no reason about the task's own data.
        const inOrder = hasOrder && "info" in place ? waitsInOrder(view, task) : undefined;
        this.#dependent ||= inOrder !== undefined;
        const result = inOrder ?? place;
        if ("untilMs" in result) {
          wakeAtMs = Math.min(wakeAtMs, result.untilMs);
        } else if (!("Kind" in result)) {
          const plain = assigned(
            view,
            task,
            result,
            now,
            keeps && nodeKeeps(view, result.info.node.ID),
          );
          const old = keeper && isInPlace(keeper, plain) ? keeper : undefined;
          if (old && !isTerminal(old.Status.State)) {
            if (!task.AwaitsContainer) changes.push(awaitingContainer(task, now));
            continue;
          }
          const object = steps?.admit(plain) ?? plain;
          claims.add(object);
          result.info.count(object, 1);
          nodes.changed(result.info);
          placed.push({ info: result.info, task: object });
          if (old) changes.push(...revival(old, object, nowMs));
          else changes.push({ op: "update", table: "task", object });
        } else if (task.DesiredState === "ready" && task.Status.Err === undefined && isEarly()) {
          // A node that has not reconnected yet may have room, so don't record an error yet. The
          // orchestrator would take the error to mean that no node has room. If this task replaces
          // one on a drained node, the orchestrator would then stop the old task before this one is
          // ready.
          continue;
        } else if (!task.Wait && mayStoreWait()) {
          changes.push(waiting(task, result, now, true));
        } else if (task.Status.Err !== sentenceOf(result)) {
          const due = refreshAtMs(task, result);
          if (due <= nowMs) changes.push(waiting(task, result, now, mayStoreWait()));
          else wakeAtMs = Math.min(wakeAtMs, due);
        }
      }
    }
    // Subtract the tasks placed in this pass from the nodes' load. `apply` adds them back once
    // their assignments are in the store.
    for (const { info, task } of placed) {
      info.count(task, -1);
      nodes.changed(info);
    }
    changes.unshift(...claims.changes(), ...together.changes());
    return wakeAtMs === Infinity ? { changes } : { changes, wakeAtMs };
  }

  /** For tests: the nodes with their load, by id. The map is live, not a copy. */
  nodes(): ReadonlyMap<string, NodeInfo> {
    return this.#nodes;
  }
}

/** For tests: runs one pass with a new scheduler. */
export function schedule(view: View, nowMs: number): Schedule {
  const scheduler = new Scheduler();
  scheduler.resync(view);
  return scheduler.schedule(view, nowMs);
}

/** Whether the service's labels and constraints can free a waiting task, such as the proxy's. */
function concernsOthers({ Spec, Domains }: Service): boolean {
  return (Spec.TaskTemplate?.ContainerSpec?.Mounts?.length ?? 0) > 0 || Domains !== undefined;
}

function oldest(tasks: readonly Task[]): string {
  return tasks.reduce((min, { CreatedAt }) => CreatedAt < min ? CreatedAt : min, "9");
}

/**
 * Returns the earliest time at which a pending task's `Status.Err` may be updated. That field tells
 * users why the task is still pending. The start and the end of work on its data show at once,
 * because other tasks and commands wait by them.
 */
function refreshAtMs(task: Task, next: Wait): number {
  if (task.Status.Err === undefined) return 0;
  if (task.Wait && (task.Wait.Kind === "data-busy") !== (next.Kind === "data-busy")) return 0;
  return Date.parse(task.Status.Timestamp ?? "") + REASON_REFRESH_MS;
}

function isUnwanted(task: Task): boolean {
  return task.DesiredState === "shutdown" || task.DesiredState === "remove";
}

function assigned(
  view: View,
  task: Task,
  { info, generic, joins }: Placed,
  now: string,
  Kept = false,
): Task {
  const { Wait: _, AwaitsContainer: ___, Status: { Err: __, ...status }, ...rest } = task;
  const Publishing = publishingOn(view, task, info.node);
  const object: Task = {
    ...rest,
    ...(Kept && { Kept }),
    ...(Publishing && { Publishing }),
    NodeID: info.node.ID,
    ...(joins ? { Joins: joins } : {}),
    ...(generic.length > 0 ? { GenericResources: generic } : {}),
    Status: {
      ...status,
      State: "assigned",
      Timestamp: now,
      AppliedAt: now,
      Message: task.NodeID === undefined
        ? "scheduler assigned task to node"
        : "scheduler confirmed task can run on preassigned node",
    },
  };
  assertTransition("scheduler", task, object);
  return object;
}

/** Tells the orchestrator that the old task can stop. Its node's limits bound the wait. */
function awaitingContainer(
  { Wait: _, Status: { Err: __, ...status }, ...task }: Task,
  now: string,
): Change {
  const Status = { ...status, Timestamp: now, Message: "waits for its container to stop" };
  return { op: "update", table: "task", object: { ...task, Status, AwaitsContainer: true } };
}

/** An unchanged sentence keeps its time, which tells how long the task has waited. */
function waiting({ Wait: _, ...task }: Task, Wait: Wait, now: string, isStored: boolean): Change {
  const Err = sentenceOf(Wait);
  const Status = Err === task.Status.Err
    ? task.Status
    : { ...task.Status, Timestamp: now, Message: "pending task scheduling", Err };
  return {
    op: "update",
    table: "task",
    object: { ...task, Status, ...(isStored ? { Wait } : {}) },
  };
}

/** Ends a pending task that is no longer wanted. */
function dropped(task: Task, now: string): Change {
  const { Wait: _, Status: { Err: __, ...status }, ...rest } = task;
  const object: Task = {
    ...rest,
    Status: {
      ...status,
      State: "shutdown",
      Timestamp: now,
      AppliedAt: now,
      Message: "shutdown before it was scheduled",
    },
  };
  assertTransition("scheduler", task, object);
  return { op: "update", table: "task", object };
}
