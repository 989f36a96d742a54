/**
 * The schema of a task, which is one attempt to run one replica of a service on one node, and basic
 * questions about a task.
 */
import { bool, type Infer, int, labels, list, obj, oneOf, opt, str } from "../json.ts";
import { Driver, metaFields, timeMs, Version } from "../meta.ts";
import { EndpointSpec, GenericResource, PortConfig, TaskSpec } from "../services/service_spec.ts";
import { Endpoint } from "../services/service.ts";
import { TASK_STATES } from "./task_state.ts";
import { NetworkSpec } from "../networks/network.ts";
import { Wait } from "./wait.ts";
import { ONE_OFF_LABEL } from "../services/one_off.ts";
import { Originals } from "../project_files/originals_schema.ts";
import { StoredEdits } from "../project_files/stored_edits_schema.ts";

const State = oneOf(TASK_STATES);

export const ContainerStatus = obj({
  ContainerID: opt(str),
  PID: opt(int),
  ExitCode: opt(int),
  /** Internal: set if the container has a health check, which may be its image's. */
  HasCheck: opt(bool),
  /** Internal: set while a person has paused the container; see `paused.ts`. */
  IsPaused: opt(bool),
});
export type ContainerStatus = Infer<typeof ContainerStatus>;

/**
 * What the node knows about the cause of a failed start, beside the sentence in `Err`. An empty
 * object means that the engine has refused the start for a cause that has no field here. If the
 * program itself has failed, the status has no `Fault` at all.
 */
export const Fault = obj({
  /** The cause is on this node only: a taken port, a full disk, a missing device. */
  NodeOnly: opt(bool),
  /** The image cannot be pulled. */
  Pull: opt(bool),
  /** The image has no variant for the node's platform. */
  Variant: opt(bool),
  /** The path of a bind mount that the node lacks. */
  Path: opt(str),
  /** Why the node holds back the start. The task has not ended. */
  Wait: opt(Wait),
  /** Why a hook has failed, if the container runs or was stopped all the same. */
  Hook: opt(str),
});
export type Fault = Infer<typeof Fault>;

/**
 * The crashes after which the node has started the same container again, without a new task; see
 * `task_restarts.ts`.
 */
export const Restarts = obj({
  /** How often the node has started the container again after a crash. */
  Count: int,
  /** The crashes since the last long run, which determine the back-off. */
  InARow: int,
  /** The last crash: its time, the length of its run, and its error unless the exit code was 0. */
  At: str,
  RanMs: int,
  Err: opt(str),
  /** The last crash's exit code. Absent if it was 0. */
  ExitCode: opt(int),
});
export type Restarts = Infer<typeof Restarts>;

export const HookOutput = obj({ pre_start: opt(str), post_start: opt(str), pre_stop: opt(str) });
export type HookOutput = Infer<typeof HookOutput>;

/** What was last observed of a task. */
export const TaskStatus = obj({
  /** When the agent observed this state, or when a manager set the state. */
  Timestamp: opt(str),
  State,
  Message: opt(str),
  Err: opt(str),
  /** Internal. */
  Fault: opt(Fault),
  Restarts: opt(Restarts),
  /** Since when the container is stopped at its engine; see `engine_stop.ts`. */
  StoppedAt: opt(str),
  ContainerStatus: opt(ContainerStatus),
  PortStatus: opt(obj({ Ports: opt(list(PortConfig)) })),
  /** Internal: the end of what the hooks of this run have printed. */
  HookOutput: opt(HookOutput),
  /** Internal: when the leader stored the status, by the leader's clock. */
  AppliedAt: opt(str),
  /**
   * Internal: an ended task that has kept its container can run again, and its state then starts
   * over. This is when the leader last let it do so. It tells the reports of different runs apart.
   */
  RevivedAt: opt(str),
});
export type TaskStatus = Infer<typeof TaskStatus>;

/** A task's address on one network, as the allocator assigned it. */
export const NetworkAttachment = obj({
  NetworkID: str,
  /** Internal: the network's name, so that a worker does not need the network object. */
  Name: opt(str),
  Addresses: opt(list(str)),
  Aliases: opt(list(str)),
  MAC: opt(str),
  /** Internal: the service's options for the engine's network driver. */
  DriverOpts: opt(labels),
  /** Internal: the IPv6 address, without a prefix length. */
  Address6: opt(str),
  /**
   * Internal: the network's spec with its subnets. Set only for a network that is no overlay, such
   * as macvlan, which the node's engine provides itself.
   */
  OnNode: opt(NetworkSpec),
  /** Internal: set on a shared network, where the engine must know the service's name. */
  IsShared: opt(bool),
});
export type NetworkAttachment = Infer<typeof NetworkAttachment>;

