/**
 * Finds strays, which Watchtower and Portainer's "recreate" and "duplicate" make. They have the
 * task's mounts, so they are second writers.
 */
import { pause } from "../../base/abortable.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { listExcept } from "./container_lists.ts";
import { type EngineApi, engineCall, engineFind, tolerateGone } from "./engine.ts";
import { EngineError } from "./engine_error.ts";
import type { ContainerEvents } from "./events.ts";
import type { ListedContainer } from "./inspection.ts";
import { LABEL } from "./labels.ts";

/** How many removed tasks are remembered, because an updater can start its copy late. */
const MAX_REMOVED = 1_000;
/** The pause between two looks, so that one look covers a burst of starts. */
const LOOK_GAP_MS = 250;
const RETRY_MS = 5_000;
/** Time limit for the engine to answer a stop, after which the stop is tried again. */
const STOP_TIMEOUT_MS = 2 * 60_000;

const MAX_IMAGES = 1_000;
/** The task id in each image's labels, by the image's id. An image never changes. */
const imageTasks = new Map<string, string | undefined>();

export const nameOf = ({ Names, Id }: ListedContainer): string =>
  (Names?.[0] ?? Id).replace(/^\//, "");
const taskIdOf = ({ Labels }: ListedContainer): string => Labels?.[LABEL.taskId] ?? "";

/**
 * Whether the container has a task's labels only from its image, as after `docker commit`. It is a
 * person's own container then, which fleet neither stops nor removes.
 */
export async function hasInheritedLabels(
  engine: EngineApi,
  container: ListedContainer,
  signal: AbortSignal,
): Promise<boolean> {
  const { Labels, ImageID } = container;
  if (!ImageID || !taskIdOf(container) || nameOf(container) === Labels?.[LABEL.taskName]) {
    return false;
  }
  if (imageTasks.has(ImageID)) return imageTasks.get(ImageID) === taskIdOf(container);
  type Image = { readonly Config?: Pick<ListedContainer, "Labels"> | null };
  const image = await engineFind<Image>(engine, `/images/${ImageID}/json`, signal);
  const inherited = image?.Config?.Labels?.[LABEL.taskId];
  if (imageTasks.size >= MAX_IMAGES) imageTasks.clear();
  if (image) imageTasks.set(ImageID, inherited);
  return inherited === taskIdOf(container);
}

interface LabelQuery {
  /** Each is `key` or `key=value`. */
  readonly label: readonly string[];
  readonly all: boolean;
  /** The ids of containers to leave out. */
  readonly except?: ReadonlySet<string>;
}

/** The containers that were created with these labels, newest first. */
export async function labelledContainers(
  engine: EngineApi,
  { label, all, except = new Set() }: LabelQuery,
  signal: AbortSignal,
): Promise<ListedContainer[]> {
  const listed = await listExcept(engine, except, { all, filters: { label } }, signal);
  return await withOwnLabels(engine, listed, signal);
}

/** Leaves out the containers that have a task's labels only from their image. */
export async function withOwnLabels(
  engine: EngineApi,
  containers: readonly ListedContainer[],
  signal: AbortSignal,
): Promise<ListedContainer[]> {
  const found: ListedContainer[] = [];
  for (const container of containers) {
    if (!await hasInheritedLabels(engine, container, signal)) found.push(container);
  }
  return found;
}

function shareData(a: ListedContainer, b: ListedContainer): boolean {
  const written = ({ Mounts }: ListedContainer) =>
    (Mounts ?? []).flatMap(({ RW, Source }) => RW && Source ? [Source] : []);
  return written(a).some((source) => written(b).includes(source));
}

/** Knows the container of each task, and stops all others with the task's labels. */
export class Strays {
  readonly #engine: EngineApi;
  readonly #logger: Logger;
  readonly #owner: string;
  /** By task id, until the task is removed. */
  readonly #tasks = new Map<string, { readonly containerId: string; strayMs?: number }>();
  readonly #removed = new Set<string>();

  constructor(engine: EngineApi, logger: Logger, nodeId: string) {
    this.#engine = engine;
    this.#logger = logger;
    this.#owner = `${LABEL.owner}=${nodeId}`;
  }

  /** Records a task's container. While it is unknown, no container of the task is a stray. */
  claim(taskId: string, containerId: string | undefined): void {
    this.#removed.delete(taskId);
    if (containerId === undefined || this.#tasks.get(taskId)?.containerId === containerId) return;
    this.#tasks.set(taskId, { containerId });
  }

  /** Records that a task was removed, so that every container with its labels is a stray. */
  release(taskId: string): void {
    this.#tasks.delete(taskId);
    this.#removed.add(taskId);
    if (this.#removed.size > MAX_REMOVED) this.#removed.delete(this.#removed.keys().next().value!);
  }

  /** The ids of the tasks' own containers, as far as they are known. */
  containersOf(taskIds: Iterable<string>): Set<string> {
    return new Set([...taskIds].flatMap((id) => this.#tasks.get(id)?.containerId ?? []));
  }

  hadStray(taskId: string, sinceMs = 0): boolean {
    return (this.#tasks.get(taskId)?.strayMs ?? -Infinity) >= sinceMs;
  }

  /**
   * Stops the strays of a service, or else all. They stay on the node with their volumes.
   * @throws the first failure, after trying all of them
   */
  async stop(
    { service, isUrgent = false }: { readonly service?: string; readonly isUrgent?: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const label = [this.#owner];
    const except = this.containersOf(this.#tasks.keys());
    const others = await labelledContainers(this.#engine, { label, all: false, except }, signal);
    const strays = others.filter((container) => {
      const own = this.#tasks.get(taskIdOf(container))?.containerId;
      return (own === undefined ? this.#removed.has(taskIdOf(container)) : own !== container.Id) &&
        (service === undefined || container.Labels?.[LABEL.serviceName] === service);
    });
    if (strays.length === 0) return;
    const running = await labelledContainers(this.#engine, { label, all: false }, signal);
    const results = await Promise.allSettled(strays.map((stray) => {
      // A database writes during a clean stop, which would damage the files of the other writer.
      const isSecond = running.some((other) => other.Id !== stray.Id && shareData(stray, other));
      return this.#stopOne(stray, isUrgent || isSecond, signal);
    }));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  async #stopOne(stray: ListedContainer, kills: boolean, caller: AbortSignal): Promise<void> {
    const [name, task] = [nameOf(stray), this.#tasks.get(taskIdOf(stray))];
    if (task) task.strayMs = Date.now();
    const path = `/containers/${stray.Id}/stop${kills ? "?t=0" : ""}`;
    const signal = AbortSignal.any([caller, AbortSignal.timeout(STOP_TIMEOUT_MS)]);
    await tolerateGone(engineCall(this.#engine, "POST", path, { signal }));
    this.#logger.faults?.note("container-copied", name);
    this.#logger.log("warn", "stopped a copy of a task's container", { container: name });
  }

  /** Stops strays as they start, until `signal` is aborted. */
  async run(events: ContainerEvents, signal: AbortSignal): Promise<void> {
    let rung = Promise.withResolvers<void>();
    const ring = () => rung.resolve();
    const unwatch = events.watchStarts(ring);
    signal.addEventListener("abort", ring, { once: true });
    try {
      while (!signal.aborted) {
        await rung.promise;
        rung = Promise.withResolvers();
        if (this.#tasks.size + this.#removed.size === 0) continue;
        const pauseMs = await this.stop({}, signal).then(() => LOOK_GAP_MS, (error: unknown) => {
          if (signal.aborted) return 0;
          if (error instanceof EngineError) this.#logger.faults?.note("container-stuck", error);
          this.#logger.log("debug", "cannot stop copies of containers yet", {
            error: messageOf(error),
          });
          ring();
          return RETRY_MS;
        });
        await pause(pauseMs, signal);
      }
    } finally {
      unwatch();
      signal.removeEventListener("abort", ring);
    }
  }
}
