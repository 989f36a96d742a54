import { sleep } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import {
  type Controller,
  type Exit,
  HeldError,
  TemporaryError,
} from "../../core/task/controller.ts";
import { type AfterExit, released, step } from "../../core/task/step.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import type { Task, TaskStatus } from "../../model/tasks/task.ts";
import type { Runtime } from "../runtime.ts";
import type { Restarts } from "./restarts.ts";
import type { DownTask } from "./stopped_task.ts";
import { isLaterLife } from "../../model/containers/kept_containers.ts";
import { barsStarts } from "../../model/containers/engine_stop.ts";
import { dataNames } from "../../model/data/task_data.ts";
import { timeText } from "../../model/meta.ts";

/** Pause before a failed step is repeated. */
const RETRY_MS = 1_000;
/**
 * Longest pause before a failed removal is repeated. The pause begins at {@link RETRY_MS} and
 * doubles each time.
 */
const LAST_REMOVAL_RETRY_MS = 30_000;
/** The reasons for aborting a step. All tasks share them, because a new stack trace is costly. */
const MUST_STOP = new DOMException("the task must stop", "AbortError");
const HAS_NEW_DATA = new DOMException("the task has new data", "AbortError");
const AGENT_STOPS = new DOMException("the agent stops", "AbortError");

export interface TaskManagerOptions extends Runtime {
  /** Creates the controller for one life of the task. */
  readonly controllerOf: (task: Task, status: TaskStatus) => Controller;
  readonly onStatus: (status: TaskStatus) => void;
  /** Resolves once it is safe to stop a running task. Implemented in `draining.ts`. */
  readonly drain?: (task: Task, status: TaskStatus, signal: AbortSignal) => Promise<void>;
  /** Resolves once a prepared task may use its data. Implemented in `last_writers.ts`. */
  readonly untilFree?: (task: Task, signal: AbortSignal) => Promise<void>;
  /** If absent, the end of a program is the end of its task. */
  readonly restarts?: Pick<Restarts, "afterExit"> | undefined;
}

/** Takes one task through its life cycle, one step after the other. */
export class TaskManager {
  #task: Task;
  #status: TaskStatus;
  #controller: Controller;
  readonly #options: TaskManagerOptions;
  #closed = false;
  /** Aborts the current step. Steps share it until one is aborted or fails. */
  #interrupt = new AbortController();
  /** Whether the task has changed since the current step began. */
  #changed = false;
  #wake: () => void = () => {};
  readonly #done: Promise<void>;

  constructor(task: Task, status: TaskStatus, options: TaskManagerOptions) {
    this.#task = task;
    this.#status = status;
    this.#options = options;
    this.#controller = options.controllerOf(task, status);
    this.#done = this.#run();
  }

  get task(): Task {
    return this.#task;
  }

  get status(): TaskStatus {
    return this.#status;
  }

