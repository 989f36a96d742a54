import type { AgentOptions, BuildInfo } from "../../cli/environment.ts";
import type { Logger } from "../base/log.ts";
import type { Tracer } from "../base/tracer.ts";
import type { Figures } from "./figures.ts";
import type { Engine } from "../adapters/docker/engine.ts";
import type { Upgrader } from "../adapters/upgrade/upgrader.ts";
import type { OwnAnswers } from "../roles/exchange/node.ts";
import type { WebProxy } from "../features/domains/node/web_proxy.ts";
import type { NetworkSync } from "../roles/agent/network_sync.ts";
import type { OwnImages } from "../features/images/wiring/images.ts";
import type { OwnRepos } from "../features/repos/wiring/tools.ts";
import type { OwnVolumes } from "../features/volumes/wiring/volumes.ts";
import type { OverlaySupport } from "../model/node.ts";
import type { Task } from "../model/task.ts";

/**
 * Components that the node shares with the rest of the agent process. The optional fields are set
 * when the node starts running tasks in a cluster.
 */
export interface Local {
  tasks?: () => Task[];
  readonly tracer: Tracer | undefined;
  readonly figures: Figures;
  networks?: NetworkSync;
  proxy?: WebProxy;
  support?: (signal: AbortSignal) => Promise<OverlaySupport>;
  announceRestart?: () => Promise<void>;
}

/** The parts of the agent's process that its node uses. */
export interface NodeParts {
  readonly options: AgentOptions;
  readonly build: BuildInfo;
  readonly engine: Engine;
  readonly upgrader: Upgrader;
  readonly answers: OwnAnswers;
  readonly images: OwnImages;
  readonly volumes: OwnVolumes;
  readonly repos: OwnRepos;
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