/** The task of another service whose namespaces or volumes a task uses. */
export const Join = obj({
  Service: str,
  TaskID: str,
  SpecVersion: int,
  ContainerID: str,
  PID: int,
});
export type Join = Infer<typeof Join>;

/**
 * How the published ports reach a plain container, which is one as Docker Compose would make it.
 * The node's engine publishes some ports itself, and the routing mesh serves the rest; see
 * `publishing.ts`.
 */
export const Publishing = obj({
  /** The single ports that the engine publishes, with their assigned numbers. */
  Ports: list(PortConfig),
  /** Set if the container is not on the mesh's network: the id of the network that leads to it. */
  Via: opt(str),
});
export type Publishing = Infer<typeof Publishing>;

/**
 * The time that a person allows for one stop, in place of the grace period. With `Kills`, the
 * container is killed at once, and its `pre_stop` hooks do not run.
 */
export const StopGrace = obj({ Ms: int, Kills: opt(bool) });
export type StopGrace = Infer<typeof StopGrace>;

/** One attempt to run one slot of a service on one node. */
export const Task = obj({
  ...metaFields,
  Name: opt(str),
  Labels: opt(labels),
  Spec: TaskSpec,
  ServiceID: opt(str),
  /**
   * Numbered from 1 for replicated services and from 0 for replicated jobs. Absent for global
   * services.
   */
  Slot: opt(int),
  NodeID: opt(str),
  Status: TaskStatus,
  DesiredState: State,
  NetworksAttachments: opt(list(NetworkAttachment)),
  GenericResources: opt(list(GenericResource)),
  JobIteration: opt(Version),
  /** Internal: the service's spec version that the task was created from. */
  SpecVersion: opt(Version),
  /**
   * Internal: the service's name and labels at the task's creation. They remain available after the
   * service is removed.
   */
  ServiceAnnotations: opt(obj({ Name: opt(str), Labels: opt(labels) })),
  /** Internal: the service's `EndpointSpec` at the task's creation. */
  EndpointSpec: opt(EndpointSpec),
  Endpoint: opt(Endpoint),
  LogDriver: opt(Driver),
  /**
   * Internal: the earliest time at which a restarted task may start. Until then, its `DesiredState`
   * is `ready`.
   */
  NotBefore: opt(str),
  /**
   * Internal: id of the task that this task replaces. While `DesiredState` is `ready`, this task
   * does not start, because the old task may still run.
   */
  Replaces: opt(str),
  /**
   * Internal: number of restarts in a row, which determines the delay before the next restart.
   * Absent for a slot's first task.
   */
  RestartCount: opt(int),
  /**
   * Internal: the number of times that this slot has been restarted with this spec. Limited by the
   * restart policy's `MaxAttempts`.
   */
  Attempts: opt(int),
  /** Internal: times of the restart attempts within the restart policy's `Window`, oldest first. */
  AttemptTimes: opt(list(str)),
  /**
   * Internal: when the leader recorded the task as running. An update's delay and monitoring period
   * start at this time.
   */
  RunningAt: opt(str),
  /** Internal: when the leader first recorded `Status.Restarts`. */
  CrashedAt: opt(str),
  /**
   * Internal: marks the task to be moved for rebalancing. `At` is when the mark was set, and `To`
   * is the preferred target node.
   */
  Relocate: opt(obj({ At: str, To: opt(str) })),
  /** Internal: the node that the scheduler prefers for this task, if the node is suitable. */
  PreferredNodeID: opt(str),
  /**
   * Internal: set in the task as its node gets it, if the managers have checked the settings that
   * reach the host. It is a field, because any client can set a label.
   */
  SettingsChecked: opt(bool),
  /** Internal: the W3C trace context of the request that the task was created for. */
  Trace: opt(str),
  /**
   * Internal: before a task with data gets a node, the leader asks the nodes which data they have.
   * This is the raft index at which it last asked for this task.
   */
  DataLook: opt(int),
  /** Internal: the tasks whose namespaces or volumes this task shares; see `sharing.ts`. */
  Joins: opt(list(Join)),
  /**
   * Internal: set if this task must leave its node, because the tasks with which it shares
   * namespaces or volumes need another node, and all must run together.
   */
  Regroup: opt(bool),
  /**
   * Internal: asks the orchestrator to end this task and give its slot a new one.
   * - `start`: a person has started a replica that was stopped.
   * - `data`: services that it depends on must stop for work on their data, and this task stops
   *   before them; see `stop_order.ts`.
   */
  Renew: opt(oneOf(["start", "data"])),
  /**
   * Internal: the files that the container mounts straight from the project's folder, instead of
   * their stored copies.
   */
  Originals: opt(Originals),
  /** Internal: the edits of those files, which the container gets on another node. */
  StoredEdits: opt(StoredEdits),
  /** Internal: the leader reads those files once more, before the task leaves the project's node. */
  EditsRead: opt(oneOf(["wanted", "done"])),
  /** Why a pending task waits; `Status.Err` is made from it. */
  Wait: opt(Wait),
  /** Internal: the container and the addresses outlive the task's end; see `kept_containers.ts`. */
  Kept: opt(bool),
  /**
   * Internal: set on a pending task that will reuse an earlier task's container, and waits for that
   * container to stop.
   */
  AwaitsContainer: opt(bool),
  /** Internal: another replica has run the `pre_start` steps that lack `per_replica`. */
  SkipsSteps: opt(bool),
  /** Internal: the node runs the health check ahead of the engine; see `early_checks.ts`. */
  ChecksEarly: opt(bool),
  /** Set if the container is only created, and not started. The task then ends. */
  CreateOnly: opt(bool),
  /** Internal: the container is the one that Compose would make; see `plain.ts`. */
  Plain: opt(bool),
  /** Internal: set by the scheduler, and fixed for the container's life. */
  Publishing: opt(Publishing),
  /**
   * Internal: set if a person had stopped the container of the task that this one replaces, to the
   * time of that stop. This task then begins stopped too.
   */
  InheritedStop: opt(str),
  /** Internal: replaces the grace period for this task's stop. */
  StopGrace: opt(StopGrace),
});
export type Task = Infer<typeof Task>;