  /** Whether the task must stop, but its program may still run. */
  get isStopping(): boolean {
    const { State } = this.#status;
    return (this.#shallStop || this.#closed) && !isTerminal(State);
  }

  /** The managers count a task as ended while it still stops, so its next life can come early. */
  get #shallStop(): boolean {
    return compareStates(this.#task.DesiredState, "shutdown") >= 0 || this.#isRevived;
  }

  get #isRevived(): boolean {
    return isLaterLife(this.#task.Status, this.#status);
  }

  /**
   * Accepts a newer version of the task; only its desired state, restart policy, life and data matter
   * here. The current step is aborted only if the task must stop or has new data. Permission to
   * start, for example, does not interrupt the task's preparation.
   */
  update(task: Task): void {
    // A stop begins again with another grace period.
    const wasStopping = this.#shallStop &&
      (task.StopGrace ?? this.#task.StopGrace)?.Ms === this.#task.StopGrace?.Ms;
    const knownData = dataNames(this.#task);
    this.#task = task;
    this.#changed = true;
    if (this.#shallStop && !wasStopping) this.#interrupt.abort(MUST_STOP);
    const hasNewData = dataNames(task).some((name) => !knownData.includes(name));
    if (hasNewData && !this.#isRevived) this.#adoptAgain();
    this.#wake();
  }

  /**
   * The leader has named a volume that the container has already. A new controller guards and keeps
   * that volume, and takes the container over as after a restart of the agent.
   */
  #adoptAgain(): void {
    this.#controller = this.#options.controllerOf(this.#task, this.#status);
    this.#interrupt.abort(HAS_NEW_DATA);
  }

  /** Stops managing the task; its container keeps running. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#interrupt.abort(AGENT_STOPS);
    this.#wake();
    await this.#done;
  }

  /** Stops the container outside the task's steps, as after the end of the task. */
  async stopAgain(signal: AbortSignal, maxGraceMs?: number): Promise<void> {
    await this.#controller.shutdown(signal, maxGraceMs);
  }

  /**
   * Stops the container and removes everything that belongs to the task. Repeats this until it
   * succeeds or the signal is aborted.
   */
  async remove(signal: AbortSignal): Promise<void> {
    await this.close();
    const { clock, logger } = this.#options;
    for (let delayMs = RETRY_MS;; delayMs = Math.min(2 * delayMs, LAST_REMOVAL_RETRY_MS)) {
      const beganMs = clock.monotonic();
      try {
        await this.#controller.shutdown(signal, undefined, this.#task.StopGrace);
        await this.#controller.remove(signal);
        return;
      } catch (error) {
        if (signal.aborted) throw error;
        logger.faults?.note("container-stuck", error, clock.monotonic() - beganMs);
        logger.log("warn", "cannot remove the task's container yet", { error: messageOf(error) });
        await sleep(clock, delayMs, signal);
      }
    }
  }

  async #run(): Promise<void> {
    const { clock, logger, drain, untilFree } = this.#options;
    // A reboot may have taken what a stopped container mounts, and a shutdown puts that in order.
    let isUnchecked = this.#task.Kept && isTerminal(this.#status.State);
    while (!this.#closed) {
      if (this.#isRevived && isTerminal(this.#status.State)) this.#beginLife();
      const task: Task = this.#isRevived ? { ...this.#task, DesiredState: "shutdown" } : this.#task;
      if (this.#interrupt.signal.aborted) this.#interrupt = new AbortController();
      this.#changed = false;
      const { signal } = this.#interrupt;
      const beganMs = clock.monotonic();
      try {
        if (isUnchecked && isTerminal(this.#status.State)) await this.#controller.shutdown(signal);
        isUnchecked = false;
        const next = await step(task, this.#status, this.#controller, {
          now: () => clock.now(),
          signal,
          report: (sentence) => this.#describe(sentence),
          runs: (status) => this.#add(status),
          afterExit: (exit) => this.#restart(exit, signal),
          ...(drain ? { drain } : {}),
          ...(untilFree ? { untilFree } : {}),
        });
        // The managers give the data away as soon as they know of the end.
        if (next && isTerminal(next.State) && barsStarts(task)) await this.#bar(signal);
        if (next !== undefined) this.#report(next);
        else await this.#idle();
      } catch (error) {
        if (this.#closed) return;
        if (signal.aborted) continue;
        if (error instanceof HeldError) {
          if (barsStarts(task)) await this.#bar(signal);
          this.#add({ ...this.#status, Err: error.message, Fault: { Wait: error.wait } });
        }
        const level = error instanceof TemporaryError ? "debug" : "warn";
        // A stop fails only after its grace period, which can be minutes.
        const stopMs = compareStates(this.#task.DesiredState, "complete") > 0
          ? clock.monotonic() - beganMs
          : 0;
        if (level === "warn") logger.faults?.note("task-stuck", "", stopMs);
        logger.log(level, "a step of the task did not succeed; trying again", {
          state: this.#status.State,
          error: messageOf(error),
        });
        await sleep(clock, RETRY_MS, signal).catch(() => {});
        // Retries have no limit, so they must not leave listeners on one signal.
        this.#interrupt = new AbortController();
      }
    }
  }

  /** A failure holds nothing up, because a container that starts in spite of it is killed. */
  async #bar(signal: AbortSignal): Promise<void> {
    await this.#controller.allowStart?.(signal, false)?.catch((error: unknown) =>
      this.#options.logger.log("debug", "cannot forbid docker start", { error: messageOf(error) })
    );
  }

  #beginLife(): void {
    const { clock, controllerOf, onStatus } = this.#options;
    this.#status = { ...beginning(this.#task), Timestamp: timeText(clock.now()) };
    this.#controller = controllerOf(this.#task, this.#status);
    onStatus(this.#status);
  }

  async #restart(exit: Exit, signal: AbortSignal): Promise<AfterExit> {
    const { restarts, untilFree } = this.#options;
    const own: DownTask = {
      controller: this.#controller,
      now: () => ({ task: this.#task, status: this.#status }),
      report: (status) => this.#add(status),
      untilFree: async (inner) => await untilFree?.(this.#task, inner),
    };
    return await restarts?.afterExit(own, exit, signal) ?? { exit };
  }

  /** Waits for an update or for `close`. */
  #idle(): Promise<void> {
    if (this.#changed || this.#closed) return Promise.resolve();
    return new Promise((resolve) => this.#wake = resolve);
  }

  /** Reports the progress of the task's preparation. */
  #describe(Message: string): void {
    if (this.#status.State !== "preparing") return;
    this.#add({ ...released(this.#status), Message });
  }

  /**
   * Reports new details within the current state. Does nothing if `status` has a different state,
   * or if nothing has changed.
   */
  #add(status: TaskStatus): void {
    if (this.#status.State !== status.State || isEqual(this.#status, status)) return;
    this.#status = status;
    this.#options.onStatus(status);
  }

  /** Reports the status unless it has an earlier state: a task's state never goes back. */
  #report(next: TaskStatus): void {
    if (compareStates(next.State, this.#status.State) < 0) return;
    this.#status = next;
    this.#options.onStatus(next);
  }
}

const isEqual = (a: TaskStatus, b: TaskStatus) => JSON.stringify(a) === JSON.stringify(b);

/**
 * The initial status of a task on this node. An ended task stays ended. Any other task begins at
 * `assigned`, which is safe because the steps of the life cycle are idempotent.
 */
export function beginning(task: Task): TaskStatus {
  const { StoppedAt: _, ...status } = task.Status;
  return isTerminal(status.State) ? task.Status : { ...status, State: "assigned" };
}
