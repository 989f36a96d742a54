import { timeText } from "../../model/meta.ts";
import { nodeName } from "../../model/nodes/node.ts";
import { progressOf } from "../../model/images/pull_progress.ts";
import type { TaskStatusUpdate } from "../../model/calls/session.ts";
import { containerKey, type Task, type TaskStatus } from "../../model/tasks/task.ts";
import { mayMove } from "../../model/tasks/task_transitions.ts";
import type { Change, View } from "../../model/view.ts";
import { poorHealth } from "../../model/tasks/task_health.ts";
import { isDown, isUp } from "../../model/tasks/task_restarts.ts";
import { MAX_SENTENCE } from "../../model/calls/bounded_reports.ts";
import { isLaterLife } from "../../model/containers/kept_containers.ts";

/** A node reported a container as belonging to one task, but another task already owns it. */
export interface RefusedClaim {
  readonly taskId: string;
  readonly containerId: string;
  readonly owner: Task;
}

/**
 * Applies a node's status reports to its tasks. A report is ignored if it is about another node's
 * task, or if it sets a state that only managers may set. A task's state never moves backwards. If
 * a task has several updates, the last update that advances its state wins.
 *
 * A container belongs to the first task that reported it. Commands and files for a container are
 * routed to the node of the owning task, so this rule stops another task from diverting that
 * traffic. The `refused` callback is called when a task claims a container that already has an
 * owner.
 */
export function applyStatusUpdates(
  view: View,
  nodeId: string,
  updates: readonly TaskStatusUpdate[],
  nowMs: number,
  refused: (claim: RefusedClaim) => void = () => {},
): Change[] {
  const now = timeText(nowMs);
  const changed = new Map<string, Task>();
  const ownerOf = (key: string) => {
    for (const task of changed.values()) if (containerKey(task) === key) return task;
    const found = view.taskOfContainer(key);
    return found && !changed.has(found.ID) ? found : undefined;
  };
  for (const { taskId, status: said } of updates) {
    const task = changed.get(taskId) ?? view.get("task", taskId);
    if (!task || task.NodeID !== nodeId) continue;
    if (isLaterLife(task.Status, said)) continue;
    const key = containerKey({ Status: said });
    const owner = key && key !== containerKey(task) ? ownerOf(key) : undefined;
    const isTaken = owner !== undefined && owner.ID !== taskId;
    if (isTaken) refused({ taskId, owner, containerId: said.ContainerStatus!.ContainerID! });
    const status = withNodeName(view, nodeId, isTaken ? withoutClaim(said, task.Status) : said);
    if (!mayMove("agent", task.Status.State, status.State)) continue;
    if (isKnown(status, task.Status)) continue;
    const Status = { ...trimmed(status), AppliedAt: now };
    const hasRun = status.State === "running" || Status.Restarts !== undefined;
    changed.set(taskId, {
      ...task,
      Status,
      ...(Status.Restarts && task.CrashedAt === undefined ? { CrashedAt: now } : {}),
      ...(hasRun && task.RunningAt === undefined ? { RunningAt: now } : {}),
    });
  }
  const find = (id: string) => changed.get(id) ?? view.get("task", id);
  return [...changed.values()].map((task) => (
    { op: "update", table: "task", object: rejoined(view.get("task", task.ID)!, task, find) }
  ));
}

/**
 * Returns the reported status without the container ID that it claims. If the task already had a
 * container ID, that ID is kept.
 */
function withoutClaim(said: TaskStatus, before: TaskStatus): TaskStatus {
  const { ContainerID: _, ...rest } = said.ContainerStatus ?? {};
  const id = before.ContainerStatus?.ContainerID;
  return { ...said, ContainerStatus: { ...rest, ...(id ? { ContainerID: id } : {}) } };
}

/** People read a node's refusal on other machines, and only the managers know the node's name. */
function withNodeName(view: View, nodeId: string, status: TaskStatus): TaskStatus {
  const node = status.Fault?.NodeOnly && view.get("node", nodeId);
  if (!node || !status.Err) return status;
  return { ...status, Err: status.Err.replace("on this node", () => `on node ${nodeName(node)}`) };
}

function trimmed({ Fault, ...status }: TaskStatus): TaskStatus {
  const { Message, Err, Restarts } = status;
  const isFaultShort = Fault && JSON.stringify(Fault).length <= MAX_SENTENCE;
  return {
    ...status,
    ...(isFaultShort ? { Fault } : {}),
    ...(Restarts?.Err
      ? { Restarts: { ...Restarts, Err: Restarts.Err.slice(0, MAX_SENTENCE) } }
      : {}),
    ...(Message === undefined ? {} : { Message: Message.slice(0, MAX_SENTENCE) }),
    ...(Err === undefined ? {} : { Err: Err.slice(0, MAX_SENTENCE) }),
  };
}

/** Whether the reported status `a` adds nothing to the stored status `b`. */
export function isKnown(a: TaskStatus, b: TaskStatus): boolean {
  const isSameMessage = a.Message === b.Message || (progressOf(a) === undefined && !isDown(a));
  return a.State === b.State && isSameMessage && a.Err === b.Err && a.RevivedAt === b.RevivedAt &&
    poorHealth(a) === poorHealth(b) && a.StoppedAt === b.StoppedAt &&
    a.Restarts?.Count === b.Restarts?.Count && a.Restarts?.At === b.Restarts?.At &&
    a.ContainerStatus?.ContainerID === b.ContainerStatus?.ContainerID &&
    a.ContainerStatus?.PID === b.ContainerStatus?.PID &&
    a.ContainerStatus?.IsPaused === b.ContainerStatus?.IsPaused &&
    (a.PortStatus === b.PortStatus ||
      JSON.stringify(a.PortStatus ?? {}) === JSON.stringify(b.PortStatus ?? {}));
}

const pidOf = ({ Status }: Task): number => Status.ContainerStatus?.PID ?? 0;

/**
 * A member that its node starts again enters the namespaces that its owners have at that time. So
 * this binds its new process to the processes of the owners that have started before it.
 */
function rejoined(before: Task, task: Task, find: (id: string) => Task | undefined): Task {
  const isRestarted = before.Status.State === "running" && isUp(task.Status) &&
    pidOf(task) !== pidOf(before);
  if (!task.Joins || !isRestarted) return task;
  const Joins = task.Joins.map((join) => {
    const owner = find(join.TaskID);
    // Both times are from the clock of one node.
    const isEarlier = owner && isUp(owner.Status) &&
      (owner.Status.Timestamp ?? "") <= (task.Status.Timestamp ?? "");
    return isEarlier ? { ...join, PID: pidOf(owner) } : join;
  });
  return { ...task, Joins };
}
