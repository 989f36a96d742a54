/**
 * Carries out rows of the table `job` on the leader. A kind of job is a list of steps. The runner orders the
 * jobs, aborts a cancelled one, and stores a failure. A new leader takes all steps again, so each
 * step reads from the job's record whether it is done already.
 */
import { type Clock, sleep } from "../../base/clock.ts";
import { compareText } from "../../base/compare_text.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { jobsOfKind } from "../../model/job.ts";
import type { JobsByKind, StoredJob, StoredKind } from "../../model/stored_job.ts";
import type { View } from "../../model/view.ts";
import type { WatchedView } from "./control_loop.ts";

/** How often a job that must finish is tried again. It is tried until it ends. */
const STUCK_RETRY_MS = 15_000;
/** The pause after the store has refused a job's end. Without it, the job would spin. */
const REFUSED_RETRY_MS = 5_000;

/** `signal` aborts when the job or the leadership has ended, or the job's course has changed. */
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

interface RunnerOptions<Kind extends StoredKind, Context, Job = JobsByKind[Kind]> {
  readonly store: WatchedView;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The runner takes the rows of these kinds. To cancel a job is to remove its row. */
  readonly kinds: Readonly<Record<Kind, JobKind<Context>>>;
  /** Runs at a job's start. `signal` aborts when the job has ended, or the leadership. */
  contextOf(job: Job, signal: AbortSignal): Context;
  /** An urgent job starts first, and also beyond the limit of its kind. */
  isUrgent?(view: View, job: Job): boolean;
  /** If this text changes, the running step is aborted, and all steps are taken again at once. */
  courseOf?(view: View, job: Job): string;
  /** Stores that the job has its turn, unless that is stored already. */
  begin?(job: Job): Promise<unknown>;
  /** Tells people why a job that must finish is stuck. */
  noteProblem?(job: Job, problem: string): Promise<unknown>;
  /** Ends the job as failed. */
  fail(job: Job, error: unknown): Promise<unknown>;
}

/** A job that this leader works on now. */
interface Work<Job> {
  /** The job as it was last listed. */
  job: Job;
  lastCourse: string | undefined;
  readonly ended: AbortController;
  /** Aborts when the job leaves its present course. */
  course: AbortController;
}

export class JobRunner<Kind extends StoredKind, Context> {
  readonly #options: RunnerOptions<Kind, Context>;
  /** By the job's id. */
  readonly #running = new Map<string, Work<JobsByKind[Kind]>>();
  /** Aborted while this manager does not lead. */
  #leading: AbortSignal = AbortSignal.abort();
  #isPaused = false;

  constructor(options: RunnerOptions<Kind, Context>) {
    this.#options = options;
  }

  /** Takes up the stored jobs, and works on them until `leading` is aborted. */
  start(leading: AbortSignal): void {
    this.#leading = leading;
    const stopWatching = this.#options.store.onApply(() => this.#sync(), ["job", "volume", "node"]);
    leading.addEventListener("abort", () => {
      stopWatching();
      for (const { ended } of this.#running.values()) ended.abort();
    }, { once: true });
    this.#sync();
  }

  /** The number of running jobs of this kind, or of all kinds. */
  count(kind?: StoredKind): number {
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
    const { store, kinds, isUrgent, courseOf } = this.#options;
    const queue = jobsOfKind(store, Object.keys(kinds) as Kind[]).sort(oldestFirst);
    for (const [id, work] of this.#running) {
      const job = queue.find(({ ID }) => ID === id);
      if (!job) {
        work.ended.abort();
        continue;
      }
      const course = courseOf?.(store, job);
      if (course !== work.lastCourse) work.course.abort();
      work.job = job;
      work.lastCourse = course;
    }
    if (this.#isPaused) return;
    const urgent = queue.filter((job) => isUrgent?.(store, job));
    for (const job of [...urgent, ...queue]) {
      const mayStart = urgent.includes(job) || this.count(job.Kind) < this.#kindOf(job).maxAtOnce;
      if (mayStart && !this.#running.has(job.ID)) void this.#run(job);
    }
  }

  #kindOf(job: JobsByKind[Kind]): JobKind<Context> {
    return this.#options.kinds[job.Kind as Kind];
  }

  /** An aborted job stores no failure, because it was cancelled or the next leader takes it up. */
  async #run(job: JobsByKind[Kind]): Promise<void> {
    const { store, clock, logger, contextOf, courseOf, fail } = this.#options;
    const kind = this.#kindOf(job);
    const work = {
      job,
      lastCourse: courseOf?.(store, job),
      ended: new AbortController(),
      course: new AbortController(),
    };
    const { signal } = work.ended;
    this.#running.set(job.ID, work);
    let run: unknown;
    try {
      run = kind.open(contextOf(job, signal));
      await this.#takeSteps(work, run);
    } catch (error) {
      if (!signal.aborted) {
        await fail(job, error).catch((refusal: unknown) =>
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
  async #takeSteps(work: Work<JobsByKind[Kind]>, run: unknown): Promise<void> {
    const { clock, begin, noteProblem } = this.#options;
    const kind = this.#kindOf(work.job);
    while (!work.ended.signal.aborted) {
      work.course = new AbortController();
      const signal = AbortSignal.any([work.ended.signal, work.course.signal]);
      try {
        await begin?.(work.job);
        await kind.steps.take(run, signal);
        if (!signal.aborted) return;
      } catch (error) {
        if (signal.aborted) continue;
        const mayFail = await kind.mayFail?.(run, error) ?? true;
        // The error says nothing about a course that the job has taken since.
        if (signal.aborted) continue;
        if (mayFail) throw error;
        // A refused write must not end the job. The next attempt stores the problem again.
        await noteProblem?.(work.job, messageOf(error)).catch(() => {});
        await sleep(clock, kind.retryMs ?? STUCK_RETRY_MS, signal).catch(() => {});
      }
    }
  }
}

function oldestFirst(a: StoredJob, b: StoredJob): number {
  return compareText(a.StartedAt ?? a.CreatedAt, b.StartedAt ?? b.CreatedAt) ||
    compareText(a.ID, b.ID);
}
