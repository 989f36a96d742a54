import { FleetError, messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { Semaphore } from "../../base/semaphore.ts";
import { type Controller, type Executor, TemporaryError } from "../../core/task/controller.ts";
import type {
  ImageSupport,
  NodeDescription,
  OverlaySupport,
  ReceiverStatus,
  VolumeSupport,
} from "../../model/nodes/node.ts";
import type { TemplateNode } from "../../model/tasks/task_template.ts";
import type { Task } from "../../model/tasks/task.ts";
import { UNFIT_ENGINES, unfitEngine } from "../../model/nodes/unfit_engines.ts";
import type { Aliases } from "./aliases.ts";
import { AttachmentController } from "./attachment_controller.ts";
import { containerNetworks, type OverlayNetworks } from "./container_networks.ts";
import { ContainerController } from "./container_controller.ts";
import type { ContainerNames } from "./container_names.ts";
import type { ContainerParts } from "./container_parts.ts";
import { containerRoot, describeEngine, type EngineInfo, labelsFiles } from "./description.ts";
import { type EngineApi, engineCall, engineFind, engineGet, tolerateGone } from "./engine.ts";
import { EngineStart } from "./ending.ts";
import { followEvents } from "./event_stream.ts";
import { ContainerEvents } from "./events.ts";
import { Images } from "./images.ts";
import type { ImageSources } from "./cluster_images.ts";
import { LABEL } from "./labels.ts";
import { LogLimit } from "./log_limit.ts";
import type { TaskFiles } from "./task_files.ts";
import { describeEquipment } from "./equipment.ts";
import { NodeNetworks } from "./node_networks.ts";
import type { Inspection, ListedContainer } from "./inspection.ts";
import type { SavedLogs } from "./saved_logs.ts";
import { labelledContainers, Strays } from "./strays.ts";
import { withOriginals } from "./original_mounts.ts";
import { STACK_LABEL } from "../../core/stack/naming.ts";

/**
 * Maximum numbers of parallel create and start calls to the engine. More would only slow each call
 * down.
 */
const MAX_CREATING = 4;
const MAX_STARTING = 4;
/**
 * Maximum number of parallel stop calls. This limit is higher because a stop call spends most of
 * its time waiting for the program to exit.
 */
const MAX_STOPPING = 16;
/**
 * An engine call that runs longer than this stops counting towards the concurrency limits above.
 * Such a slow call is waiting for something other than the engine, such as an NFS server.
 */
const CALL_HOLD_MS = 30_000;
/** The same for a stop, so that programs which ignore their signal share one grace period. */
const STOP_HOLD_MS = 2_000;
const INFO_TIMEOUT_MS = 10_000;

export interface DockerExecutorOptions {
  readonly engine: EngineApi;
  readonly logger: Logger;
  /** The value of the owner label on this node's containers. Other containers are never touched. */
  readonly nodeId: string;
  /** The node's host name, if it differs from the one that the engine reports. */
  readonly hostname: string | undefined;
  /** The node's name in the cluster; undefined until the managers have sent it. */
  readonly toldHostname?: () => string | undefined;
  readonly files: TaskFiles;
  /** The node's overlay networks; without them, tasks that need one are rejected. */
  readonly overlays?: OverlayNetworks;
  readonly aliases?: Aliases;
  /** Reports how well this node supports overlay networks, for the node's description. */
  readonly overlaySupport?: (signal: AbortSignal) => Promise<OverlaySupport>;
  /** Reports how well this node supports cluster images, for the node's description. */
  readonly imageSupport?: () => ImageSupport;
  /** Reports whether this node can move and copy volumes, for the node's description. */
  readonly volumeSupport?: () => VolumeSupport;
  readonly backupSupport?: () => Pick<VolumeSupport, "BackupProblem">;
  /** Names the user of port 80 or 443 outside the cluster, for the node's description. */
  readonly webPortUser?: (signal: AbortSignal) => Promise<string | undefined>;
  readonly receiverStatus?: (() => ReceiverStatus) | undefined;
  /** Without it, all containers keep the names of their tasks. */
  readonly names?: ContainerNames;
  readonly savedLogs?: SavedLogs;
  readonly sqliteLogs?: ContainerParts["sqliteLogs"];
  /** Gives access to the cluster's images and its registry logins. */
  readonly imageSources?: ImageSources;
}

/** Runs tasks as containers of the node's Docker Engine. */
export class DockerExecutor implements Executor {
  readonly #options: DockerExecutorOptions;
  readonly #events: ContainerEvents;
  readonly #parts: ContainerParts;
  #info: EngineInfo | undefined;

  constructor(options: DockerExecutorOptions) {
    this.#options = options;
    const { engine, logger, files, nodeId } = options;
    this.#events = new ContainerEvents(engine, logger, { label: `${LABEL.owner}=${nodeId}` });
    const prepareFiles = async (
      task: Task,
      node: TemplateNode,
      container?: Inspection,
      hasRun = false,
    ) => {
      if (!files.hasAny(task)) return [];
      // Ask the engine each time: it may have restarted with other settings.
      const info = await engineInfo(engine, AbortSignal.timeout(INFO_TIMEOUT_MS))
        .catch((error: unknown) => {
          throw new TemporaryError(messageOf(error));
        });
      const mounted = await files.prepare(task, node, containerRoot(info), hasRun, container);
      const copies = labelsFiles(info)
        ? mounted.map((file) => ({ ...file, relabel: !file.isSocket }))
        : mounted;
      // With `userns-remap`, only copies have owners that the container knows.
      const keepsCopies = hasRun || containerRoot(info).uid !== 0;
      return keepsCopies ? copies : await withOriginals(task, copies, logger);
    };
    this.#parts = {
      engine,
      logger,
      events: this.#events,
      engineStart: new EngineStart(engine, this.#events),
      strays: new Strays(engine, logger, nodeId),
      names: options.names,
      images: new Images(
        engine,
        undefined,
        () => this.#info?.Architecture ?? "",
        options.imageSources,
      ),
      node: () => ({
        id: nodeId,
        hostname: options.toldHostname?.() ?? options.hostname ?? this.#info?.Name ?? "",
        architecture: this.#info?.Architecture ?? "",
        os: this.#info?.OSType ?? "linux",
      }),
      prepareFiles,
      restoreFiles: async (task, node) => {
        if (!await files.isPrepared(task.ID)) await prepareFiles(task, node);
      },
      resumeFiles: (task, node, container) => prepareFiles(task, node, container, true),
      standInFiles: (task, node, container) =>
        files.standIn(task, node, container).catch((error: unknown) =>
          logger.log("warn", "docker cp can fail on a stopped container", {
            task: task.ID,
            error: messageOf(error),
          })
        ),
      removeFiles: (taskId) => files.remove(taskId),
      networks: (task, signal) => containerNetworks(task, options.overlays, signal),
      untilClosed: async ({ ServiceAnnotations }, signal) =>
        await options.overlays?.untilClosed?.(
          ServiceAnnotations?.Labels?.[STACK_LABEL] ?? "",
          signal,
        ),
      aliases: options.aliases,
      logLimit: new LogLimit(engine, nodeId, () => this.#events.breaks),
      savedLogs: options.savedLogs,
      sqliteLogs: options.sqliteLogs,
      nodeNetworks: new NodeNetworks(engine),
      creating: new Semaphore(MAX_CREATING, { holdMs: CALL_HOLD_MS }),
      starting: new Semaphore(MAX_STARTING, { holdMs: CALL_HOLD_MS }),
      stopping: new Semaphore(MAX_STOPPING, { holdMs: STOP_HOLD_MS }),
    };
  }

  /** Follows the engine's events, and stops copies of the tasks' containers, until `signal` is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([
      this.#parts.strays.run(this.#events, signal),
      this.#events.run(signal),
      this.#events.followDisconnects(signal),
    ]);
  }

  async ping(signal: AbortSignal): Promise<void> {
    await engineCall(this.#options.engine, "GET", "/_ping", { signal });
  }

  containersOutliveEngine(): boolean {
    return this.#info?.LiveRestoreEnabled === true;
  }

  async describe(signal: AbortSignal): Promise<NodeDescription> {
    this.#info = await engineInfo(this.#options.engine, signal);
    const description = describeEngine(this.#info, this.#options.hostname);
    const overlay = await this.#options.overlaySupport?.(signal);
    const images = this.#options.imageSupport?.();
    const volumes = this.#options.volumeSupport?.();
    const WebPortUser = await this.#options.webPortUser?.(signal);
    const Receiver = this.#options.receiverStatus?.();
    return {
      ...description,
      ...(Receiver ? { Receiver } : {}),
      ...(WebPortUser ? { WebPortUser } : {}),
      ...(overlay ? { Overlay: overlay } : {}),
      ...(images ? { Images: images } : {}),
      ...(volumes ? { Volumes: { ...this.#options.backupSupport?.(), ...volumes } } : {}),
      Equipment: await describeEquipment(this.#info),
    };
  }

  controller(task: Task): Controller {
    return task.Spec.NetworkAttachmentSpec
      ? new AttachmentController(task, this.#parts)
      : new ContainerController(task, this.#parts);
  }

  /** Pulls an image before its task arrives, so that the task starts at once. @throws Error */
  async fetchImage(image: string, auth: string | undefined, signal: AbortSignal): Promise<string> {
    return await this.#parts.images.ensure(image, auth, signal);
  }

  async taskIds(signal: AbortSignal): Promise<string[]> {
    const containers = await this.#list(`${LABEL.owner}=${this.#options.nodeId}`, signal);
    const ids = new Set(await this.#options.files.taskIds());
    for (const { Labels } of containers) if (Labels?.[LABEL.taskId]) ids.add(Labels[LABEL.taskId]!);
    return [...ids].sort();
  }

  async runningTaskIds(signal: AbortSignal, ignored: readonly string[] = []): Promise<string[]> {
    const { engine, nodeId } = this.#options;
    const label = [`${LABEL.owner}=${nodeId}`];
    const except = this.#parts.strays.containersOf(ignored);
    const containers = await labelledContainers(engine, { label, all: false, except }, signal);
    return [...new Set(containers.flatMap(({ Labels }) => Labels?.[LABEL.taskId] ?? []))].sort();
  }

  watchStarts(wake: () => void): () => void {
    return this.#events.watchStarts(wake);
  }

  watchNeighbours(wake: () => void, signal: AbortSignal): Promise<void> {
    const filters = { type: ["container"], event: ["start", "die"] };
    return followEvents(this.#options.engine, filters, { onEvent: wake, onGap: () => {} }, signal);
  }

  async removeUnknown(taskId: string, signal: AbortSignal): Promise<void> {
    for (const { Id, Labels } of await this.#list(`${LABEL.taskId}=${taskId}`, signal)) {
      // The task label alone does not prove ownership: Docker's own swarm mode sets it too.
      if (Labels?.[LABEL.owner] !== this.#options.nodeId) continue;
      // The volumes stay, because this may be a copy that has written to volumes of its own.
      const path = `/containers/${Id}?force=true`;
      const { engine, savedLogs } = this.#options;
      await this.#parts.stopping.run(async () => {
        const found = savedLogs &&
          await engineFind<Inspection>(engine, `/containers/${Id}/json`, signal);
        if (found) await savedLogs.save(found);
        await tolerateGone(engineCall(engine, "DELETE", path, { signal }));
      });
    }
    await this.#options.files.remove(taskId);
    await this.#parts.nodeNetworks?.release(taskId, signal).catch((error: unknown) =>
      this.#options.logger.log("debug", "unused networks were not removed", {
        error: messageOf(error),
      })
    );
  }

  /**
   * Removes everything that this node's tasks have left behind.
   * @throws the first failure, after everything else has been removed
   */
  async removeAll(signal: AbortSignal): Promise<void> {
    const ids = await this.taskIds(signal);
    const results = await Promise.allSettled(ids.map((id) => this.removeUnknown(id, signal)));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  #list(label: string, signal: AbortSignal): Promise<ListedContainer[]> {
    return labelledContainers(this.#options.engine, { label: [label], all: true }, signal);
  }
}

/**
 * Checks that the engine can run fleet's tasks.
 * @throws FleetError unavailable when the engine does not answer, is of the wrong kind or is itself
 * in swarm mode; the message names the fix
 */
export async function checkEngine(engine: EngineApi): Promise<void> {
  const info = await engineInfo(engine, AbortSignal.timeout(INFO_TIMEOUT_MS));
  const unfit = unfitEngine(info);
  if (unfit) {
    const { sentence, wayOut } = UNFIT_ENGINES[unfit];
    throw new FleetError("unavailable", `${sentence}: ${wayOut}`);
  }
  const state = info.Swarm?.LocalNodeState ?? "inactive";
  if (state !== "inactive") {
    throw new FleetError(
      "unavailable",
      `the Docker Engine on ${engine.socket} is in swarm mode itself (${state}): run docker -H unix://${engine.socket} swarm leave --force first`,
    );
  }
}

async function engineInfo(engine: EngineApi, signal: AbortSignal): Promise<EngineInfo> {
  return await engineGet<EngineInfo>(engine, "/info", signal);
}