/**
 * Why a task does not start yet: it has no node, or its node delays the start. Undefined if the
 * task does not wait, or is no longer wanted.
 */
export function waitOf({ DesiredState, Status, Wait }: Task): Wait | undefined {
  const isWanted = ["ready", "running", "complete"].includes(DesiredState);
  if (!isWanted) return undefined;
  return Status.State === "pending" ? Wait : holdOf(Status);
}

/**
 * Why a task's node delays its start, as for a disk that is not mounted; undefined if it does not.
 */
export function holdOf({ State, Fault }: TaskStatus): Wait | undefined {
  return State === "preparing" || State === "starting" ? Fault?.Wait : undefined;
}

/**
 * The name of a task's slot in tables: `service.slot`, or `service.nodeID` for global services. A
 * one-off container counts as its service's first slot, so all rules give it that slot's data.
 */
export const slotName = (task: Task): string =>
  task.ServiceAnnotations?.Labels?.[ONE_OFF_LABEL] ?? ownSlot(task);

function ownSlot(task: Task): string {
  const service = task.ServiceAnnotations?.Name ?? task.ServiceID ?? "";
  return `${service}.${task.Slot ?? task.NodeID ?? ""}`;
}

/**
 * The name of a task and its container: `service.slot.taskID`. A task that belongs to no service
 * uses its own name.
 */
export function taskName(task: Task): string {
  return task.ServiceID === undefined ? task.Name ?? task.ID : `${ownSlot(task)}.${task.ID}`;
}

/** Length of the short container ids that clients show and accept. */
const SHORT_ID = 12;

/**
 * Returns the short id of the task's container, or undefined if the task has no container. No two
 * tasks may have the same short id.
 */
export function containerKey({ Status }: Pick<Task, "Status">): string | undefined {
  return Status.ContainerStatus?.ContainerID?.slice(0, SHORT_ID) || undefined;
}

/**
 * A task's `Relocate` mark expires after this time, because the rebalancing plan is stale by then.
 */
const RELOCATE_EXPIRES_MS = 10 * 60_000;

/**
 * Returns the time at which the task's `Relocate` mark expires, in milliseconds since 1970. Returns
 * 0 if the task has no mark or the mark has already expired.
 */
export function relocatesUntilMs(task: Task, nowMs: number): number {
  if (!task.Relocate) return 0;
  const untilMs = timeMs(task.Relocate.At) + RELOCATE_EXPIRES_MS;
  return untilMs > nowMs ? untilMs : 0;
}

/** The constraint enforcer's message for a task that may no longer run on its node. */
export const REJECTED_BY_ENFORCER = "task rejected by constraint enforcer";

/** The `Err` of a task that was stopped temporarily so that it cannot write to its volume. */
export const DATA_MOVES = "its volume is being moved, backed up or restored";

/** The agent's message for a task whose process was killed by a user or by an engine shutdown. */
export const INTERRUPTED = "interrupted";

/**
 * Whether a task ended through no fault of its own: it was evicted from its node, or its process
 * was killed by a user or by an engine shutdown.
 */
export function isEvicted({ Status: { State, Message } }: Task): boolean {
  return (State === "rejected" && Message === REJECTED_BY_ENFORCER) ||
    (State === "failed" && Message === INTERRUPTED);
}

/** Whether the node or its engine has refused to start the task's program. */
export function wasRefused(task: Task): boolean {
  const { State, Fault } = task.Status;
  if (isEvicted(task)) return false;
  return State === "rejected" || (State === "failed" && Fault !== undefined && !task.RunningAt);
}
