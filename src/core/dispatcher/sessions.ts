import { NS_PER_MS } from "../../base/duration.ts";
import { CLUSTER_DEFAULTS } from "../../model/cluster/cluster.ts";
import { timeMs, timeText } from "../../model/meta.ts";
import type { Node, NodeDescription } from "../../model/nodes/node.ts";
import { hostNames } from "../../model/nodes/node_names.ts";
import { nodeRemoval } from "../../model/nodes/node_removal.ts";
import { compareStates } from "../../model/tasks/task_state.ts";
import type { Task } from "../../model/tasks/task.ts";
import { assertTransition, isOnNode } from "../../model/tasks/task_transitions.ts";
import { type Change, clusterOf, type View } from "../../model/view.ts";
import { MISSED_HEARTBEATS } from "../../model/cluster/loss_times.ts";
import { outerAddress } from "../../model/networks/tunnel_plan.ts";

/** After a change of leader, nodes have this many heartbeat periods to reconnect. */
const PERIODS_AFTER_LEADER_CHANGE = 6;
/**
 * How long a node may take to reconnect after its connection closed. During this time the node
 * keeps its tasks, so that a short restart of the agent does not move them.
 */
export const CLOSED_GRACE_MS = 2_000;
/**
 * How long an agent may take to reconnect while its machine still answers probes, if it has said
 * that the containers keep running, or if this leader has never heard it.
 */
const AGENT_GRACE_MS = 45_000;
/**
 * The same for an agent that has ended without such a word. Its containers may have died with it,
 * and the machine's init system restarts a crashed agent within seconds.
 */
export const KILLED_GRACE_MS = 15_000;
const AGENT_LOST = "the agent does not answer, its machine does: waiting for the agent";
/**
 * After a change of leader, the new leader waits this long for agents to reconnect. It then probes
 * the machines of the nodes that are still missing. The previous leader may be among these nodes.
 */
export const ASK_AFTER_LEADER_CHANGE_MS = 10_000;
/**
 * A machine counts as lost after this many unanswered probes in a row. One is not enough, because a
 * busy leader may miss the first answer.
 */
const LEAST_SILENCE = 2;
/**
 * How long an agent that announced a restart may take to reconnect. A slow machine needs half a
 * minute. If a new version fails to start, falling back to the old one takes another half minute.
 */
export const RESTART_GRACE_MS = 90_000;
/** Tasks of a node that stays down are marked orphaned after this long. */
export const ORPHAN_AFTER_MS = 24 * 3600 * 1000;
/**
 * A node that opens more than this many sessions within `SESSION_WINDOW_MS` is rate-limited.
 * Ordinary restarts stay below the limit.
 */
const MAX_SESSIONS = 10;
const SESSION_WINDOW_MS = 8_000;
/**
 * If the expiry check runs this much later than planned, the leader itself was stalled, and late
 * heartbeats are not the agents' fault.
 */
const HELD_UP_MS = 1_000;

/**
 * The current time on both clocks. Deadlines use the monotonic clock, so that wall clock jumps do
 * not affect them. Stored timestamps use the wall clock.
 */
export interface Now {
  /** Milliseconds since 1970. */
  readonly wallMs: number;
  /** Monotonic milliseconds. */
  readonly monotonicMs: number;
}

interface Session {
  readonly id: string;
  /** Monotonic time at which the session ends unless a heartbeat comes. */
  deadlineMs: number;
  /** The agent announced a restart. */
  restarting?: true;
  /** The agent announced that the node will run no tasks until its next session. */
  away?: true;
  /** The agent announced that its containers keep running after this session. */
  leavesContainers?: true;
}

interface Waiting {
  /** Monotonic time until which the node may come back. */
  deadlineMs: number;
  /** The status message to give the node if it has not reconnected by the deadline. */
  readonly message: string;
  /**
   * True if the agent announced that it is restarting or that the node will run no tasks. In both
   * cases, the leader does not probe the node's machine.
   */
  readonly settled?: true;
  /** The agent announced that the node will run no tasks. */
  readonly away?: true;
  /** The session closed without a word about the containers. */
  readonly isWordless?: true;
  /** Set when this manager starts probing whether the node's machine is still up. */
  machine?: {
    /** Monotonic time after which answered probes no longer extend the grace period. */
    readonly untilMs: number;
    /**
     * Monotonic time at which to mark the node `unknown` if its agent is still disconnected but its
     * machine answers probes.
     */
    readonly knownMs: number;
    answers: boolean;
    /** Unanswered probes since the last answer. */
    silence: number;
  };
}

/**
 * The connected nodes and the deadlines of their sessions. This state exists only in the leader's
 * memory, and each new leader rebuilds it. Other managers only need the stored node objects.
 */
