/** Leaves a container alone that is stopped at the engine; see `src/model/containers/engine_stop.ts`. */
import { type Clock, Rest } from "../../base/clock.ts";
import type { Controller, Executor, Exit } from "../../core/task/controller.ts";
import { endOfStop, type StopEnd, stoppedStatus } from "../../core/task/stopped.ts";
import { barsStarts } from "../../model/containers/engine_stop.ts";
import { timeText } from "../../model/meta.ts";
import type { Task, TaskStatus } from "../../model/tasks/task.ts";

/** A look asks the engine only after one of its events. */
const LOOK_MS = 1_000;
/** The pause before a failed preparation is repeated. */
const PREPARE_MS = 5_000;
/** The pause between two checks of sound data. Data that forbids a start is checked at each look. */
const CHECK_MS = 5_000;

/** A task whose program has ended. */
export interface DownTask {
  readonly controller: Controller;
  now(): { task: Task; status: TaskStatus };
  report(status: TaskStatus): void;
  untilFree(signal: AbortSignal): Promise<void>;
}

/** Reports the stop, and resolves when it ends. */
export async function untilStopEnds(
  own: DownTask,
  exit: Exit,
  { clock, executor }: {
    readonly clock: Clock;
    readonly executor: Pick<Executor, "watchStarts" | "watchNeighbours">;
  },
  signal: AbortSignal,
): Promise<StopEnd> {
  const { task, status } = own.now();
  const at = status.StoppedAt ?? timeText(exit.endedMs ?? clock.now());
  // A reboot takes the files that `docker start` must mount, and secrets need a manager.
  let prepareMs = status.StoppedAt ? 0 : Infinity;
  const rest = new Rest();
  const unwatch = executor.watchStarts?.(() => rest.wake());
  const [isGuarded, over] = [barsStarts(task), new AbortController()];
  let checkMs = status.StoppedAt ? 0 : clock.monotonic() + CHECK_MS;
  const watching = isGuarded && executor.watchNeighbours?.(() => {
    checkMs = 0;
    rest.wake();
  }, over.signal);
  try {
    for (let isFirst = true;; isFirst = false) {
      if (isGuarded && clock.monotonic() >= checkMs) {
        checkMs = clock.monotonic() + CHECK_MS;
        if (await own.controller.allowStart?.(signal, true)?.catch(() => {}) === false) {
          checkMs = Math.min(checkMs, clock.monotonic() + LOOK_MS);
        }
      }
      const facts = await own.controller.facts().catch(() => undefined);
      signal.throwIfAborted();
      const end = facts && endOfStop(own.now().task, at, facts, clock.now());
      // One rest keeps a wrong clock from turning the same stop into a busy loop.
      if (end === "started" || (end && !isFirst)) return end;
      const container = facts?.container && { ContainerStatus: facts.container };
      own.report(stoppedStatus({ ...own.now().status, ...container, Timestamp: at }, at));
      if (container && clock.monotonic() >= prepareMs) {
        prepareMs = await own.controller.prepare(signal)
          .then(() => Infinity, () => clock.monotonic() + PREPARE_MS);
      }
      // An event during this look must not wait for the next one.
      if (!isGuarded || checkMs > 0) await rest.take(clock, LOOK_MS, signal);
    }
  } finally {
    unwatch?.();
    over.abort();
    await watching;
  }
}
