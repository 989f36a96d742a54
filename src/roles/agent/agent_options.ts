/** What an agent is made of. Tests and simulations leave out the optional parts. */
import type { Random } from "../../base/random.ts";
import type { FromDispatcher } from "../../model/calls/session.ts";
import type { DialEngine } from "../exchange/engine_request.ts";
import type { OwnAnswers } from "../exchange/node.ts";
import type {
  AgentData,
  AgentExecutor,
  AgentFloating,
  AgentNetworks,
  AgentProxy,
  SessionOpener,
} from "./agent_ports.ts";
import type { OwnCertificate } from "./description_news.ts";
import type { ConnectionCounter } from "./draining.ts";
import type { LeasePorts } from "./lease_ports.ts";
import type { AssignmentStorage } from "./last_assignments.ts";
import type { Awaited } from "../../core/task/start_order.ts";
import type { TaskStore } from "./task_store.ts";
import type { ListVolumes } from "./volume_news.ts";
import type { Runtime } from "../runtime.ts";

export interface AgentOptions extends Runtime {
  readonly transport: SessionOpener;
  readonly executor: AgentExecutor;
  readonly store: TaskStore;
  /** If absent, a restarted agent has only its tasks until a manager answers. */
  readonly storage?: AssignmentStorage;
  readonly floating?: AgentFloating | undefined;
  readonly random: Random;
  readonly networks?: AgentNetworks;
  readonly proxy?: AgentProxy | undefined;
  /**
   * Watches standalone containers that are attached to networks of the cluster, until the signal
   * aborts.
   */
  readonly attached?: (signal: AbortSignal) => Promise<void>;
  /**
   * Connects to the engine to serve requests from managers (`src/roles/exchange`). If absent, the
   * node answers no such requests.
   */
  readonly dialEngine?: DialEngine;
  /**
   * Counts the open connections of tasks. If absent, tasks are stopped without waiting for their
   * connections to close.
   */
  readonly connections?: ConnectionCounter;
  /** Answers managers' requests about this node itself. */
  readonly answers?: OwnAnswers;
  /** If absent, the leader asks this node for its volumes every minute. */
  readonly listVolumes?: ListVolumes | undefined;
  /** If absent, tasks start with whatever data they find. */
  readonly data?: AgentData | undefined;
  /** If absent, the node takes no lease and is no witness. */
  readonly leases?: LeasePorts | undefined;
  /** Asks the leader what this node's tasks wait for. If absent, only local dependencies count. */
  readonly askAwaited?: () => Promise<Awaited>;
  readonly onSession: (session: Extract<FromDispatcher, { type: "session" }>) => void;
  /** Gets the cluster's time, if this node is a manager. */
  readonly onTime?: (steadyMs: number) => void;
  /** This node's certificate; its details are included in the node's description. */
  readonly tls?: OwnCertificate;
}
