/**
 * Stops a task whose data is on a failed disk, since many programs run on although all their writes
 * fail. The task's successor finds the flaw at its start, so a standby copy can take over.
 */
import { sleep, untilBeat } from "@/src/base/clock.ts";
import type { Controller, Exit } from "@/src/core/task/controller.ts";
import { dataMounts } from "@/src/model/data/task_data.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { Runtime } from "@/src/roles/runtime.ts";
import { flawText } from "../core/data_refusals.ts";
import type { DataMonitor } from "./data_monitor.ts";
import type { Ledger } from "./ledger.ts";

const CHECK_EVERY_MS = 10_000;

interface Watched {
  readonly task: Task;
  readonly controller: Controller;
  /** Set once the task is being stopped. */
  reason?: string;
}

export class DiskWatch {
  readonly #runtime: Runtime;
  readonly #ledger: Ledger;
  readonly #monitor: DataMonitor;
  readonly #watched = new Set<Watched>();

  constructor(runtime: Runtime, ledger: Ledger, monitor: DataMonitor) {
    this.#runtime = runtime;
    this.#ledger = ledger;
    this.#monitor = monitor;
  }

  /** Watches the task's disks until `waitForExit` returns. */
  async stopAtFailure(
    task: Task,
    controller: Controller,
    waitForExit: () => Promise<Exit>,
  ): Promise<Exit> {
    const watched: Watched = { task, controller };
    this.#watched.add(watched);
    const exit = await waitForExit().finally(() => this.#watched.delete(watched));
    const { reason } = watched;
    return reason ? { code: exit.code, interrupted: true, final: true, reason } : exit;
  }

  /** Runs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#runtime;
    while (!signal.aborted) {
      // The next round repeats what has failed, as while the engine is away.
      await sleep(clock, untilBeat(clock, CHECK_EVERY_MS), signal)
        .then(() => this.#check(signal))
        .catch(() => {});
    }
  }

  async #check(signal: AbortSignal): Promise<void> {
    if (this.#watched.size === 0) return;
    await this.#ledger.open(signal);
    const names = new Set([...this.#watched].flatMap(({ task }) => this.#writtenBy(task)));
    await this.#checkInContainers(this.#monitor.unmounted([...names]));
    const failed = await this.#monitor.onFailedDisks([...names]);
    await Promise.all([...this.#watched].map(async (watched) => {
      const name = this.#writtenBy(watched.task).find((name) => failed.includes(name));
      if (name === undefined) return;
      watched.reason = flawText(name, { kind: "missing", hasDiskFailed: true });
      await watched.controller.shutdown(signal, CHECK_EVERY_MS);
    }));
  }

  async #checkInContainers(names: readonly string[]): Promise<void> {
    if (names.length === 0) return;
    for (const { task, controller } of [...this.#watched]) {
      for (const mount of dataMounts(task).filter(({ name }) => names.includes(name))) {
        const pid = (await controller.facts().catch(() => undefined))?.container?.PID;
        if (pid) await this.#monitor.checkInContainer(mount, pid);
      }
    }
  }

  /** The data that the task writes to, and without which it may not start. */
  #writtenBy(task: Task): string[] {
    const needs = this.#ledger.needsOf(task.ID);
    return dataMounts(task).filter(({ name, writes }) => writes && needs.includes(name))
      .map(({ name }) => name);
  }
}
