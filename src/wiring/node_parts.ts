import type { NodeStop } from "../model/data/planned_stop.ts";
import type { Renamed } from "../api/front/task_names.ts";
import type { SavedLogs } from "../adapters/docker/saved_logs.ts";
import type { AgentOptions } from "../model/cluster/agent_options.ts";
import type { BuildInfo } from "@/cli/environment.ts";
import type { SocketClient } from "../adapters/docker/task_sockets.ts";
import type { Duplex } from "../base/duplex.ts";
import type { Logger } from "../base/log.ts";
import type { Tracer } from "../base/tracer.ts";
import type { Figures } from "./figures.ts";
import type { Engine } from "../adapters/docker/engine.ts";
import type { Upgrader } from "../adapters/upgrade/upgrader.ts";
import type { OwnAnswers } from "../roles/exchange/node.ts";
import type { NetworkSync } from "../roles/agent/network_sync.ts";
import type { OverlaySupport } from "../model/nodes/node.ts";
import type { RunningTasks } from "../features/node_part.ts";
import type { OpenFeatures } from "./open_features.ts";

/**
 * Components that the node shares with the rest of the agent process. The optional fields are set
 * when the node starts running tasks in a cluster.
 */
export interface Local {
  tasks?: RunningTasks;
  /** Serves a task that mounts `docker.sock`. Set before the node starts. */
  serveTask?: (connection: Duplex, client: SocketClient) => Promise<void>;
  renamed?: Renamed;
  readonly tracer: Tracer | undefined;
  readonly figures: Figures;
  networks?: NetworkSync;
  support?: (signal: AbortSignal) => Promise<OverlaySupport>;
  sessionError?: () => unknown;
  announceRestart?: () => Promise<void>;
  prepareStop?: (stop: NodeStop) => Promise<void>;
}

/** The parts of the agent's process that its node uses. */
export interface NodeParts {
  readonly options: AgentOptions;
  readonly build: BuildInfo;
  readonly engine: Engine;
  readonly upgrader: Upgrader;
  readonly savedLogs: SavedLogs;
  readonly answers: OwnAnswers;
  /** Features open after the node is made, and before it starts. */
  readonly features: () => OpenFeatures;
  readonly logger: Logger;
  readonly local: Local;
}

/** Timeout for telling the managers that this node is restarting or going offline. */
export const ANNOUNCE_TIMEOUT_MS = 1_000;

export const raftPath = (dataDir: string) => `${dataDir}/raft.db`;
export const workerPath = (dataDir: string) => `${dataDir}/worker.db`;
export const databasesIn = (dataDir: string) => ({
  raft: raftPath(dataDir),
  worker: workerPath(dataDir),
});
