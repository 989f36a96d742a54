/** What the controllers of a node's containers share. */
import type { MountedFile } from "./container_request.ts";
import type { ContainerNames } from "./container_names.ts";
import type { EngineStart } from "./ending.ts";
import type { EngineApi } from "./engine.ts";
import type { ContainerEvents } from "./events.ts";
import type { Logger } from "../../base/log.ts";
import type { Semaphore } from "../../base/semaphore.ts";
import type { Images } from "./images.ts";
import type { LogLimit } from "./log_limit.ts";
import type { TemplateNode } from "../../model/tasks/task_template.ts";
import type { NodeNetworks } from "./node_networks.ts";
import type { SavedLogs } from "./saved_logs.ts";
import type { Strays } from "./strays.ts";
import type { ContainerNetworks } from "./container_networks.ts";
import type { Inspection } from "./inspection.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { EndedLogs } from "../lone_sqlite/ended_logs.ts";
import type { Aliases } from "./aliases.ts";

export interface ContainerParts {
  readonly engine: EngineApi;
  readonly logger?: Logger;
  readonly events: ContainerEvents;
  readonly engineStart: EngineStart;
  readonly strays: Strays;
  readonly names?: ContainerNames | undefined;
  readonly images: Images;
  readonly node: () => TemplateNode;
  /** Writes the task's secrets and configs to the host's tmpfs, where `container` has them. */
  readonly prepareFiles: (
    task: Task,
    node: TemplateNode,
    container?: Inspection,
  ) => Promise<MountedFile[]>;
  /** Writes the files of a prepared task again if they are gone. */
  readonly restoreFiles: (task: Task, node: TemplateNode) => Promise<void>;
  /** Writes the files again that a task has in memory. */
  readonly resumeFiles: (task: Task, node: TemplateNode, container: Inspection) => Promise<unknown>;
  /** Gives a stopped container empty files for those that a reboot has wiped. Never throws. */
  readonly standInFiles?: (task: Task, node: TemplateNode, container: Inspection) => Promise<void>;
  readonly removeFiles: (taskId: string) => Promise<void>;
  /**
   * Waits until the task's networks are ready on this node.
   * @throws Error saying why a network cannot be used
   */
  readonly networks: (task: Task, signal: AbortSignal) => Promise<ContainerNetworks>;
  /** Resolves when no visitor can reach the task, if a safe update has closed its stack. */
  readonly untilClosed?: (task: Task, signal: AbortSignal) => Promise<void>;
  readonly aliases?: Aliases | undefined;
  readonly nodeNetworks?: NodeNetworks;
  readonly logLimit?: LogLimit;
  readonly savedLogs?: SavedLogs | undefined;
  readonly sqliteLogs?: Pick<EndedLogs, "foldAt"> | undefined;
  /**
   * Concurrency limits for creating, starting and stopping containers. The engine slows down when
   * it handles too many calls at once.
   */
  readonly creating: Semaphore;
  readonly starting: Semaphore;
  readonly stopping: Semaphore;
}
