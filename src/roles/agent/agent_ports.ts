/** The parts of a node that its agent drives: the session, the engine, networks and data. */
import type { Controller, Executor } from "../../core/task/controller.ts";
import type { Assignments, FromAgent, FromDispatcher } from "../../model/calls/session.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { BulkStream } from "../bulk_streams.ts";

/** One session with the leader. */
export interface OpenSession {
  send(message: FromAgent): Promise<void>;
  /** The iteration finishes or throws when the session ends. */
  readonly messages: AsyncIterable<FromDispatcher>;
  /**
   * Opens a stream for the answer to a `question` message from the leader. `requestId` identifies
   * the question.
   * @throws FleetError when the leader cannot be reached
   */
  openExchange(requestId: string): Promise<BulkStream>;
  close(): void;
}

/**
 * Opens sessions with the leader; `src/roles/node/session_transport.ts` implements it over mutual
 * TLS.
 */
export interface SessionOpener {
  /** @throws FleetError unavailable, naming the managers that were tried */
  open(signal: AbortSignal): Promise<OpenSession>;
}

/** An executor whose engine may be temporarily unavailable. */
export interface AgentExecutor extends Executor {
  /** Follows the engine's events until `signal` aborts; waits while the engine is unavailable. */
  run(signal: AbortSignal): Promise<void>;
  /** @throws FleetError unavailable when the engine does not answer */
  ping(signal: AbortSignal): Promise<void>;
  /** Whether containers run on while the engine is stopped, as with `live-restore`. */
  containersOutliveEngine?(): boolean;
}

/** The node's overlay networks; `network_sync.ts` implements it. */
export interface AgentNetworks {
  /**
   * Calls `done` once the assignments are applied in the kernel. If `apply` is called again before
   * then, only the `done` callback of the later call runs.
   */
  apply(assignments: Assignments, done: () => void): void;
  /** Resolves when the tasks that serve by the present assignments get traffic. */
  applied?(signal: AbortSignal): Promise<void>;
  /** Whether a task of the service gets new connections, on any node. */
  isServed?(serviceId: string): boolean;
  /** Says whether the node has lost the managers, and so hears of no task's end. */
  setAlone?(isAlone: boolean): void;
  run(signal: AbortSignal): Promise<void>;
}

/** The cluster's proxy on this node; `web_proxy.node.ts` implements it. */
export interface AgentProxy {
  apply(assignments: Assignments): void;
  /**
   * Resolves when the proxy routes requests according to the latest assignments, or after a
   * timeout.
   */
  settled(): Promise<void>;
  run(signal: AbortSignal): Promise<void>;
}

/** The floating addresses on this node. */
export type AgentFloating = Pick<AgentProxy, "apply" | "run">;

/** The node's check of data before every start. */
export interface AgentData {
  apply(assignments: Assignments): void;
  guard(task: Task, controller: Controller): Controller;
  run(executor: Executor, signal: AbortSignal): Promise<void>;
}
