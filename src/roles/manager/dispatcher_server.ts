import { parseHostPort } from "../../base/addresses.ts";
import { FleetError, kindOf, messageOf } from "../../base/errors.ts";
import { ENGINE_GONE } from "../../base/fault_kinds.ts";
import type { Group } from "../../base/group.ts";
import { newId } from "../../base/ids.ts";
import type { Meter } from "../../base/meter.ts";
import type { Random } from "../../base/random.ts";
import { ensureIngress } from "../../core/control/networks.ts";
import { answerToStop, recordNodeStop } from "../../core/control/announced_stops.ts";
import type { NodeStop } from "../../model/data/planned_stop.ts";
import { findReach } from "../../core/dispatcher/reach.ts";
import { type Now, Sessions } from "../../core/dispatcher/sessions.ts";
import { keepTasks } from "../../core/orchestrator/returned.ts";
import { applyStatusUpdates } from "../../core/dispatcher/status_updates.ts";
import { decodeFromAgent } from "../../model/calls/from_agent.ts";
import type { ExchangeMessage } from "../../model/calls/exchange.ts";
import type { RpcContext, RpcStream } from "../../model/calls/rpc.ts";
import type { FromAgent } from "../../model/calls/session.ts";
import { isAwaited } from "../../model/nodes/node.ts";
import { compareStates } from "../../model/tasks/task_state.ts";
import { REJECTED_BY_ENFORCER, type Task } from "../../model/tasks/task.ts";
import type { Applied } from "../../model/view.ts";
import { networksOfTask } from "../../model/relations.ts";
import type { BulkStream } from "../bulk_streams.ts";
import { LeaderExchanges } from "../exchange/leader.ts";
import { AgentSession, commonSettings, type SessionOptions } from "./agent_session.ts";
import { Drains } from "./drains.ts";
import { LostAgents, type MachineAnswers } from "./lost_agents.ts";
import type { LeaderWork } from "./leader_work.ts";
import { inParts } from "./in_parts.ts";
import { NewerNodes, type NewerNodesOptions } from "./newer_nodes.ts";
import { withDifferences } from "../../core/dispatcher/newer_state.ts";
import type { Writer } from "./writer.ts";
import { assignedTables, type Part } from "../../core/dispatcher/assignments.ts";
import { SlowBoots } from "./slow_boots.ts";
import { DispatcherWrites, MAX_CHANGES } from "./dispatcher_writes.ts";
import { SessionDeadlines } from "./session_deadlines.ts";

/**
 * New sessions are refused while this many further writes wait for their turn. An agent repeats an
 * unanswered hello in a new session, so a slow leader would otherwise collect hellos without limit.
 */
const MAX_WAITING_WRITES = 10_000;
/** The least time between two batches of assignments. Changes gather meanwhile. */
const ASSIGNMENT_GAP_MS = 5;
type Heartbeat = Extract<FromAgent, { type: "heartbeat" }>;
export type HeartbeatListener = (nodeId: string, heartbeat: Heartbeat) => void;

export interface DispatcherOptions extends SessionOptions, NewerNodesOptions {
  readonly writer: Writer;
  readonly random: Random;
  readonly meter?: Meter | undefined;
  /**
   * Checks whether the machine at an address responds. A machine can respond even when its agent is
   * not running. If this option is omitted, a machine is assumed to be down whenever its agent is
   * lost.
   */
  readonly machineAnswers?: MachineAnswers;
  /** Resolves once a quorum has confirmed that this manager still leads. */
  readonly confirmLead?: () => Promise<void>;
  /** The cluster's time, which any manager must have when it answers a read or takes the lead. */
  readonly steadyMs?: () => number;
  /** Set if this leader was elected after an outage of the managers. */
  readonly followsOutage?: boolean;
  /** The default is {@link MAX_WAITING_WRITES}. */
  readonly maxWaitingWrites?: number;
}

/**
 * While this manager is the leader, serves the agents' sessions and exchanges data with the nodes.
 */
export class DispatcherServer implements LeaderWork {
  readonly #heartbeatListeners = new Set<HeartbeatListener>();
  readonly #exchanges: LeaderExchanges;
  readonly #options: DispatcherOptions;
  readonly #sessions = new Sessions();
  readonly #connected = new Map<string, AgentSession>();
  /** The sessions with changed assignments. One timer serves them all. */
  readonly #outdated = new Set<AgentSession>();
  /** The monotonic time from which the next batch of assignments may go. */
  #nextBatchMs = 0;
  readonly #drains = new Drains((taskId, owner) => this.#connected.get(owner)?.drained(taskId));
  readonly #lost: LostAgents;
  readonly #newer: NewerNodes;
  /** The open sessions that have a hold. */
  readonly #held = new Set<AgentSession>();
  readonly #writes: DispatcherWrites;
  readonly #deadlines: SessionDeadlines;
  /** The settings that all sessions have in common, as they were last sent to every node. */
  #toldAll = "";
  readonly #slowBoots: SlowBoots;
  #group: Group | undefined;

