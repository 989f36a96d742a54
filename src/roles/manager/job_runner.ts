/**
 * Carries out stored jobs on the leader. A kind of job is a list of steps. The runner orders the
 * jobs, aborts a cancelled one, and stores a failure. A new leader takes all steps again, so each
 * step reads from the job's record whether it is done already.
 */
import { type Clock, sleep } from "../../base/clock.ts";
import { compareText } from "../../base/compare_text.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";

/** How often a job that must finish is tried again. It is tried until it ends. */
const STUCK_RETRY_MS = 15_000;
/** The pause after the store has refused a job's end. Without it, the job would spin. */
const REFUSED_RETRY_MS = 5_000;

/** `signal` aborts when the job or the leadership has ended, or the job's `Course` has changed. */
export type Step<Run, Previous, Result> = (
  run: Run,
  previous: Previous,
  signal: AbortSignal,
) => Promise<Result>;

/** Steps in their order. Each gets the result of the one before. */
export interface Steps<Run, Result> {
  followedBy<Next>(step: Step<Run, Result, Next>): Steps<Run, Next>;
  /** No step begins once `signal` is aborted. */
  take(run: Run, signal: AbortSignal): Promise<Result>;
}

export function beginWith<Run, Result>(step: Step<Run, void, Result>): Steps<Run, Result> {
  return stepsOf<Run, void>(() => Promise.resolve()).followedBy(step);
}

function stepsOf<Run, Result>(take: Steps<Run, Result>["take"]): Steps<Run, Result> {
  return {
    take,
    followedBy: (step) =>
      stepsOf(async (run, signal) => {
        const previous = await take(run, signal);
        signal.throwIfAborted();
        return await step(run, previous, signal);
      }),
  };
}

/** `Context` is what the steps of every kind get, and `Run` adds what this kind remembers. */
export interface JobKind<Context, Run = unknown> {
  readonly maxAtOnce: number;
  /** The pause before the steps are taken again, for a kind whose app is down meanwhile. */
  readonly retryMs?: number;
  /** Begins one job on one leader. The result outlasts the repeats of the steps. */
  open(context: Context): Run;
  /** The last step ends the job in the store. */
  readonly steps: Steps<Run, unknown>;
  /** Whether an error ends the job now. If not, all steps are taken again. The default is true. */
  mayFail?(run: Run, error: unknown): Promise<boolean>;
  /** Runs when this leader stops working on the job, for any reason, and after a failure is stored. */
  close?(run: Run): void;
}

interface QueuedJob {
  readonly ID: string;
  readonly Kind: string;
  readonly StartedAt: string;
  /** An urgent job starts first, and also beyond the limit of its kind. */
  readonly IsUrgent?: boolean;
  /** If this changes, the running step is aborted, and all steps are taken again at once. */
  readonly Course?: string;
}

/** The jobs in the store. To cancel a job is to remove its record. */
export interface JobRecords<Job> {
  list(): Job[];
  /** Calls `onChange` whenever the list may have changed. Returns the function that ends this. */
  watch(onChange: () => void): () => void;
  /** Stores that the job has its turn, unless that is stored already. */
  begin?(job: Job): Promise<unknown>;
  /** Tells people why a job that must finish is stuck. */
  noteProblem?(job: Job, problem: string): Promise<unknown>;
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

/** A job that this leader works on now. */
interface Work<Job> {
  /** The job as it was last listed. */
  job: Job;
  readonly ended: AbortController;
  /** Aborts when the job leaves its present course. */
  course: AbortController;
}

export class JobRunner<Job extends QueuedJob, Context> {
  readonly #options: RunnerOptions<Job, Context>;
  /** By the job's id. */
  readonly #running = new Map<string, Work<Job>>();
  /** Aborted while this manager does not lead. */
  #leading: AbortSignal = AbortSignal.abort();
  #isPaused = false;

  constructor(options: RunnerOptions<Job, Context>) {
    this.#options = options;
  }