export class Sessions {
  readonly #sessions = new Map<string, Session>();
  /** Nodes that have no session at the moment but may still reconnect. */
  readonly #waiting = new Map<string, Waiting>();
  /** Monotonic times at which each node opened its latest sessions. */
  readonly #opened = new Map<string, number[]>();
  #plannedMs = Infinity;

  /** Heartbeat period, milliseconds. */
  static periodMs(view: View): number {
    const period = clusterOf(view)?.Spec.Dispatcher?.HeartbeatPeriod;
    return (period || CLUSTER_DEFAULTS.heartbeatPeriodNs) / NS_PER_MS;
  }

  /**
   * Starts the term of a new leader, which knows no sessions yet: every node that was not down gets
   * the state `unknown` until it connects. Store the returned changes and call `takeOver` again
   * until it returns none.
   */
  takeOver(view: View, now: Now): Change[] {
    const deadlineMs = now.monotonicMs + PERIODS_AFTER_LEADER_CHANGE * Sessions.periodMs(view);
    const changes: Change[] = [];
    const isMissing = (node: Node) =>
      node.Status.State !== "down" && !this.#sessions.has(node.ID) &&
      (node.Status.State !== "unknown" || !this.#waiting.has(node.ID));
    for (const node of sorted(view.all("node"), isMissing)) {
      if (!this.#waiting.has(node.ID)) {
        const message = 'heartbeat failure for node in "unknown" state';
        this.#waiting.set(node.ID, { deadlineMs, message });
      }
      if (node.Status.State === "unknown") continue;
      const message = `Node moved to "unknown" state due to leadership change in cluster`;
      changes.push(withState(node, "unknown", message, now));
    }
    return changes;
  }

  /** Returns false for a node that opens too many sessions and must wait. */
  admit(nodeId: string, now: Now): boolean {
    const recent = (this.#opened.get(nodeId) ?? [])
      .filter((at) => at > now.monotonicMs - SESSION_WINDOW_MS);
    const admitted = recent.length < MAX_SESSIONS;
    if (admitted) recent.push(now.monotonicMs);
    this.#opened.set(nodeId, recent);
    return admitted;
  }

  /** Opens a session for a node; its older session becomes invalid. */
  open(
    view: View,
    hello: { nodeId: string; sessionId: string; description: NodeDescription; addr: string },
    now: Now,
  ): Change[] {
    this.#sessions.set(hello.nodeId, {
      id: hello.sessionId,
      deadlineMs: this.#deadline(view, now),
    });
    this.#waiting.delete(hello.nodeId);
    const isNew = view.get("node", hello.nodeId)?.Description === undefined;
    const returned = isNew ? entriesLeftBy(view, hello.nodeId, hello.description.Hostname) : [];
    return [
      ...this.describe(view, hello.nodeId, hello.description, hello.addr),
      ...nodeRemoval(view, returned, now.wallMs),
    ];
  }

  /** Stores a node's description and marks the node ready. */
  describe(view: View, nodeId: string, description: NodeDescription, addr: string): Change[] {
    const node = view.get("node", nodeId);
    if (!node) return [];
    const {
      DownSince: _,
      Away: _away,
      ReportedHostname: _said,
      HostnameReleased: _left,
      MayReturn: _returned,
      ...rest
    } = node;
    const { Hostname: said, ...others } = withBlocked(node, description);
    const { hostname, reported } = hostNames(view, node, said);
    const next: Node = {
      ...rest,
      Description: { ...(hostname === undefined ? {} : { Hostname: hostname }), ...others },
      ...(reported === undefined ? {} : { ReportedHostname: reported }),
      Status: { State: "ready", ...(addr ? { Addr: outerAddress(view, node, addr) } : {}) },
    };
    return JSON.stringify(next) === JSON.stringify(node)
      ? []
      : [{ op: "update", table: "node", object: next }];
  }

  /**
   * Extends a session. Returns false for an invalid session; the agent must then open a new one.
   */
  heartbeat(view: View, nodeId: string, sessionId: string, now: Now): boolean {
    const session = this.#sessions.get(nodeId);
    if (session?.id !== sessionId) return false;
    session.deadlineMs = this.#deadline(view, now);
    return true;
  }

  /**
   * True if `change` affects a node that has reconnected, or one of that node's tasks. Such a
   * change is outdated if it came from {@link expire} or {@link takeOver}.
   */
  isBack(change: Change): boolean {
    if (change.op === "remove") return false;
    if (change.table === "node") return this.#sessions.has(change.object.ID);
    return change.table === "task" && this.#sessions.has(change.object.NodeID ?? "");
  }