  constructor(options: DispatcherOptions) {
    this.#options = options;
    this.#exchanges = new LeaderExchanges(options.clock, () => newId(options.random));
    this.#newer = new NewerNodes(options);
    this.#slowBoots = new SlowBoots(options.clock);
    this.#lost = new LostAgents({
      sessions: this.#sessions,
      machineAnswers: options.machineAnswers,
      clock: options.clock,
      now: () => this.#now(),
      onAnswer: () => this.#deadlines.wake(),
    });
    this.#writes = new DispatcherWrites(options.writer, this.#sessions, () => this.#group?.signal);
    this.#deadlines = new SessionDeadlines({
      ...options,
      sessions: this.#sessions,
      writes: this.#writes,
      lost: this.#lost,
      now: () => this.#now(),
    }, this.#slowBoots);
  }

  /** Starts the loops; call it once. */
  start(group: Group): void {
    this.#group = group;
    group.go("session deadlines", (signal) => this.#deadlines.watch(group, signal));
    const unsubscribe = this.#options.store.onApply(
      (changes) => this.#onApply(changes),
      assignedTables(this.#options.store),
    );
    group.signal.addEventListener("abort", () => {
      unsubscribe();
      for (const session of this.#connected.values()) {
        session.end("this manager does not lead any more");
      }
      this.#connected.clear();
    }, { once: true });
  }

  openExchange(message: ExchangeMessage, signal: AbortSignal): Promise<BulkStream> {
    const tell = (nodeId: string, requestId: string) =>
      this.#connected.get(nodeId)?.tellExchange({ ...message, requestId }) ?? false;
    return this.#exchanges.open(this.#options.store, message, tell, signal);
  }

  get silentNodes(): readonly string[] {
    return this.#sessions.silent;
  }

  get sessions(): number {
    return this.#connected.size;
  }

  serveExchange(stream: RpcStream, context: RpcContext): Promise<void> {
    return this.#exchanges.serve(stream, context);
  }

  async serveSession(stream: RpcStream, context: RpcContext): Promise<void> {
    const { peer, remoteAddress } = context;
    if (peer.role === "anonymous") throw new FleetError("forbidden", "no certificate");
    const { nodeId } = peer;
    const addr = this.#addressOf(nodeId, remoteAddress);
    const id = newId(this.#options.random);
    const session = new AgentSession(nodeId, id, stream, this.#options, {
      onTold: (sequence) => this.#drains.told(nodeId, sequence),
      // The stream of an expired session can still be open, while its node counts as down.
      stamp: () => this.#sessions.isCurrent(nodeId, id) ? this.#newer.stamp(nodeId) : undefined,
    });
    try {
      for await (const raw of stream) {
        const message = decoded(session, raw);
        if (!message) continue;
        if (message.type === "heartbeat") this.#heartbeat(session, message);
        else await this.#receive(session, message, addr);
        if (message.type === "heartbeat" || message.type === "hello") this.#maybeTellTime(session);
      }
    } catch (error) {
      // Send the reason, or the node would only see the end of the stream.
      if (error instanceof FleetError) session.end(error.message, error.kind);
      throw error;
    } finally {
      session.end("the session is over");
      this.#held.delete(session);
      if (this.#connected.get(nodeId) === session) this.#connected.delete(nodeId);
      const node = this.#options.store.get("node", nodeId);
      // An agent whose containers have ended with the engine also says `away`, which counts first.
      const hasLostEngine = ENGINE_GONE.some((kind) => kind in (node?.Description?.Faults ?? {}));
      if (hasLostEngine) this.#sessions.leavesContainers(nodeId, session.id);
      if (this.#sessions.closed(nodeId, session.id, this.#now())) {
        this.#deadlines.wake();
        if (node) this.#group?.go("lost agent", (signal) => this.#lost.ask(node, addr, signal));
      }
    }
  }

  /**
   * The address at which other nodes reach a node. The leader's own agent can connect by loopback,
   * for example if the election ends while it tries the managers' addresses.
   */
  #addressOf(nodeId: string, remoteAddress: string): string {
    const seen = remoteAddress.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1")
      .replace(/^::ffff:/, "");
    if (!/^(127\.|::1$)/.test(seen)) return seen;
    const advertised = this.#options.managers().find((each) => each.nodeId === nodeId)?.addr;
    return advertised ? parseHostPort(advertised, 0).host : seen;
  }

  #maybeTellTime(session: AgentSession): void {
    const { store, steadyMs } = this.#options;
    const isManager = store.get("node", session.nodeId)?.Role === "manager";
    if (steadyMs && isManager) session.tellTime(steadyMs());
  }

  onHeartbeat(listener: HeartbeatListener, signal: AbortSignal): void {
    this.#heartbeatListeners.add(listener);
    signal.addEventListener("abort", () => this.#heartbeatListeners.delete(listener));
  }

  #heartbeat({ nodeId, id }: AgentSession, heartbeat: Heartbeat): void {
    if (!this.#sessions.heartbeat(this.#options.store, nodeId, id, this.#now())) {
      throw new FleetError("invalid", "session invalid");
    }
    for (const listener of this.#heartbeatListeners) listener(nodeId, heartbeat);
  }

  async #receive(session: AgentSession, message: FromAgent, addr: string): Promise<void> {
    const { store, clock } = this.#options;
    switch (message.type) {
      case "hello": {
        if (!store.get("node", session.nodeId)) {
          throw new FleetError(
            "not-found",
            `node ${session.nodeId} is not a member of this cluster any more`,
          );
        }
        if (session.open) {
          const description = withDifferences(message.description, session.hold?.differences);
          await this.#writes.commit((view) =>
            this.#sessions.describe(view, session.nodeId, description, addr)
          );
          return;
        }
        if (this.#writes.waiting >= (this.#options.maxWaitingWrites ?? MAX_WAITING_WRITES)) {
          throw new FleetError("unavailable", "the leader is busy; try again later");
        }
        if (!this.#sessions.admit(session.nodeId, this.#now())) {
          throw new FleetError("unavailable", "too many sessions in a short time; try again later");
        }
        session.hold = await this.#newer.examine(session.nodeId, message.past, this.#group?.signal);
        session.open = true;
        this.#slowBoots.noteHello(session.nodeId, message.isAfterPowerCut === true);
        this.#connected.get(session.nodeId)?.end("the node opened another session");
        this.#connected.set(session.nodeId, session);
        const description = withDifferences(message.description, session.hold?.differences);
        const hello = { nodeId: session.nodeId, sessionId: session.id, description, addr };
        const founder = store.count("node") === 1 &&
          store.get("node", session.nodeId)?.Description === undefined;
        await this.#writes.commit((view) => [
          ...keepTasks(view, session.nodeId),
          ...this.#sessions.open(view, hello, this.#now()),
        ]);
        await this.#recordStop(session.nodeId, message.stop);
        if (founder) await this.#foundMesh();
        this.#drains.reset(session.nodeId);
        session.begin();
        if (session.hold) this.#held.add(session);
        this.#reviewHolds();
        this.#exchanges.connected(session.nodeId);
        // Track the node's stopping tasks again: an earlier leader or session may have ended before
        // it could report that these tasks are drained.
        for (const task of store.tasksOfNode(session.nodeId)) this.#maybeDrain(task);
        return;
      }
      case "restarting":
        this.#sessions.restarting(session.nodeId, session.id);
        return;
      case "stopping":
        if (this.#connected.get(session.nodeId) !== session) return;
        if (message.stop === "agent") this.#sessions.leavesContainers(session.nodeId, session.id);
        await this.#recordStop(session.nodeId, message.stop);
        session.answerStop(answerToStop(store, session.nodeId));
        return;
      case "away":
        this.#sessions.away(session.nodeId, session.id);
        return;
      case "applied":
        if (session.open && this.#connected.get(session.nodeId) === session) {
          this.#drains.applied(session.nodeId, message.sequence);
        }
        return;
      case "status": {
        if (!session.open) throw new FleetError("invalid", "session invalid");
        if (message.updates.length === 0) {
          // The acknowledgement renews the node's lease, so a deposed leader must not send it.
          await this.#options.confirmLead?.();
          this.#heartbeat(session, { type: "heartbeat" });
        }
        await inParts(
          message.updates,
          MAX_CHANGES,
          (part) =>
            this.#writes.commit((view) =>
              applyStatusUpdates(
                view,
                session.nodeId,
                part,
                clock.now(),
                (claim) => session.refuse(claim),
              )
            ).catch((error: unknown) => {
              // The task with this status does not fit in an entry of the log.
              if (kindOf(error) !== "invalid" || part.length > 1) throw error;
              session.drop(error);
            }),
        );
        session.acknowledge();
        return;
      }
    }
  }

  /** Stores the stop that a node announces. A message without one ends it. */
  async #recordStop(nodeId: string, stop: NodeStop | undefined): Promise<void> {
    const { store, clock } = this.#options;
    if (store.get("node", nodeId)?.Stopping === stop) return;
    await this.#writes.write((tx) => recordNodeStop(tx, nodeId, stop, clock.now()));
  }

  /** The next hello of a node decides anew whether it gets assignments. */
  #reviewHolds(): void {
    for (const session of this.#held) {
      if (this.#newer.isOutdated(session.nodeId, session.hold!)) {
        session.end("the managers' state has changed");
      }
    }
  }

  async #foundMesh(): Promise<void> {
    const { writer, random, logger } = this.#options;
    try {
      await writer.write((tx) => ensureIngress(tx, () => newId(random)), this.#group?.signal);
    } catch (error) {
      // This failure is not fatal. The leader tries again to create the ingress network when a
      // service first publishes a port, and reports any error to the user then.
      logger.log("warn", "no network for published ports yet", { error: messageOf(error) });
    }
  }

  /** Plans to send changed assignments to a node. `part` is as in `AgentSession.noteChange`. */
  #reassign(nodeId: string, part?: Part): void {
    const session = this.#connected.get(nodeId);
    if (!session) return;
    session.noteChange(part);
    if (this.#outdated.size === 0) {
      const { clock } = this.#options;
      const plannedMs = clock.now();
      clock.after(Math.max(0, this.#nextBatchMs - clock.monotonic()), () => {
        const sessions = [...this.#outdated];
        this.#outdated.clear();
        for (const outdated of sessions) outdated.sendChanges(plannedMs);
        this.#nextBatchMs = clock.monotonic() + ASSIGNMENT_GAP_MS;
      });
    }
    this.#outdated.add(session);
  }

  #now(): Now {
    const { clock } = this.#options;
    return { wallMs: clock.now(), monotonicMs: clock.monotonic() };
  }

  /** If a running task must stop, begins to track which nodes still send traffic to it. */
  #maybeDrain(task: Task): void {
    const { store } = this.#options;
    if (!isDraining(task) || networksOfTask(task).length === 0) return;
    const nodes = new Set<string>();
    for (const id of networksOfTask(task)) {
      for (const nodeId of Object.keys(store.get("network", id)?.Gateways ?? {})) {
        const node = store.get("node", nodeId);
        // Include nodes that have not reconnected since a change of leader. They have no session,
        // but may still send traffic to the task.
        if (node && (node.Status.State === "ready" || isAwaited(node))) nodes.add(nodeId);
      }
    }
    this.#drains.begin(task.ID, task.NodeID ?? "", nodes);
    for (const nodeId of nodes) this.#reassign(nodeId, { kind: "task", id: task.ID });
  }

  #followDrain(op: Applied["op"], object: Task, previous: Task | undefined): void {
    if (op === "remove" || !isDraining(object)) this.#drains.forget(object.ID);
    else if (!previous || !isDraining(previous)) this.#maybeDrain(object);
  }

  #onApply(changes: readonly Applied[]): void {
    const nodes = new Set<string>();
    let members = false;
    for (const { op, table, object, previous } of changes) {
      // The nodes' settings include the trusted root certificates, which come from the cluster
      // object. A change to that object can therefore require sending the settings again.
      if (table === "cluster") members = true;
      else if (table === "task") this.#followDrain(op, object, previous);
      else if (table === "node") {
        members = true;
        nodes.add(object.ID);
        if (previous && previous.Status.State !== object.Status.State) this.#deadlines.wake();
        if (op === "remove" || object.Status.State === "down") this.#drains.gone(object.ID);
        if (op === "remove") this.#newer.forget(object.ID);
      }
    }
    findReach(this.#options.store, changes, (nodeId, part) => this.#reassign(nodeId, part));
    if (members) this.#tellSettings(nodes);
    this.#reviewHolds();
  }

  /**
   * Sends changed settings. A change that concerns one node is sent only to that node, because a
   * cluster can have thousands of nodes.
   */
  #tellSettings(changed: ReadonlySet<string>): void {
    const forAll = JSON.stringify(commonSettings(this.#options));
    if (forAll === this.#toldAll) {
      for (const nodeId of changed) this.#connected.get(nodeId)?.nodeChanged();
      return;
    }
    this.#toldAll = forAll;
    for (const session of this.#connected.values()) session.nodeChanged();
  }
}

/**
 * Whether a service's task is still running but has to stop. This includes tasks that the
 * constraint enforcer rejected, which run until their node has stopped them.
 */
function isDraining({ ServiceID, Status, DesiredState }: Task): boolean {
  const runs = Status.State === "running" ||
    (Status.State === "rejected" && Status.Message === REJECTED_BY_ENFORCER);
  return ServiceID !== undefined && runs && compareStates(DesiredState, "shutdown") >= 0;
}

/** The message, or undefined if it is invalid. Only an invalid first message ends the stream. */
function decoded(session: AgentSession, raw: unknown): FromAgent | undefined {
  try {
    return decodeFromAgent(raw, (error) => session.drop(error));
  } catch (error) {
    if (!session.open || kindOf(error) !== "invalid") throw error;
    session.drop(error);
    // The node counts the acknowledgements of its statuses.
    const isStatus = (raw as { type?: unknown } | null)?.type === "status";
    return isStatus ? { type: "status", updates: [] } : undefined;
  }
}