  /** Takes up the stored jobs, and works on them until `leading` is aborted. */
  start(leading: AbortSignal): void {
    this.#leading = leading;
    const stopWatching = this.#options.records.watch(() => this.#sync());
    leading.addEventListener("abort", () => {
      stopWatching();
      for (const { ended } of this.#running.values()) ended.abort();
    }, { once: true });
    this.#sync();
  }

  /** The number of running jobs of this kind, or of all kinds. */
  count(kind?: Job["Kind"]): number {
    return [...this.#running.values()].filter(({ job }) => job.Kind === (kind ?? job.Kind)).length;
  }

  /** No job starts during `work`. The running jobs go on. */
  async paused(work: () => Promise<unknown>): Promise<void> {
    this.#isPaused = true;
    try {
      await work();
    } finally {
      this.#isPaused = false;
      this.#sync();
    }
  }

  /** Aborts the jobs that have ended or changed their course, and starts waiting ones. */
  #sync(): void {
    if (this.#leading.aborted) return;
    const queue = this.#options.records.list().sort(byUrgency);
    for (const [id, work] of this.#running) {
      const job = queue.find(({ ID }) => ID === id);
      if (!job) work.ended.abort();
      else if (job.Course !== work.job.Course) work.course.abort();
      work.job = job ?? work.job;
    }
    if (this.#isPaused) return;
    for (const job of queue) {
      const mayStart = job.IsUrgent || this.count(job.Kind) < this.#kindOf(job).maxAtOnce;
      if (mayStart && !this.#running.has(job.ID)) void this.#run(job);
    }
  }

  #kindOf(job: Job): JobKind<Context> {
    const name: Job["Kind"] = job.Kind;
    return this.#options.kinds[name];
  }

  /** An aborted job stores no failure, because it was cancelled or the next leader takes it up. */
  async #run(job: Job): Promise<void> {
    const { clock, logger, records, contextOf } = this.#options;
    const kind = this.#kindOf(job);
    const work = { job, ended: new AbortController(), course: new AbortController() };
    const { signal } = work.ended;
    this.#running.set(job.ID, work);
    let run: unknown;
    try {
      run = kind.open(contextOf(job, signal));
      await this.#takeSteps(work, run);
    } catch (error) {
      if (!signal.aborted) {
        await records.fail(job, error).catch((refusal: unknown) =>
          logger.log("debug", "the failure of a job was not stored", { error: messageOf(refusal) })
        );
      }
    }
    // A job that is still in the store will run again.
    await sleep(clock, kind.retryMs ?? REFUSED_RETRY_MS, signal).catch(() => {});
    if (run !== undefined) kind.close?.(run);
    this.#running.delete(job.ID);
    this.#sync();
  }

  /** @throws the error that ends the job */
  async #takeSteps(work: Work<Job>, run: unknown): Promise<void> {
    const { clock, records } = this.#options;
    const kind = this.#kindOf(work.job);
    while (!work.ended.signal.aborted) {
      work.course = new AbortController();
      const signal = AbortSignal.any([work.ended.signal, work.course.signal]);
      try {
        await records.begin?.(work.job);
        await kind.steps.take(run, signal);
        if (!signal.aborted) return;
      } catch (error) {
        if (signal.aborted) continue;
        const mayFail = await kind.mayFail?.(run, error) ?? true;
        // The error says nothing about a course that the job has taken since.
        if (signal.aborted) continue;
        if (mayFail) throw error;
        // A refused write must not end the job. The next attempt stores the problem again.
        await records.noteProblem?.(work.job, messageOf(error)).catch(() => {});
        await sleep(clock, kind.retryMs ?? STUCK_RETRY_MS, signal).catch(() => {});
      }
    }
  }
}

/** Sorts urgent jobs first, and then the oldest first. */
function byUrgency(a: QueuedJob, b: QueuedJob): number {
  return Number(b.IsUrgent ?? false) - Number(a.IsUrgent ?? false) ||
    compareText(a.StartedAt, b.StartedAt) || compareText(a.ID, b.ID);
}
