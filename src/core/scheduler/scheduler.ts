import type { Node } from "../../model/nodes/node.ts";
import type { Service } from "../../model/services/service.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { Applied, View } from "../../model/view.ts";
import { isBooked, isNodeFailure, NodeInfo } from "./node_info.ts";
import { NodeQueue } from "./node_queue.ts";
import { poorHealth } from "../../model/tasks/task_health.ts";
import { MACHINE_LABEL } from "../../model/containers/bind_settings.ts";
import { type Schedule, SchedulingPass } from "./scheduling_pass.ts";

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

  /**
   * Whether {@link apply} of the opposite change restores the scheduler's memory. A failure stays
   * counted, and a removed node's load is gone.
   */
  static canTakeBack({ op, table, object, previous }: Applied): boolean {
    if (table === "node") return op !== "remove";
    return table !== "task" || !(isNodeFailure(object) || (previous && isNodeFailure(previous)));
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
    this.#queue ??= new NodeQueue(this.#nodes.values());
    const pass = new SchedulingPass(view, this.#queue, this.#nodes, nowMs);
    const result = pass.run(this.#pending.values());
    this.#dependent = pass.isDependent;
    return result;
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
