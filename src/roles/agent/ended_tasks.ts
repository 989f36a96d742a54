import { type Clock, sleep } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import type { Executor } from "../../core/task/controller.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { Worker } from "./worker.ts";

/**
 * The least time between two checks for containers of ended tasks that run again. It lets one check
 * cover a burst of starts.
 */
const GATHER_MS = 250;
/** Pause after a failed check. */
const RETRY_MS = 5_000;
const ENDED = 'stopped a container whose task has ended: "fleet start" starts its service again';

/**
 * If someone restarts the container of an ended task, stops it again. Such a container must stay
 * stopped, because its addresses and data may belong to another task. Runs until the signal aborts.
 */
export async function keepEnded(
  { worker, executor, clock, logger }: {
    readonly worker: Worker;
    readonly executor: Executor;
    readonly clock: Clock;
    readonly logger: Logger;
  },
  signal: AbortSignal,
): Promise<void> {
  if (!executor.runningTaskIds || !executor.watchStarts) return;
  let rung = true;
  let wake = () => {};
  const ring = () => {
    rung = true;
    wake();
  };
  const unwatch = executor.watchStarts(ring);
  signal.addEventListener("abort", ring, { once: true });
  try {
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      await sleep(clock, GATHER_MS, signal);
      if (!rung) await new Promise<void>((resolve) => wake = resolve);
      rung = false;
      const tasks = worker.tasks();
      const live = tasks.filter(({ status }) => !isTerminal(status.State));
      if (live.length === tasks.length) continue;
      const ignored = live.map(({ task }) => task.ID);
      try {
        const failures: unknown[] = [];
        for (const id of await executor.runningTaskIds(signal, ignored)) {
          const beganMs = clock.monotonic();
          try {
            if (!await worker.stopEnded(id, signal, !isFirst)) continue;
          } catch (error) {
            signal.throwIfAborted();
            logger.faults?.note("container-stuck", error, clock.monotonic() - beganMs);
            failures.push(error);
            continue;
          }
          logger.log("warn", ENDED, { task: id });
        }
        if (failures.length > 0) throw failures[0];
      } catch (error) {
        signal.throwIfAborted();
        logger.log("debug", "cannot look for ended tasks that run again yet", {
          error: messageOf(error),
        });
        await sleep(clock, RETRY_MS, signal);
        rung = true;
      }
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    unwatch();
    signal.removeEventListener("abort", ring);
  }
}