  isCurrent(nodeId: string, sessionId: string): boolean {
    return this.#sessions.get(nodeId)?.id === sessionId;
  }

  /** The ids of nodes that have no session but have not been marked as down yet. */
  get silent(): readonly string[] {
    return [...this.#waiting.keys()];
  }

  /** Records that the node's agent is about to restart. */
  restarting(nodeId: string, sessionId: string): void {
    const session = this.#sessions.get(nodeId);
    if (session?.id === sessionId) session.restarting = true;
  }

  /**
   * Records that the node cannot run tasks, because its engine is down or it is leaving the
   * cluster.
   */
  away(nodeId: string, sessionId: string): void {
    const session = this.#sessions.get(nodeId);
    if (session?.id === sessionId) session.away = true;
  }

  /** Records that the session is about to end, and that the node's containers keep running. */
  leavesContainers(nodeId: string, sessionId: string): void {
    const session = this.#sessions.get(nodeId);
    if (session?.id === sessionId) session.leavesContainers = true;
  }

  /**
   * Prepares to probe the machine of a node whose agent is disconnected. A probe checks whether the
   * machine itself is still up. Returns false if no probe is needed. The caller passes each probe's
   * result to {@link machineSaid}.
   */
  askMachine(nodeId: string, now: Now): boolean {
    const waiting = this.#waiting.get(nodeId);
    if (!waiting || waiting.settled) return false;
    const untilMs = now.monotonicMs + (waiting.isWordless ? KILLED_GRACE_MS : AGENT_GRACE_MS);
    const knownMs = now.monotonicMs + CLOSED_GRACE_MS;
    waiting.machine ??= { untilMs, knownMs, answers: false, silence: 0 };
    waiting.deadlineMs = Math.min(waiting.deadlineMs, knownMs);
    return true;
  }

  /**
   * Records whether the machine answered a probe. Returns false when no further probe is needed.
   */
  machineSaid(nodeId: string, answered: boolean, now: Now): boolean {
    const waiting = this.#waiting.get(nodeId);
    if (!waiting?.machine) return false;
    const { machine } = waiting;
    machine.answers = answered || (machine.answers && machine.silence + 1 < LEAST_SILENCE);
    machine.silence = answered ? 0 : machine.silence + 1;
    if (answered) {
      waiting.deadlineMs = Math.min(machine.untilMs, now.monotonicMs + CLOSED_GRACE_MS);
    }
    return now.monotonicMs < machine.untilMs;
  }

  /**
   * Ends a session whose connection closed. Returns false if the session had ended or been replaced
   * before. Otherwise the caller must call {@link expire}, because the node has a new deadline.
   */
  closed(nodeId: string, sessionId: string, now: Now): boolean {
    const session = this.#sessions.get(nodeId);
    if (session?.id !== sessionId) return false;
    this.#sessions.delete(nodeId);
    const [graceMs, why] = session.restarting
      ? [RESTART_GRACE_MS, "the agent restarted"]
      : [CLOSED_GRACE_MS, "the connection closed"];
    this.#waiting.set(nodeId, {
      deadlineMs: now.monotonicMs + graceMs,
      message: `heartbeat failure: ${why} and did not come back`,
      ...(session.restarting || session.away ? { settled: true as const } : {}),
      ...(session.away ? { away: true as const } : {}),
      ...(session.leavesContainers ? {} : { isWordless: true as const }),
    });
    return true;
  }

  /**
   * Marks nodes as down when their deadline has passed, and orphans the tasks of nodes that have
   * been down too long. `wakeInMs` says when to call again. The caller must be on time, because a
   * late call is treated as a leader stall and extends the deadlines.
   */
  expire(view: View, now: Now): { changes: Change[]; wakeInMs: number | undefined } {
    this.#forgive(view, now);
    const changes: Change[] = [];
    let wakeInMs = Infinity;
    const isOver = (deadlineMs: number) => {
      const left = deadlineMs - now.monotonicMs;
      if (left > 0) wakeInMs = Math.min(wakeInMs, left);
      return left <= 0;
    };
    for (const [nodeId, { deadlineMs }] of this.#sessions) {
      if (!isOver(deadlineMs)) continue;
      this.#sessions.delete(nodeId);
      this.#waiting.set(nodeId, { deadlineMs, message: "heartbeat failure" });
    }
    for (const [nodeId, { deadlineMs, message, machine, away }] of inOrder(this.#waiting)) {
      const node = view.get("node", nodeId);
      if (machine && now.monotonicMs < machine.untilMs) {
        // In the state `unknown`, a node keeps its tasks and gets no new ones.
        if (machine.answers && node?.Status.State === "ready" && isOver(machine.knownMs)) {
          changes.push(withState(node, "unknown", AGENT_LOST, now));
        }
        if (machine.silence < LEAST_SILENCE) {
          wakeInMs = Math.min(wakeInMs, machine.untilMs - now.monotonicMs);
          continue;
        }
      }
      if (!isOver(deadlineMs)) continue;
      // Keep the node in `#waiting` until the store shows it as down. Until then, every call
      // returns the change again.
      if (!node || node.Status.State === "down") this.#waiting.delete(nodeId);
      else changes.push(withState(away ? { ...node, Away: true } : node, "down", message, now));
    }
    for (const node of sorted(view.all("node"), ({ Status }) => Status.State === "down")) {
      // A node that leaves is down before its session ends. `isBack` would refuse these changes, and
      // the caller would ask again without a pause.
      if (this.#sessions.has(node.ID)) continue;
      // A node without `DownSince` gets it now, so that its tasks are orphaned in the end.
      if (!node.DownSince) changes.push(withState(node, "down", node.Status.Message ?? "", now));
      else {
        const left = timeMs(node.DownSince) + ORPHAN_AFTER_MS - now.wallMs;
        if (left > 0) wakeInMs = Math.min(wakeInMs, left);
        else changes.push(...orphans(view, node, now));
      }
    }
    this.#plannedMs = now.monotonicMs + wakeInMs;
    return { changes, wakeInMs: wakeInMs === Infinity ? undefined : wakeInMs };
  }

  /**
   * Extends all deadlines if the leader was stalled. A stalled leader reads no heartbeats, so
   * healthy nodes would otherwise be marked as down.
   */
  #forgive(view: View, now: Now): void {
    const lateMs = now.monotonicMs - this.#plannedMs;
    if (lateMs < HELD_UP_MS) return;
    const soonest = now.monotonicMs + Sessions.periodMs(view);
    for (const held of [...this.#sessions.values(), ...this.#waiting.values()]) {
      held.deadlineMs = Math.max(held.deadlineMs + lateMs, soonest);
    }
  }

  #deadline(view: View, now: Now): number {
    return now.monotonicMs + MISSED_HEARTBEATS * Sessions.periodMs(view);
  }
}

