/** The records of planned stops. */
import { type Infer, int, list, obj, oneOf, opt, str } from "../json.ts";

/**
 * A shutdown gives up its last copy after this many failures. The attempts span 30 s, so a target
 * that has just died is down by the last one, and another node takes the copy.
 */
export const MAX_FAILED_COPIES = 3;

/**
 * A longer time without a leader is an outage, during which a node may have shut down unheard. A
 * node that shuts down outwaits a shorter one, such as an election.
 */
export const OUTAGE_MS = 15_000;

/** After a power cut of all machines, a missing one has this long to boot before a failover. */
export const SLOW_BOOT_MS = 5 * 60_000;

/**
 * What a node announces before its agent ends.
 * - `shutdown`: the machine reboots or powers off. The node stops its tasks with copied data.
 * - `leave`: the node leaves the cluster, and stops these tasks too.
 * - `agent`: only the agent stops. The tasks run on, and nothing would announce a shutdown.
 */
export const NodeStop = oneOf(["shutdown", "leave", "agent"]);
export type NodeStop = Infer<typeof NodeStop>;

/**
 * Why data is out of service on purpose. It is a {@link NodeStop}, or:
 * - `engine`: the node's Docker Engine has stopped.
 * - `drain`: the node is drained.
 * - `tasks`: no task should write to the data, as after `fleet stop` or `fleet down`.
 * - `managers`: the node has not been back since an outage, when it could announce no shutdown.
 * - `removal`: a person has removed the node while it was running.
 */
export const StopCause = oneOf([
  "shutdown",
  "leave",
  "agent",
  "engine",
  "drain",
  "tasks",
  "managers",
  "removal",
]);
export type StopCause = Infer<typeof StopCause>;

/**
 * Whether the outage behind a stop with the cause `managers` was a power cut of all machines.
 * - `possible`: no leader has heard a node that had stayed on.
 * - `certain`: the node's witnesses have lost their power, and the node has not been back since.
 */
export const PowerCut = oneOf(["possible", "certain"]);
export type PowerCut = Infer<typeof PowerCut>;

/** The planned stop of one volume or folder on one node. */
export const PlannedStop = obj({
  Cause: StopCause,
  /** Since when no task can start to write to the data. Absent while one still can. */
  SettledAt: opt(str),
  /** The ids of the nodes that have a last copy. It is dropped together with `SettledAt`. */
  CopiedTo: opt(list(str)),
  /** How often a last copy has failed, up to {@link MAX_FAILED_COPIES}. */
  FailedCopies: opt(int),
  /** While this is set, the stop can end without its node. */
  PowerCut: opt(PowerCut),
});
export type PlannedStop = Infer<typeof PlannedStop>;

/** The leader's answer to a node that has announced its stop. */
export interface StopAnswer {
  /** The node's volumes and folders that have standby copies. */
  readonly data: readonly string[];
  /** Whether the node must wait, as for a last copy from itself or another node that stops. */
  readonly isCopying: boolean;
}
