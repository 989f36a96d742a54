import { type Clock, Rest } from "../../base/clock.ts";
import {
  type FromAgent,
  MAX_STATUS_BATCH,
  type TaskStatusUpdate,
} from "../../model/calls/session.ts";
import { compareStatuses } from "../../model/containers/kept_containers.ts";
import type { TaskStatus } from "../../model/tasks/task.ts";
import { compareStates } from "../../model/tasks/task_state.ts";
import { boundedStatus } from "../../model/calls/bounded_reports.ts";

/** How long statuses gather, so that a burst becomes one message. */
const GATHER_MS = 50;
/** The same if somebody waits for one of them, and the leader has stored all earlier ones. */
const URGENT_GATHER_MS = 2;
/** Maximum number of unacknowledged messages. At this limit, further statuses are queued. */
const MAX_IN_FLIGHT = 8;
/** A message gets no further status beyond this size. Managers take 8 MiB from a worker. */
const MAX_BATCH_CHARS = 1024 * 1024;

/** Whether the leader or a person goes on once a task has this status. */
const isAwaited = ({ State }: TaskStatus): boolean =>
  State === "ready" || compareStates(State, "running") >= 0;

/**
 * Sends the newest status of each task to the managers. Statuses that were not acknowledged in one
 * session are sent again in the next session.
 */
export class StatusReporter {
  readonly #clock: Clock;
  /** The newest unsent status of each task. */
  readonly #unsent = new Map<string, TaskStatus>();
  /** Messages of this session that are not acknowledged yet, oldest first. */
  readonly #inFlight: { readonly count: number; readonly updates: readonly TaskStatusUpdate[] }[] =
    [];
  #wake: () => void = () => {};
  readonly #rest = new Rest();
  #isRunning = false;
  /** The open {@link ping}. `count` is the number of its message, once that is sent. */
  #ping: { readonly resolve: (isHeard: boolean) => void; count?: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  put(taskId: string, status: TaskStatus): void {
    const waiting = this.#unsent.get(taskId);
    if (waiting && compareStatuses(waiting, status) > 0) return;
    this.#unsent.set(taskId, boundedStatus(status));
    this.#wake();
  }

  /**
   * Sends a message without statuses. Resolves to true when the leader acknowledges it, and to false
   * if there is no session or it ends. Only one call may wait at a time.
   */
  ping(): Promise<boolean> {
    if (!this.#isRunning) return Promise.resolve(false);
    return new Promise((resolve) => {
      this.#ping = { resolve };
      this.#wake();
    });
  }

  #endPing(isHeard: boolean): void {
    this.#ping?.resolve(isHeard);
    this.#ping = undefined;
  }

  /** Records that the managers have stored the first `count` messages of the session. */
  acknowledged(count: number): void {
    while (this.#inFlight.length > 0 && this.#inFlight[0]!.count <= count) this.#inFlight.shift();
    if (count >= (this.#ping?.count ?? Infinity)) this.#endPing(true);
    if (this.#unsent.size > 0) this.#wake();
  }

  /** Sends statuses in one session. Rejects with the signal's reason, or when `send` fails. */
  async run(send: (message: FromAgent) => Promise<void>, signal: AbortSignal): Promise<void> {
    this.#takeBack();
    const onAbort = () => this.#wake();
    signal.addEventListener("abort", onAbort, { once: true });
    this.#isRunning = true;
    try {
      for (let count = 1;; count++) await this.#sendNext(count, send, signal);
    } finally {
      this.#isRunning = false;
      this.#endPing(false);
      signal.removeEventListener("abort", onAbort);
    }
  }

  async #sendNext(
    count: number,
    send: (message: FromAgent) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    for (;;) {
      signal.throwIfAborted();
      if (this.#ping && this.#ping.count === undefined) {
        this.#ping.count = count;
        return await send({ type: "status", updates: [] });
      }
      if (this.#unsent.size > 0 && this.#inFlight.length < MAX_IN_FLIGHT) break;
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
    await this.#gather(signal);
    const updates: TaskStatusUpdate[] = [];
    let chars = 0;
    for (const [taskId, status] of this.#unsent) {
      if (updates.length === MAX_STATUS_BATCH || chars > MAX_BATCH_CHARS) break;
      chars += JSON.stringify(status).length;
      updates.push({ taskId, status });
      this.#unsent.delete(taskId);
    }
    this.#inFlight.push({ count, updates });
    await send({ type: "status", updates });
  }

  async #gather(signal: AbortSignal): Promise<void> {
    const clock = this.#clock;
    const beganMs = clock.monotonic();
    this.#wake = () => this.#rest.wake();
    for (;;) {
      signal.throwIfAborted();
      const isUrgent = this.#inFlight.length === 0 && this.#unsent.values().some(isAwaited);
      const leftMs = beganMs + (isUrgent ? URGENT_GATHER_MS : GATHER_MS) - clock.monotonic();
      if (leftMs <= 0) return;
      await this.#rest.take(clock, leftMs);
    }
  }

  /**
   * Requeues the statuses that an earlier session sent without getting an acknowledgement. The
   * queue holds one status per task. If two statuses compete, the one that is further along in the
   * task's life cycle wins. On a tie, the more recent status wins.
   */
  #takeBack(): void {
    for (const { updates } of this.#inFlight.splice(0).reverse()) {
      for (const { taskId, status } of updates) {
        const newer = this.#unsent.get(taskId);
        if (!newer || compareStatuses(newer, status) < 0) this.put(taskId, status);
      }
    }
  }
}
