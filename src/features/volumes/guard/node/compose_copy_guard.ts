/**
 * Stops and reports a "copy": the second container that `docker compose up` starts on the data of a
 * running task. If the copy has run on a database's files, the guard also restarts the database.
 */
import { sleep } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import type { Controller } from "@/src/core/task/controller.ts";
import { policyRestarts } from "@/src/core/task/restart.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { StoppedCopy } from "@/src/model/nodes/node.ts";
import { isOneOff } from "@/src/model/services/one_off.ts";
import { nameInFile } from "@/src/model/data/writer.ts";
import { type CopyStop, MAX_STOPPED_COPIES } from "@/src/model/data/stopped_copies.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { writtenSources } from "@/src/model/data/task_data.ts";
import type { Runtime } from "@/src/roles/runtime.ts";

const RETRY_MS = 1_000;
/** How long the node reports a copy. */
const REPORT_MS = 2 * 60 * 60_000;
const RESTART_REASON = "fleet restarts the database, because a second copy ran on its files";

interface CopyPorts extends Runtime {
  /**
   * Calls `wake` whenever Compose may have created or started a container, until the signal aborts.
   */
  watch(wake: () => void, signal: AbortSignal): Promise<void>;
  /** Stops the copies of those tasks whose containers run. */
  stop(tasks: readonly Task[], signal: AbortSignal): AsyncIterable<CopyStop>;
}

/** Whether the task belongs to a service of a Compose file, and writes to some data. */
function canHaveCopy({ ServiceAnnotations: service, Spec }: Task): boolean {
  return !!nameInFile(service) && !isOneOff(service) && writtenSources(Spec).length > 0;
}

export class CopyGuard {
  readonly #ports: CopyPorts;
  /** The tasks whose programs may run, by id, each with the function that asks for its restart. */
  readonly #tasks = new Map<string, { readonly task: Task; readonly requestRestart: () => void }>();
  #stopped: StoppedCopy[] = [];
  /** Resolved when `run` must search for copies again. */
  #wakeUp = Promise.withResolvers<void>();

  constructor(ports: CopyPorts) {
    this.#ports = ports;
  }

  /** The last copy of each service, newest first. */
  stopped(): StoppedCopy[] {
    return this.#stopped.filter(({ At }) => this.#ports.clock.now() - timeMs(At) < REPORT_MS);
  }

  /** Wraps the task's controller, to know while the task runs and to be able to restart it. */
  guard(task: Task, inner: Controller): Controller {
    if (!canHaveCopy(task)) return inner;
    let restartRequest = Promise.withResolvers<void>();
    const follow = () => {
      this.#tasks.set(task.ID, { task, requestRestart: () => restartRequest.resolve() });
    };
    const resume: NonNullable<Controller["resume"]> = (signal, births) => {
      follow();
      return inner.resume!(signal, births);
    };
    return {
      prepare: (signal, report) => inner.prepare(signal, report),
      start: (signal, runs) => {
        follow();
        return inner.start(signal, runs);
      },
      ...(inner.resume && { resume }),
      wait: async (signal, runs) => {
        follow();
        // A copy can have started while the agent was away.
        this.#wakeUp.resolve();
        const ended = inner.wait(signal, runs);
        const mustRestart = await Promise.race([
          ended.then(() => false),
          restartRequest.promise.then(() => true),
        ]);
        // Only a clean stop makes a database write its own state over that of the copy.
        if (mustRestart) await inner.shutdown(signal);
        const exit = await ended;
        restartRequest = Promise.withResolvers();
        this.#tasks.delete(task.ID);
        if (!mustRestart) return exit;
        return { ...exit, interrupted: true, byPerson: false, reason: RESTART_REASON };
      },
      shutdown: async (signal, maxGraceMs, grace) => {
        await inner.shutdown(signal, maxGraceMs, grace);
        this.#tasks.delete(task.ID);
      },
      remove: (signal) => {
        this.#tasks.delete(task.ID);
        return inner.remove(signal);
      },
      facts: () => inner.facts(),
      allowStart: (signal, isAllowed) => inner.allowStart?.(signal, isAllowed),
    };
  }

  /** Searches at once after each event, because every millisecond of a copy's life counts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#ports;
    const wake = () => this.#wakeUp.resolve();
    const watching = this.#ports.watch(wake, signal).finally(wake);
    for (;;) {
      await this.#wakeUp.promise;
      if (signal.aborted) break;
      this.#wakeUp = Promise.withResolvers();
      if (this.#tasks.size === 0) continue;
      try {
        const tasks = [...this.#tasks.values()].map(({ task }) => task);
        for await (const stop of this.#ports.stop(tasks, signal)) {
          this.#onCopyStopped(stop);
        }
      } catch (error) {
        // A copy that still runs is listed as a second writer.
        logger.log("debug", "cannot stop Compose's copies yet", { error: messageOf(error) });
        await sleep(clock, RETRY_MS, signal).catch(() => {});
        wake();
      }
    }
    await watching;
    this.#tasks.clear();
  }

  /** Reports a stopped copy, and restarts the task if the copy has run on its database. */
  #onCopyStopped({ task, copy, isDatabase }: CopyStop): void {
    const { clock, logger } = this.#ports;
    const { ServiceID = "" } = task;
    const fields = { container: copy.Container, task: task.ID, ran: copy.HasRun };
    logger.log("warn", "stopped a copy of a service that Docker Compose had created", fields);
    // A copy that never ran must not replace the report of one that has run.
    const hidesWorse = !copy.HasRun &&
      this.stopped().some((earlier) => earlier.ServiceID === ServiceID && earlier.HasRun);
    if (hidesWorse) return;
    const others = this.#stopped.filter((earlier) => earlier.ServiceID !== ServiceID);
    this.#stopped = [{ ...copy, ServiceID, At: timeText(clock.now()) }, ...others]
      .slice(0, MAX_STOPPED_COPIES);
    const wouldRestart = task.DesiredState !== "complete" &&
      policyRestarts(task, { code: 0, interrupted: true }, undefined);
    if (copy.HasRun && isDatabase && wouldRestart) this.#tasks.get(task.ID)?.requestRestart();
  }
}
