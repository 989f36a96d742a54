import { sleep } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import {
  type Controller,
  type Executor,
  type Exit,
  InterruptedError,
  type TaskFacts,
  TemporaryError,
} from "../../core/task/controller.ts";
import type { StopGrace, Task } from "../../model/tasks/task.ts";
import { dataNames } from "../../model/data/task_data.ts";
import { wrappedExecutor } from "./wrapped_executor.ts";
import type { Runtime } from "../runtime.ts";

const RETRY_MS = 500;

/** The order to stop the tasks that use some data. */
export interface Ban {
  /** The time until the tasks must be killed. */
  readonly graceMs: number;
  readonly reason: string;
}

interface Parts extends Runtime {
  /** Returns a ban if a task with these volumes and folders must not run now. */
  readonly banOf: (names: readonly string[]) => Ban | undefined;
  /** Aborts when the agent stops. */
  readonly signal: AbortSignal;
}

/**
 * Keeps tasks from running while their data is banned. It wraps the tasks' controllers, so a ban
 * also reaches a task that waits for its connections or has a long grace period.
 */
export class LeasedTasks {
  readonly #parts: Parts;
  /** The controllers of the tasks with data by task id, until the tasks are removed. */
  readonly #guards = new Map<string, Guard>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  guard(executor: Executor): Executor {
    return wrappedExecutor(executor, (task, controller) => {
      if (dataNames(task).length === 0) return controller;
      const guard: Guard = new Guard(task, controller, this.#parts, this.#guards);
      this.#guards.set(task.ID, guard);
      return guard;
    });
  }

  /** Begins to stop each task whose data has just been banned. */
  enforce(): void {
    for (const guard of this.#guards.values()) guard.enforce();
  }
}

class Guard implements Controller {
  readonly #taskId: string;
  readonly #names: readonly string[];
  readonly #inner: Controller;
  readonly #parts: Parts;
  readonly #all: Map<string, Guard>;
  /** The ban that has stopped the task. It stays when the lease returns, as the cause of the end. */
  #ban: Ban | undefined;
  #isStarting = false;
  #isStopping = false;
  readonly resume?: NonNullable<Controller["resume"]>;

  constructor(task: Task, inner: Controller, parts: Parts, all: Map<string, Guard>) {
    this.#taskId = task.ID;
    this.#names = dataNames(task);
    this.#inner = inner;
    this.#parts = parts;
    this.#all = all;
    if (!inner.resume) return;
    this.resume = (signal, births) => this.#run(() => inner.resume!(signal, births));
  }

  enforce(): void {
    if (this.#ban) return;
    this.#ban = this.#parts.banOf(this.#names);
    if (this.#ban) void this.#stop(this.#ban);
  }

  /** Repeats the stop until it has succeeded, and no start can have overtaken it. */
  async #stop({ graceMs }: Ban): Promise<void> {
    const { clock, logger, signal } = this.#parts;
    const killAtMs = clock.monotonic() + graceMs;
    this.#isStopping = true;
    for (let failures = 0; !signal.aborted;) {
      const wasStarting = this.#isStarting;
      try {
        await this.#inner.shutdown(signal, Math.max(0, killAtMs - clock.monotonic()));
        if (!wasStarting) break;
      } catch (error) {
        logger.faults?.note("container-stuck", error);
        const fields = { task: this.#taskId, error: messageOf(error) };
        if (failures++ === 0) logger.log("warn", "cannot stop a task without a lease yet", fields);
      }
      await sleep(clock, RETRY_MS, signal).catch(() => {});
    }
    this.#isStopping = false;
  }

  /** A container can run although an earlier ban has found it stopped: a person has started it. */
  #enforceAnew(): void {
    if (this.#isStopping) return;
    this.#ban = undefined;
    this.enforce();
  }

  start(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<void> {
    return this.#run(() => this.#inner.start(signal, runs));
  }

  async #run(start: () => Promise<void>): Promise<void> {
    const ban = this.#parts.banOf(this.#names);
    if (ban || this.#isStopping) {
      // After a restart of the agent, a starting task can have a running container.
      this.#enforceAnew();
      throw new TemporaryError("the task waits for the lease of its data");
    }
    this.#ban = undefined;
    this.#isStarting = true;
    try {
      await start();
    } catch (error) {
      const cause = this.#ban as Ban | undefined;
      throw cause && !(error instanceof TemporaryError)
        ? new InterruptedError(cause.reason)
        : error;
    } finally {
      this.#isStarting = false;
    }
  }

  async wait(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<Exit> {
    const exit = await this.#inner.wait(signal, (facts) => {
      this.#enforceAnew();
      runs?.(facts);
    });
    return this.#ban ? { ...exit, interrupted: true, final: true, reason: this.#ban.reason } : exit;
  }

  prepare(signal: AbortSignal, report?: (sentence: string) => void): Promise<void> {
    return this.#inner.prepare(signal, report);
  }

  shutdown(signal: AbortSignal, maxGraceMs?: number, grace?: StopGrace): Promise<void> {
    return this.#inner.shutdown(signal, maxGraceMs, grace);
  }

  async remove(signal: AbortSignal): Promise<void> {
    await this.#inner.remove(signal);
    this.#all.delete(this.#taskId);
  }

  allowStart(signal: AbortSignal, isAllowed: boolean): Promise<boolean> | undefined {
    return this.#inner.allowStart?.(signal, isAllowed && !this.#parts.banOf(this.#names));
  }

  facts(): Promise<TaskFacts> {
    return this.#inner.facts();
  }
}
