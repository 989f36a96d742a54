/**
 * Carries out stored jobs on the leader. A kind of job is a list of steps. The runner orders the
 * jobs, aborts a cancelled one, and stores a failure. A new leader takes all steps again, so each
 * step reads from the job's record whether it is done already.
 */
import { type Clock, sleep } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";

/** How often a job that must finish is tried again. It is tried until it ends. */
const STUCK_RETRY_MS = 15_000;
/** The pause after the store has refused a job's failure. Without it, the job would spin. */
const REFUSED_RETRY_MS = 5_000;

/** Steps in their order. Each gets the result of the one before. */
export interface Steps<Run, Result> {
  followedBy<Next>(step: (run: Run, previous: Result) => Promise<Next>): Steps<Run, Next>;
  /** No step begins once `signal` is aborted. */
  take(run: Run, signal: AbortSignal): Promise<Result>;
}

export function beginWith<Run, Result>(step: (run: Run) => Promise<Result>): Steps<Run, Result> {
  return stepsOf(async (run, signal) => {
    signal.throwIfAborted();
    return await step(run);
  });
}

function stepsOf<Run, Result>(take: Steps<Run, Result>["take"]): Steps<Run, Result> {
  return {
    take,
    followedBy: (step) =>
      stepsOf(async (run, signal) => {
        const previous = await take(run, signal);
        signal.throwIfAborted();
        return await step(run, previous);
      }),
  };
}

/** `Context` is what the steps of every kind get, and `Run` adds what this kind remembers. */
export interface JobKind<Context, Run = unknown> {
  readonly maxAtOnce: number;
  /** Begins one job on one leader. The result outlasts the repeats of the steps. */
  open(context: Context): Run;
  /** The last step ends the job in the store. */
  readonly steps: Steps<Run, unknown>;
  /** Whether an error ends the job now. If not, all steps are taken again. The default is true. */
  mayFail?(run: Run): Promise<boolean>;
  /** Runs when this leader stops working on the job, for any reason. */
  close?(run: Run): void;
}

interface QueuedJob {
  readonly ID: string;
  readonly Kind: string;
  readonly StartedAt: string;
}

/** The jobs in the store. To cancel a job is to remove its record. */
export interface JobRecords<Job> {
  list(): Job[];
  /** Stores that the job has its turn, unless that is stored already. */
  begin(job: Job): Promise<unknown>;
  /** Stores why a job that must finish is stuck. */
  noteProblem(job: Job, problem: string): Promise<unknown>;
  /** Ends the job as failed. */
  fail(job: Job, error: unknown): Promise<unknown>;
}

interface RunnerOptions<Job extends QueuedJob, Context> {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly records: JobRecords<Job>;
  readonly kinds: Readonly<Record<Job["Kind"], JobKind<Context>>>;
  /** Runs at a job's start. `signal` aborts when the job has ended, or the leadership. */
  contextOf(job: Job, signal: AbortSignal): Context;
}

export class JobRunner<Job extends QueuedJob, Context> {
  readonly #options: RunnerOptions<Job, Context>;
  /** The jobs that this leader works on now, by id. */
  readonly #running = new Map<string, { kind: Job["Kind"]; control: AbortController }>();
  /** Aborted while this manager does not lead. */
  #leading: AbortSignal = AbortSignal.abort();
  #isPaused = false;

  constructor(options: RunnerOptions<Job, Context>) {
    this.#options = options;
  }

  /** Takes up the stored jobs, and works on them until `leading` is aborted. */
  start(leading: AbortSignal): void {
    this.#leading = leading;
    leading.addEventListener("abort", () => {
      for (const { control } of this.#running.values()) control.abort();
    }, { once: true });
    this.sync();
  }

  /** The number of running jobs of this kind, or of all kinds. */
  count(kind?: Job["Kind"]): number {
    return [...this.#running.values()].filter((job) => job.kind === (kind ?? job.kind)).length;
  }

  /** No job starts during `work`. The running jobs go on. */
  async paused(work: () => Promise<unknown>): Promise<void> {
    this.#isPaused = true;
    try {
      await work();
    } finally {
      this.#isPaused = false;
      this.sync();
    }
  }

  /** Aborts the jobs that have ended, and starts waiting ones. Call it after each change of a job. */
  sync(): void {
    if (this.#leading.aborted) return;
    const queue = this.#options.records.list().sort(oldestFirst);
    for (const [id, { control }] of this.#running) {
      if (!queue.some((job) => job.ID === id)) control.abort();
    }
    if (this.#isPaused) return;
    for (const job of queue) {
      const hasRoom = this.count(job.Kind) < this.#kindOf(job).maxAtOnce;
      if (hasRoom && !this.#running.has(job.ID)) void this.#run(job);
    }
  }

  #kindOf(job: Job): JobKind<Context> {
    const name: Job["Kind"] = job.Kind;
    return this.#options.kinds[name];
  }

  /** An aborted job stores no failure, because it was cancelled or the next leader takes it up. */
  async #run(job: Job): Promise<void> {
    const { clock, logger, records } = this.#options;
    const control = new AbortController();
    this.#running.set(job.ID, { kind: job.Kind, control });
    try {
      await this.#takeSteps(job, control.signal).catch(async (error: unknown) => {
        if (!control.signal.aborted) await records.fail(job, error);
      });
    } catch (error) {
      logger.log("debug", "the failure of a job was not stored", { error: messageOf(error) });
      // The job is still in the store, so it will run again.
      await sleep(clock, REFUSED_RETRY_MS, this.#leading).catch(() => {});
    }
    this.#running.delete(job.ID);
    this.sync();
  }

  /** @throws the error that ends the job */
  async #takeSteps(job: Job, signal: AbortSignal): Promise<void> {
    const { clock, records } = this.#options;
    const kind = this.#kindOf(job);
    const run = kind.open(this.#options.contextOf(job, signal));
    try {
      while (true) {
        try {
          await records.begin(job);
          await kind.steps.take(run, signal);
          return;
        } catch (error) {
          signal.throwIfAborted();
          const mayFail = await kind.mayFail?.(run) ?? true;
          if (mayFail) throw error;
          // A refused write must not end the job. The next attempt stores the problem again.
          await records.noteProblem(job, messageOf(error)).catch(() => {});
        }
        await sleep(clock, STUCK_RETRY_MS, signal);
      }
    } finally {
      kind.close?.(run);
    }
  }
}

function oldestFirst(a: QueuedJob, b: QueuedJob): number {
  return `${a.StartedAt} ${a.ID}` < `${b.StartedAt} ${b.ID}` ? -1 : 1;
}
