import { pause } from "../../base/abortable.ts";
import type { Applied } from "../../model/view.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import type { Task } from "../../model/tasks/task.ts";
import { followedWithoutGaps } from "./bursts.ts";
import { after, inPieces, type LogLine } from "./lines.ts";
import { type Gathering, linesOf, MAX_TASKS, withContainers } from "./task_log.ts";

/**
 * How long to wait after a failure before requesting a running task's log again. The wait doubles
 * with each failure in a row, up to {@link MAX_RETRY_MS}.
 */
const RETRY_MS = 1_000;
const MAX_RETRY_MS = 30_000;

const pidOf = ({ Status }: Task): number | undefined => Status.ContainerStatus?.PID;

/** Changes whenever the ended log of a revived task can go on. */
const stageOf = ({ Status: { RevivedAt, State } }: Task): string =>
  RevivedAt ? `${RevivedAt} ${State}` : "";

/** New lines of one task; reading from the task pauses until these lines are consumed. */
interface Waiting {
  readonly lines: readonly LogLine[];
  readonly taken: () => void;
}

/**
 * Streams the log lines of all selected tasks as they arrive, including tasks that start later. A
 * running task's log stream can break, because its node becomes unreachable or its agent restarts.
 * Reading then resumes after the last line received. The output ends when no more lines can come.
 * At most two batches of lines per task are buffered, however slow the consumer is.
 */
export async function* followed(gathering: Gathering): AsyncGenerator<Uint8Array> {
  const { backend, selection, query, seen, failures, signal } = gathering;
  const waiting: Waiting[] = [];
  /**
   * Tasks whose log is being read, and tasks whose log has ended, with their {@link stageOf}. A removed
   * task is deleted from both.
   */
  const reading = new Set<string>();
  const ended = new Map<string, string>();
  /**
   * Tasks that are waiting to retry a failed log request, each with a controller that ends the
   * wait, and with the process whose log has ended.
   */
  const pauses = new Map<string, { early: AbortController; pid: number | undefined }>();
  const controller = new AbortController();
  const inner = AbortSignal.any([signal, controller.signal]);
  let look = true;
  let wake: () => void = () => {};
  const lookAgain = () => {
    look = true;
    wake();
  };
  const find = async ({ ID }: Task) =>
    (await backend.read((view) => selection.tasks(view).find((task) => task.ID === ID))).value;
  /**
   * Whether the task's log should be requested again. Before returning true, waits for `waitMs`;
   * the wait is cut short if the task ends, or if its container starts again.
   */
  const mayRetry = async (task: Task, waitMs: number) => {
    const now = await find(task).catch(() => task);
    if (!now || isTerminal(now.Status.State)) return false;
    if (compareStates(now.DesiredState, "complete") > 0) return false;
    const early = new AbortController();
    pauses.set(task.ID, { early, pid: pidOf(now) });
    await pause(waitMs, AbortSignal.any([inner, early.signal]));
    pauses.delete(task.ID);
    return !inner.aborted && await find(task).catch(() => task) !== undefined;
  };
  /**
   * Called after a task's log has ended. True if the task is still `running`, in which case its
   * container may be restarting.
   */
  const mayRestart = async (task: Task) =>
    (await find(task).catch(() => undefined))?.Status.State === "running";
  const pump = async (task: Task) => {
    let waitMs = RETRY_MS / 2;
    do {
      const last = seen.get(task.ID);
      const source = followedWithoutGaps(
        (own, signal) => {
          failures.delete(task.ID);
          return linesOf(gathering, task, { ...query, tail: undefined, ...own }, signal);
        },
        last ? after(last) : query.since,
        inner,
      );
      for await (const lines of source) {
        if (inner.aborted) break;
        waitMs = RETRY_MS / 2;
        const time = lines.findLast((line) => line.time !== "")?.time;
        if (time !== undefined) seen.set(task.ID, time);
        const { promise, resolve } = Promise.withResolvers<void>();
        waiting.push({ lines, taken: resolve });
        wake();
        await promise;
      }
      waitMs = Math.min(2 * waitMs, MAX_RETRY_MS);
    } while ((failures.has(task.ID) || await mayRestart(task)) && await mayRetry(task, waitMs));
    reading.delete(task.ID);
    ended.set(task.ID, stageOf(task));
    lookAgain();
  };
  const begin = async () => {
    const tasks = await withContainers(gathering);
    for (const task of tasks) {
      const { ID } = task;
      if (reading.has(ID) || ended.get(ID) === stageOf(task) || reading.size >= MAX_TASKS) continue;
      reading.add(ID);
      void pump(task);
    }
    const live = new Map(
      tasks.filter(({ Status }) => !isTerminal(Status.State)).map((task) => [task.ID, pidOf(task)]),
    );
    for (const [ID, { early, pid }] of pauses) {
      if (!live.has(ID) || (live.get(ID) || pid) !== pid) early.abort();
    }
    const there = new Set(tasks.map(({ ID }) => ID));
    for (const set of [ended, seen]) {
      for (const ID of set.keys()) if (!there.has(ID) && !reading.has(ID)) set.delete(ID);
    }
  };
  const unwatch = backend.watch((changes: readonly Applied[]) => {
    if (changes.some(({ table }) => table === "task" || table === "service")) lookAgain();
  });
  signal.addEventListener("abort", () => wake(), { once: true });
  try {
    while (!signal.aborted) {
      if (look) {
        look = false;
        await begin();
      }
      const taken = waiting.splice(0);
      if (taken.length > 0) {
        for (const each of taken) each.taken();
        yield* inPieces(taken.flatMap(({ lines }) => lines), query);
      } else if (!look) {
        const over = reading.size === 0 &&
          !(await backend.read((view) => selection.goesOn(view))).value;
        // First handle lines or changes that arrived during the `await` above.
        if (look || waiting.length > 0 || signal.aborted) continue;
        if (over) return;
        await new Promise<void>((resolve) => wake = resolve);
      }
    }
  } finally {
    unwatch();
    controller.abort();
    for (const each of waiting.splice(0)) each.taken();
  }
}
