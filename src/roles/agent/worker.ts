import { messageOf } from "../../base/errors.ts";
import type { Executor } from "../../core/task/controller.ts";
import { timeText } from "../../model/meta.ts";
import type { Assignments } from "../../model/calls/session.ts";
import { isTerminal, type TaskState } from "../../model/tasks/task_state.ts";
import { type FileObject, FileObjects } from "./file_objects.ts";
import { untilLastWritersEnd } from "./last_writers.ts";
import { StatusJournal } from "./status_journal.ts";
import { beginning, TaskManager, type TaskManagerOptions } from "./task_manager.ts";
import type { TaskStore } from "./task_store.ts";
import type { Runtime } from "../runtime.ts";
import { isAttached } from "../../model/services/one_off.ts";
import { type Task, taskName, type TaskStatus } from "../../model/tasks/task.ts";
import { writtenSources } from "../../model/data/task_data.ts";

export interface WorkerOptions extends Runtime {
  readonly executor: Executor;
  readonly store: TaskStore;
  readonly onStatus: (taskId: string, status: TaskStatus) => void;
  /** Waits until a running task may be stopped. */
  readonly drain?: (task: Task, status: TaskStatus, signal: AbortSignal) => Promise<void>;
  readonly restarts?: TaskManagerOptions["restarts"];
}

/** A task on this node, with its container. */
export interface LocalTask {
  readonly taskId: string;
  readonly serviceId: string | undefined;
  readonly containerId: string | undefined;
  readonly state: TaskState;
}

/** Runs the tasks that the managers assigned to this node. Tasks survive restarts of the agent. */
export class Worker {
  readonly #options: WorkerOptions;
  readonly #journal: StatusJournal;
  readonly #fileObjects = new FileObjects();
  readonly #managers = new Map<string, TaskManager>();
  /**
   * Removals in progress, by task id. A task with the same id must wait for the removal to finish.
   */
  readonly #removals = new Map<string, Promise<void>>();
  /**
   * Tasks that were unassigned from this node and then assigned to it again, for example after a
   * change of leader. Each task starts again once the removal of its old container is complete.
   */
  readonly #returning = new Map<string, Task>();
  /** The task managers of `#removals`. */
  readonly #removed = new Set<TaskManager>();
  /** Whether the containers that an earlier agent left without a task are gone. */
  #isSwept = false;
  /** Tasks that were removed while the disk was full; the next write deletes their rows. */
  readonly #rowsLeft = new Set<string>();
  readonly #stop = new AbortController();
  /** The version (`resultsIn`) of the last applied assignments. */
  #applied = -1;

  constructor(options: WorkerOptions) {
    this.#options = options;
    this.#journal = new StatusJournal(options);
  }

  /** @throws TemporaryError if no assignments have arrived from the managers yet */
  secret(id: string): FileObject | undefined {
    return this.#fileObjects.get("secret", id);
  }

  /** @throws TemporaryError if no assignments have arrived from the managers yet */
  config(id: string): FileObject | undefined {
    return this.#fileObjects.get("config", id);
  }

  /**
   * Resumes the tasks of the previous agent process. Running containers are adopted, not restarted.
   */
  async start(): Promise<void> {
    for (const { task, status } of await this.#options.store.list()) {
      this.#start(task, status ?? beginning(task));
    }
  }

  /** Takes the configs from stored assignments. Missing ones can still come from the managers. */
  restoreConfigs(stored: Assignments): void {
    this.#fileObjects.apply({ ...stored, kind: "incremental" });
  }