function withState(node: Node, state: Node["Status"]["State"], message: string, now: Now): Change {
  return {
    op: "update",
    table: "node",
    object: {
      ...node,
      Status: { ...node.Status, State: state, Message: message },
      ...(state === "down" ? { DownSince: timeText(now.wallMs) } : {}),
    },
  };
}

function orphans(view: View, node: Node, now: Now): Change[] {
  return [...view.tasksOfNode(node.ID)]
    .filter(({ Status }) => isOnNode(Status.State))
    .sort((a, b) => compareStates(a.Status.State, b.Status.State) || (a.ID < b.ID ? -1 : 1))
    .map((task): Change => ({ op: "update", table: "task", object: orphaned(task, now) }));
}

function orphaned(task: Task, now: Now): Task {
  const at = timeText(now.wallMs);
  const object: Task = {
    ...task,
    Status: {
      ...task.Status,
      State: "orphaned",
      Timestamp: at,
      AppliedAt: at,
      Message: "node was down too long",
    },
  };
  assertTransition("dispatcher", task, object);
  return object;
}

function inOrder<T>(map: ReadonlyMap<string, T>): [string, T][] {
  return [...map].sort(([a], [b]) => a < b ? -1 : 1);
}

/** The nodes that satisfy the predicate `counts`, sorted by id. */
function sorted(nodes: Iterable<Node>, counts: (node: Node) => boolean): Node[] {
  return Iterator.from(nodes).filter(counts).toArray().sort((a, b) => a.ID < b.ID ? -1 : 1);
}

/**
 * Finds the stale node objects of a worker that left the cluster and is rejoining under the same
 * host name. The caller removes them, so that the machine is listed only once.
 */
function entriesLeftBy(view: View, nodeId: string, hostname: string | undefined): Node[] {
  if (hostname === undefined) return [];
  return sorted(
    view.nodesNamed(hostname),
    (node) =>
      node.ID !== nodeId && node.HostnameReleased === true && !node.MayReturn &&
      node.Status.State === "down" && node.Role === "worker" &&
      node.Description?.Hostname?.toLowerCase() === hostname.toLowerCase(),
  );
}

/** An agent that has just started has not read its firewall yet, so its last report still holds. */
function withBlocked({ Description: stored }: Node, description: NodeDescription): NodeDescription {
  const Blocked = stored?.Overlay?.Blocked;
  if (!Blocked?.length || description.Overlay?.Blocked) return description;
  return { ...description, Overlay: { ...description.Overlay, Blocked } };
}
