import { type ErrorKind, kindOf, messageOf } from "../../base/errors.ts";
import type { Tracer } from "../../base/tracer.ts";
import {
  assignmentsOf,
  completeAssignments,
  diffAssignments,
  type Part,
  refreshParts,
} from "../../core/dispatcher/assignments.ts";
import { trustBundle } from "../../core/pki/roots.ts";
import { Sessions } from "../../core/dispatcher/sessions.ts";
import type { RefusedClaim } from "../../core/dispatcher/status_updates.ts";
import type { MemoryStore } from "../../core/store/memory_store.ts";
import type { ExchangeMessage } from "../../model/calls/exchange.ts";
import type { StopAnswer } from "../../model/data/planned_stop.ts";
import { SESSION_OF_REMOVED } from "../../model/nodes/node_removal.ts";
import type { RpcStream } from "../../model/calls/rpc.ts";
import type { Assignment, Assignments, FromDispatcher } from "../../model/calls/session.ts";
import { clusterOf } from "../../model/view.ts";
import { traceAssignments } from "./traced_changes.ts";
import { tunnelPlan } from "../../model/networks/tunnel_plan.ts";
import type { Runtime } from "../runtime.ts";
import { MAX_SENTENCE } from "../../model/calls/bounded_reports.ts";
import type { Hold } from "./newer_nodes.ts";
import { SESSION_FLAGS } from "../../model/upgrade/levels.ts";

export interface SessionOptions extends Runtime {
  readonly store: MemoryStore;
  readonly tracer?: Tracer | undefined;
  /** The managers and their addresses, to be sent to agents. */
  readonly managers: () => readonly { readonly nodeId: string; readonly addr: string }[];
}

/**
 * A warning is logged when a node reports a container that belongs to another task. This is the
 * maximum number of such warnings per session, so that a dishonest node cannot flood the log.
 */
const MAX_REFUSALS_LOGGED = 10;
/** The size of a piece of assignments that exceed the 32 MiB of one message. */
const PIECE_CHARS = 4 * 1024 * 1024;

/** The part of a session's settings that is the same for every node. */
export function commonSettings({ store, managers }: SessionOptions) {
  const cluster = clusterOf(store);
  const tunnel = tunnelPlan(store);
  return {
    heartbeatPeriodMs: Sessions.periodMs(store),
    managers: managers(),
    ...(cluster ? { trustRoot: trustBundle(cluster.RootCA) } : {}),
    ...(tunnel ? { tunnel } : {}),
    ...SESSION_FLAGS,
  };
}

/** The ids of the parts that have changed in a node's assignments, or "anything". */
type Changed = { [Kind in Part["kind"]]?: Set<string> } | "anything";

interface SessionHooks {
  /** The node has been sent all assignments up to `sequence`. */
  onTold(sequence: number): void;
  /** The stamp for the assignments that are about to be sent, if they get one. */
  stamp(): Assignment | undefined;
}

/** The leader's side of one agent's session. */
export class AgentSession {
  open = false;
  /** Set if the node has run a newer state than the managers have. It gets no assignments then. */
  hold: Hold | undefined;
  readonly nodeId: string;
  readonly id: string;
  readonly #stream: RpcStream;
  readonly #options: SessionOptions;
  #sent: ReturnType<typeof assignmentsOf> = new Map();
  #sequence = 0;
  #statuses = 0;
  #refusals = 0;
  #told = "";
  /** What has changed since the last assignments. */
  #changed: Changed | undefined;
  #ended = false;
  readonly #hooks: SessionHooks;

  constructor(
    nodeId: string,
    id: string,
    stream: RpcStream,
    options: SessionOptions,
    hooks: SessionHooks,
  ) {
    this.#hooks = hooks;
    this.nodeId = nodeId;
    this.id = id;
    this.#stream = stream;
    this.#options = options;
  }

  /** Sends the session's settings and the complete set of assignments. */
  begin(): void {
    this.nodeChanged();
    if (this.hold) return;
    this.#changed = undefined;
    this.#sent = assignmentsOf(this.#options.store, this.nodeId);
    this.#assign(completeAssignments(this.#sent, ++this.#sequence));
    this.#hooks.onTold(this.#sequence);
  }