  tasks(): { task: Task; status: TaskStatus }[] {
    return [...this.#managers.values()].map(({ task, status }) => ({ task, status }));
  }

  /** The container's id. A client attaches before a status has that, so it goes by the name. */
  containerOf(taskId: string): string | undefined {
    const { task, status } = this.#managers.get(taskId) ?? {};
    const awaitsClient = task && status?.State === "ready" && isAttached(task.Spec.ContainerSpec);
    return awaitsClient ? encodeURIComponent(taskName(task)) : status?.ContainerStatus?.ContainerID;
  }

  statusOf(taskId: string): TaskStatus | undefined {
    return this.#managers.get(taskId)?.status;
  }

  localTasks(): LocalTask[] {
    return this.tasks().map(({ task, status }) => ({
      taskId: task.ID,
      serviceId: task.ServiceID,
      containerId: status.ContainerStatus?.ContainerID,
      state: status.State,
    }));
  }

  /**
   * Applies complete or incremental assignments. Returns false when incremental assignments are not
   * based on the last applied version; the session must then be reopened.
   */
  apply(assignments: Assignments): boolean {
    if (assignments.kind === "incremental" && assignments.appliesTo !== this.#applied) return false;
    const tasks = assignments.update.flatMap((item) => item.kind === "task" ? [item.task] : []);
    const removed = assignments.remove.filter(({ kind }) => kind === "task").map(({ id }) => id);
    if (assignments.kind === "complete") {
      const kept = new Set(tasks.map(({ ID }) => ID));
      const known = [...this.#managers.keys(), ...this.#returning.keys()];
      removed.push(...known.filter((id) => !kept.has(id)));
    }
    this.#fileObjects.apply(assignments);
    // A closed worker starts nothing, although the session lasts until the shutdown's last copy.
    if (!this.#stop.signal.aborted) this.#applyTasks(tasks, removed);
    this.#applied = assignments.resultsIn;
    return true;
  }

  #applyTasks(tasks: readonly Task[], removed: readonly string[]): void {
    const { store, logger } = this.#options;
    let refusal: string | undefined;
    for (const id of removed) this.#rowsLeft.add(id);
    for (const { ID } of tasks) this.#rowsLeft.delete(ID);
    try {
      store.replace(tasks, [...this.#rowsLeft]);
      this.#rowsLeft.clear();
    } catch (error) {
      refusal = messageOf(error);
      logger.log("error", "new tasks are refused: they cannot be stored", { error: refusal });
    }
    // Update and remove known tasks even if the write above failed, for example on a full disk.
    // Only new tasks depend on that write.
    for (const id of removed) this.#remove(id);
    for (const task of tasks) {
      const manager = this.#managers.get(task.ID);
      if (manager) manager.update(task);
      else if (this.#removals.has(task.ID)) this.#returning.set(task.ID, task);
      else if (refusal === undefined) this.#start(task, beginning(task));
      else if (!isTerminal(task.Status.State)) this.#reject(task, refusal);
    }
  }

  #start(task: Task, status: TaskStatus): void {
    const { executor, clock, logger, onStatus, drain } = this.#options;
    const fields = { task: task.ID, ...(task.ServiceID ? { service: task.ServiceID } : {}) };
    this.#managers.set(
      task.ID,
      new TaskManager(task, status, {
        // The node knows the task's container, and the managers how far it had come before.
        controllerOf: (now, own) =>
          executor.controller({ ...now, Status: { ...own, State: now.Status.State } }),
        clock,
        logger: logger.with(fields),
        ...(drain ? { drain } : {}),
        untilFree: this.#untilFree,
        restarts: this.#options.restarts,
        onStatus: (next) => {
          if (next.Err !== undefined) {
            logger.log("info", "task did not succeed", {
              ...fields,
              state: next.State,
              error: next.Err,
            });
          }
          this.#journal.put(task.ID, next);
          onStatus(task.ID, next);
        },
      }),
    );
  }

  readonly #untilFree = (task: Task, signal: AbortSignal): Promise<void> =>
    untilLastWritersEnd(task, {
      ...this.#options,
      stopping: () =>
        [...this.#managers.values(), ...this.#removed].filter(({ isStopping }) => isStopping)
          .map((manager) => manager.task),
      hasOrphans: async (inner) => {
        if (this.#isSwept) return false;
        const { executor } = this.#options;
        const ids = await (executor.runningTaskIds?.(inner) ?? executor.taskIds(inner));
        return !ids.every((id) => this.#isKnown(id));
      },
    }, signal);

  #isKnown(id: string): boolean {
    return this.#managers.has(id) || this.#removals.has(id);
  }

  /**
   * Rejects a task that this node cannot save to disk, so that the task is tried on another node.
   */
  #reject(task: Task, sentence: string): void {
    this.#options.onStatus(task.ID, {
      State: "rejected",
      Timestamp: timeText(this.#options.clock.now()),
      Message: "preparing",
      Err: sentence,
      Fault: { NodeOnly: true },
    });
  }

  #remove(id: string): void {
    const manager = this.#managers.get(id);
    this.#managers.delete(id);
    this.#returning.delete(id);
    this.#journal.forget(id);
    if (!manager) return;
    this.#removed.add(manager);
    const removal = manager.remove(this.#stop.signal).catch(() => {}).then(() => {
      this.#removals.delete(id);
      this.#removed.delete(manager);
      const task = this.#returning.get(id);
      this.#returning.delete(id);
      if (task && !this.#stop.signal.aborted) this.#start(task, beginning(task));
    });
    this.#removals.set(id, removal);
  }

  /**
   * Stops the container of an ended task. Returns false when the task has not ended or is unknown.
   * @param isFresh it has only just started, so it is killed before it can write more to its data
   */
  async stopEnded(id: string, signal: AbortSignal, isFresh = false): Promise<boolean> {
    const manager = this.#managers.get(id);
    if (!manager || !isTerminal(manager.status.State)) return false;
    const kills = isFresh && writtenSources(manager.task.Spec).length > 0;
    await manager.stopAgain(signal, kills ? 0 : undefined);
    return true;
  }

  async stopContainer(id: string, signal: AbortSignal, maxGraceMs?: number): Promise<void> {
    await this.#managers.get(id)?.stopAgain(signal, maxGraceMs);
  }

  /**
   * Removes this node's containers that no longer have a task.
   * @throws the first failure, after trying all of the containers
   */
  async sweep(signal: AbortSignal): Promise<void> {
    const { executor, logger } = this.#options;
    const failures: unknown[] = [];
    for (const id of await executor.taskIds(signal)) {
      // Look up the task just before each removal, because new tasks may be assigned while this
      // loop runs.
      if (this.#isKnown(id)) continue;
      logger.log("info", "removing a container whose task is gone", { task: id });
      try {
        await executor.removeUnknown(id, signal);
      } catch (error) {
        signal.throwIfAborted();
        logger.faults?.note("container-stuck", error);
        failures.push(error);
      }
    }
    if (failures.length > 0) throw failures[0];
    this.#isSwept = true;
  }

  /** Stops managing all tasks; containers keep running. */
  async close(): Promise<void> {
    this.#stop.abort(new DOMException("the agent stops", "AbortError"));
    await Promise.all([...this.#managers.values()].map((manager) => manager.close()));
    await Promise.all(this.#removals.values());
    this.#journal.close();
  }

  /** Removes all tasks when this node leaves the cluster. */
  async removeAll(signal: AbortSignal): Promise<void> {
    const managers = [...this.#managers.values()];
    this.#managers.clear();
    await Promise.all(managers.map((manager) => manager.remove(signal)));
    this.#options.store.replace([], managers.map(({ task }) => task.ID));
    await this.sweep(signal);
  }
}
