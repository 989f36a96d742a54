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
  const { backend, selection, query, signal } = gathering;
  const readers = new TaskReaders(gathering);
  const unwatch = backend.watch((changes: readonly Applied[]) => {
    if (changes.some(({ table }) => table === "task" || table === "service")) readers.outdate();
  });
  signal.addEventListener("abort", () => readers.wake(), { once: true });
  try {
    while (!signal.aborted) {
      if (readers.isOutdated) await readers.update();
      if (readers.hasLines) {
        yield* inPieces(readers.takeLines(), query);
      } else if (!readers.isOutdated) {
        const isOver = readers.isIdle &&
          !(await backend.read((view) => selection.goesOn(view))).value;
        // First handle lines or changes that arrived during the `await` above.
        if (readers.isOutdated || readers.hasLines || signal.aborted) continue;
        if (isOver) return;
        await readers.untilWoken();
      }
    }
  } finally {
    unwatch();
    readers.close();
  }
}

/** Reads the log of each selected task, and holds its new lines until they are taken. */
class TaskReaders {
  readonly #gathering: Gathering;
  readonly #closed = new AbortController();
  readonly #signal: AbortSignal;
  readonly #waiting: Waiting[] = [];
  /** Tasks whose log is being read. */
  readonly #reading = new Set<string>();
  /** Tasks whose log has ended, with their {@link stageOf}. A removed task is deleted. */
  readonly #ended = new Map<string, string>();
  /**
   * Tasks that are waiting to retry a failed log request, each with a controller that ends the
   * wait, and with the process whose log has ended.
   */
  readonly #pauses = new Map<string, { early: AbortController; pid: number | undefined }>();
  #isOutdated = true;
  #wake = () => {};

  constructor(gathering: Gathering) {
    this.#gathering = gathering;
    this.#signal = AbortSignal.any([gathering.signal, this.#closed.signal]);
  }

  /** Whether a task has changed or a log has ended since the last {@link update} began. */
  get isOutdated(): boolean {
    return this.#isOutdated;
  }

  get isIdle(): boolean {
    return this.#reading.size === 0;
  }

  get hasLines(): boolean {
    return this.#waiting.length > 0;
  }

  outdate(): void {
    this.#isOutdated = true;
    this.wake();
  }

  wake(): void {
    this.#wake();
  }

  untilWoken(): Promise<void> {
    return new Promise((resolve) => this.#wake = resolve);
  }

  /** Returns the new lines, and lets their readers go on. */
  takeLines(): LogLine[] {
    const batches = this.#waiting.splice(0);
    for (const { taken } of batches) taken();
    return batches.flatMap(({ lines }) => lines);
  }

  /** Brings the readers in line with the tasks that are selected now. */
  async update(): Promise<void> {
    this.#isOutdated = false;
    const tasks = await withContainers(this.#gathering);
    for (const task of tasks) this.#maybeBegin(task);
    this.#endNeedlessPauses(tasks);
    this.#forgetRemoved(tasks);
  }

  close(): void {
    this.#closed.abort();
    this.takeLines();
  }

  #maybeBegin(task: Task): void {
    if (this.#reading.has(task.ID) || this.#ended.get(task.ID) === stageOf(task)) return;
    if (this.#reading.size >= MAX_TASKS) return;
    this.#reading.add(task.ID);
    void this.#read(task);
  }

  /** Ends the pause of each task that has ended, or whose container has started again. */
  #endNeedlessPauses(tasks: readonly Task[]): void {
    const live = new Map(
      tasks.filter(({ Status }) => !isTerminal(Status.State)).map((task) => [task.ID, pidOf(task)]),
    );
    for (const [ID, { early, pid }] of this.#pauses) {
      if (!live.has(ID) || (live.get(ID) || pid) !== pid) early.abort();
    }
  }

  #forgetRemoved(tasks: readonly Task[]): void {
    const there = new Set(tasks.map(({ ID }) => ID));
    for (const known of [this.#ended, this.#gathering.seen]) {
      for (const ID of known.keys()) if (!there.has(ID) && !this.#reading.has(ID)) known.delete(ID);
    }
  }

  /** Reads one task's log, and requests it again until no more lines can come. */
  async #read(task: Task): Promise<void> {
    const { failures } = this.#gathering;
    let waitMs = RETRY_MS / 2;
    do {
      for await (const lines of this.#request(task)) {
        if (this.#signal.aborted) break;
        waitMs = RETRY_MS / 2;
        await this.#offer(task, lines);
      }
      waitMs = Math.min(2 * waitMs, MAX_RETRY_MS);
    } while (
      (failures.has(task.ID) || await this.#mayRestart(task)) && await this.#mayRetry(task, waitMs)
    );
    this.#reading.delete(task.ID);
    this.#ended.set(task.ID, stageOf(task));
    this.outdate();
  }

  /** Requests the lines after the last one that was received. */
  #request(task: Task): AsyncIterable<readonly LogLine[]> {
    const { query, seen, failures } = this.#gathering;
    const last = seen.get(task.ID);
    return followedWithoutGaps(
      (own, signal) => {
        failures.delete(task.ID);
        return linesOf(this.#gathering, task, { ...query, tail: undefined, ...own }, signal);
      },
      last ? after(last) : query.since,
      this.#signal,
    );
  }

  /** Resolves when the lines are taken. */
  #offer(task: Task, lines: readonly LogLine[]): Promise<void> {
    const time = lines.findLast((line) => line.time !== "")?.time;
    if (time !== undefined) this.#gathering.seen.set(task.ID, time);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#waiting.push({ lines, taken: resolve });
    this.wake();
    return promise;
  }

  /**
   * Called after a task's log has ended. True if the task is still `running`, in which case its
   * container may be restarting.
   */
  async #mayRestart(task: Task): Promise<boolean> {
    return (await this.#find(task).catch(() => undefined))?.Status.State === "running";
  }

  /**
   * Whether the task's log should be requested again. Before returning true, waits for `waitMs`;
   * the wait is cut short if the task ends, or if its container starts again.
   */
  async #mayRetry(task: Task, waitMs: number): Promise<boolean> {
    const now = await this.#find(task).catch(() => task);
    if (!now || isTerminal(now.Status.State)) return false;
    if (compareStates(now.DesiredState, "complete") > 0) return false;
    const early = new AbortController();
    this.#pauses.set(task.ID, { early, pid: pidOf(now) });
    await pause(waitMs, AbortSignal.any([this.#signal, early.signal]));
    this.#pauses.delete(task.ID);
    return !this.#signal.aborted && await this.#find(task).catch(() => task) !== undefined;
  }

  async #find({ ID }: Task): Promise<Task | undefined> {
    const { backend, selection } = this.#gathering;
    return (await backend.read((view) => selection.tasks(view).find((task) => task.ID === ID)))
      .value;
  }
}
