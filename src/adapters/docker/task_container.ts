import { FleetError, messageOf } from "../../base/errors.ts";
import { TemporaryError } from "../../core/task/controller.ts";
import { composeName } from "../../model/containers/container_name.ts";
import { isFolder, writtenSources } from "../../model/data/task_data.ts";
import { type Task, taskName } from "../../model/tasks/task.ts";
import { anonymousVolumes, claimVolumes, spareFromPrune } from "./anonymous_volumes.ts";
import type { ContainerParts } from "./container_parts.ts";
import { refusalSentence } from "./container_text.ts";
import { engineGet } from "./engine.ts";
import { EngineError } from "./engine_error.ts";
import type { Inspection } from "./inspection.ts";
import { LABEL } from "./labels.ts";
import { labelledContainers, nameOf } from "./strays.ts";
import { watchFreezes } from "./freeze_times.ts";

/** Knows which container is a task's own, and inspects it. All steps of the task share it. */
export class TaskContainer {
  readonly task: Task;
  readonly parts: ContainerParts;
  #id: string | undefined;
  /**
   * True if the container was just created and not yet started; `start` can then skip inspecting
   * it.
   */
  isFresh = false;
  /** The `StartedAt` of the last run that this agent has stopped itself. */
  stoppedRun: string | undefined;
  /** That of the last run whose end this agent has examined. */
  judgedRun: string | undefined;
  /** The process of the last start that has passed the checks, if it is known. */
  checkedPid: number | undefined;
  /**
   * The cached inspection result. `at` is the value of `events.count` at the time of the
   * inspection. The result is stale after the container's next event.
   */
  #look: { readonly at: number; readonly found: Inspection } | undefined;

  constructor(task: Task, parts: ContainerParts) {
    this.task = task;
    this.parts = parts;
    claimVolumes(parts.engine, task);
    this.checkedPid = task.Status.ContainerStatus?.PID || undefined;
    // Only the id tells the task's container from a replacement with the same name and labels.
    this.own(task.Status.ContainerStatus?.ContainerID || undefined);
  }

  get id(): string | undefined {
    return this.#id;
  }

  own(id: string | undefined): void {
    this.#id = id;
    this.parts.strays.claim(this.task.ID, id);
    this.parts.names?.claim(this.task, id);
  }

  /** Makes the next {@link inspect} ask the engine. */
  forgetInspection(): void {
    this.#look = undefined;
  }

  /** Stops the copies that other programs have made of the service's containers. */
  stopStrays(signal: AbortSignal, isUrgent = false): Promise<void> {
    const service = this.task.ServiceAnnotations?.Name ?? "";
    return this.parts.strays.stop({ service, isUrgent }, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      throw new TemporaryError(messageOf(error));
    });
  }

  /**
   * Gives the SQLite files that the task mounts alone the writes that only an ended container has.
   * @param starting the id of the container that is about to start
   */
  async foldSqliteLogs(signal: AbortSignal, starting?: string): Promise<void> {
    const paths = writtenSources(this.task.Spec).filter(isFolder);
    await this.parts.sqliteLogs?.foldAt(paths, signal, starting).catch((error: unknown) => {
      signal.throwIfAborted();
      throw new TemporaryError(messageOf(error));
    });
  }

  /** Returns true if the task's container may be gone afterwards; see {@link spareFromPrune}. */
  async spareVolumes(): Promise<boolean> {
    if (anonymousVolumes(this.task).length === 0) return false;
    await this.talk(() =>
      spareFromPrune(this.parts, this.task, (id) => {
        if (id === this.#id) [this.#id, this.#look, this.isFresh] = [undefined, undefined, false];
      })
    );
    return this.#id === undefined;
  }

  /** Inspects the container now and after each of its events, until `done` returns true. */
  async until(
    signal: AbortSignal,
    done: (now: Inspection | undefined) => boolean | Promise<boolean>,
    onFailure?: () => Promise<void>,
  ): Promise<void> {
    let wake: () => void = () => {};
    let rung = true;
    // Events identify the container by id. After an agent restart, the id must be looked up first.
    if (!this.#id) await this.inspect(signal);
    const unwatch = this.parts.events.watch(this.#id ?? "", () => {
      rung = true;
      wake();
    });
    const abort = () => wake();
    signal.addEventListener("abort", abort, { once: true });
    try {
      for (;;) {
        signal.throwIfAborted();
        if (!rung) await new Promise<void>((resolve) => wake = resolve);
        signal.throwIfAborted();
        rung = false;
        if (await done(await this.inspect(signal))) return;
      }
    } catch (error) {
      if (!signal.aborted && !(error instanceof TemporaryError)) await onFailure?.();
      throw error;
    } finally {
      unwatch();
      signal.removeEventListener("abort", abort);
    }
  }

  async mustInspect(signal: AbortSignal): Promise<Inspection> {
    const container = await this.inspect(signal);
    if (!container) throw new Error("container was removed before it started");
    return container;
  }

  /**
   * Inspects the task's container, by id if the id is known and otherwise by name. Returns
   * undefined if the container does not exist. A container that fleet has frozen counts as running.
   */
  async inspect(signal: AbortSignal, making = false): Promise<Inspection | undefined> {
    const { engine, events } = this.parts;
    const last = this.#look;
    if (last && !events.hasChangedSince(last.found.Id, last.at)) return last.found;
    const at = events.count;
    const key = this.#id ?? encodeURIComponent(taskName(this.task));
    const wasFrozen = watchFreezes(key);
    try {
      const answer = await this.talk(() =>
        engineGet<Inspection>(engine, `/containers/${key}/json`, signal)
      );
      const found = wasFrozen() ? withoutPause(answer) : answer;
      if (found.Config.Labels?.[LABEL.taskId] !== this.task.ID) return undefined;
      this.own(found.Id);
      this.#look = { at, found };
      return found;
    } catch (error) {
      if (!(error instanceof EngineError && error.status === 404)) throw error;
      return this.#id === undefined ? await this.#findRenamed(signal, making) : undefined;
    }
  }

  /** Finds the container by its label, if it has Compose's name or a user has renamed it. */
  async #findRenamed(signal: AbortSignal, making: boolean): Promise<Inspection | undefined> {
    const name = composeName(this.task);
    if (making && name === undefined) return undefined;
    const wish = { label: [`${LABEL.taskId}=${this.task.ID}`], all: true };
    const all = await this.talk(() => labelledContainers(this.parts.engine, wish, signal));
    // Copies are newer than the task's container.
    const found = all.findLast((one) => !making || nameOf(one) === name);
    if (!found) return undefined;
    this.own(found.Id);
    return await this.inspect(signal);
  }

  /**
   * Runs an engine call. If the engine is unreachable, throws a {@link TemporaryError}, so that the
   * step is retried instead of failing the task.
   */
  async talk<T>(run: () => Promise<T>): Promise<T> {
    try {
      return await run();
    } catch (error) {
      if (error instanceof FleetError && error.kind === "unavailable") {
        throw new TemporaryError(error.message);
      }
      if (error instanceof EngineError) {
        error.message = refusalSentence(this.task.Spec.ContainerSpec ?? {}, error.message);
      }
      throw error;
    }
  }
}

function withoutPause(found: Inspection): Inspection {
  if (found.State.Status !== "paused") return found;
  return { ...found, State: { ...found.State, Status: "running" } };
}