  /**
   * Sends the session's settings, such as role, managers and trusted roots, if they have changed
   * since the last message. Ends the session if the node was removed.
   */
  nodeChanged(): void {
    const node = this.#options.store.get("node", this.nodeId);
    if (!node) return this.end(SESSION_OF_REMOVED);
    const { heartbeatPeriodMs, managers, ...rest } = commonSettings(this.#options);
    const message: FromDispatcher = {
      type: "session",
      sessionId: this.id,
      heartbeatPeriodMs,
      managers,
      role: node.Role,
      renewCertificate: node.RenewCertificate ?? false,
      ...(node.Description?.Hostname ? { hostname: node.Description.Hostname } : {}),
      ...rest,
    };
    const text = JSON.stringify(message);
    if (text === this.#told) return;
    this.#told = text;
    this.#send(message);
  }

  /**
   * Tells the node to open a stream for a manager's request (an exchange). Returns false if the
   * session is not open.
   */
  tellExchange(message: ExchangeMessage & { readonly requestId: string }): boolean {
    if (this.#ended || !this.open) return false;
    // The request can be about a change that the node has yet to hear of.
    this.sendChanges(this.#options.clock.now());
    this.#send({ type: "question", ...message });
    return true;
  }

  /** Notes that one part of the assignments may have changed, or without `part`, any. */
  noteChange(part?: Part): void {
    const changed = this.#changed = part ? this.#changed ?? {} : "anything";
    if (part && changed !== "anything") (changed[part.kind] ??= new Set()).add(part.id);
  }

  /** Sends the noted changes. `plannedMs` is the time at which their batch began, for traces. */
  sendChanges(plannedMs: number): void {
    const changed = this.#changed;
    this.#changed = undefined;
    // A difference must not come before the complete set, which will include these changes.
    if (this.#ended || this.#sequence === 0 || changed === undefined) return;
    const difference = this.#refresh(changed);
    if (difference) {
      this.#sequence = difference.resultsIn;
      this.#assign(difference);
      const { tracer } = this.#options;
      if (tracer) {
        const tasks = difference.update.flatMap((i) => i.kind === "task" ? [i.task] : []);
        traceAssignments(tracer, this.nodeId, plannedMs, tasks);
      }
    }
    this.#hooks.onTold(this.#sequence);
  }

  #refresh(changed: Changed): Assignments | undefined {
    const { nodeId } = this;
    const { store } = this.#options;
    if (changed !== "anything") {
      return refreshParts(this.#sent, store, { nodeId, ...changed }, this.#sequence);
    }
    const before = this.#sent;
    this.#sent = assignmentsOf(store, nodeId);
    return diffAssignments(before, this.#sent, this.#sequence);
  }

  /** Logs that the node claims another task's container, which an honest node never does. */
  refuse({ taskId, containerId, owner }: RefusedClaim): void {
    this.#options.logger.faults?.note("foreign-claim", `node ${this.nodeId}`);
    if (this.#refusals++ >= MAX_REFUSALS_LOGGED) return;
    this.#options.logger.log(
      "warn",
      "a node claims the container of another task: refused; is that node still yours?",
      { node: this.nodeId, task: taskId, container: containerId, owner: owner.ID },
    );
  }

  /** Logs a report that was dropped. The session goes on, so that the node hears of changes. */
  drop(error: unknown): void {
    this.#options.logger.faults?.note("report-refused", `node ${this.nodeId}`);
    if (this.#refusals++ >= MAX_REFUSALS_LOGGED) return;
    this.#options.logger.log("warn", "a report of a node was refused", {
      node: this.nodeId,
      error: messageOf(error).slice(0, MAX_SENTENCE),
    });
  }

  drained(taskId: string): void {
    this.#send({ type: "drained", taskId });
  }

  answerStop(answer: StopAnswer): void {
    this.#send({ type: "stop-answer", answer });
  }

  tellTime(steadyMs: number): void {
    this.#send({ type: "time", steadyMs });
  }

  acknowledge(): void {
    this.#send({ type: "ack", count: ++this.#statuses });
  }

  end(reason: string, kind?: ErrorKind): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#stream.cancel(reason, kind);
  }

  #assign(unstamped: Assignments): void {
    const stamp = this.#hooks.stamp();
    const assignments = stamp ? { ...unstamped, update: [...unstamped.update, stamp] } : unstamped;
    if (this.#ended) return;
    this.#stream.send({ type: "assignments", assignments }).catch((error: unknown) => {
      if (kindOf(error) !== "invalid") return this.end("the agent does not read");
      // The stream refuses a long message at once, so no later assignments are ahead of the pieces.
      for (const update of inPieces(assignments.update)) this.#send({ type: "piece", update });
      this.#send({ type: "assignments", assignments: { ...assignments, update: [] } });
    });
  }

  #send(message: FromDispatcher): void {
    if (this.#ended) return;
    this.#stream.send(message).catch(() => this.end("the agent does not read"));
  }
}

function inPieces(items: readonly Assignment[]): Assignment[][] {
  const pieces: Assignment[][] = [];
  let chars = Infinity;
  for (const item of items) {
    if (chars > PIECE_CHARS) {
      pieces.push([]);
      chars = 0;
    }
    chars += JSON.stringify(item).length;
    pieces.at(-1)!.push(item);
  }
  return pieces;
}
