/** Runs jobs in parallel lanes. Each lane takes the next job when its last one has ended. */
import { omit } from "./job.ts";
import type { Job, Result } from "./job.ts";
import { outcomeOf } from "./outcome.ts";
import { runProcess } from "./process.ts";

/** If more jobs fail, a busy machine is not the cause, and none gets a second try. */
const MAX_RETRIES = 4;

export interface Lane {
  /** Variables that keep the lane's jobs apart from those of other lanes. */
  readonly env: Readonly<Record<string, string>>;
  /** Removes what a job has left behind. */
  readonly clean?: () => Promise<void>;
}

export interface LaneOptions {
  readonly lanes: readonly Lane[];
  /** The folder for the output of each job. */
  readonly logs: string;
  readonly signal: AbortSignal;
  /** Jobs with `mayOmit` come last, and do not start after this time. */
  readonly omitAfterMs?: number | undefined;
  readonly onResult: (result: Result, output: string) => void;
}

/** Starts the jobs in the given order. A failure stops no other job; only `signal` does. */
export async function runInLanes(jobs: readonly Job[], options: LaneOptions): Promise<Result[]> {
  const { lanes, signal, omitAfterMs = Infinity } = options;
  const results: Result[] = [];
  const work = async (queue: Job[], lane: Lane) => {
    while (queue.length > 0 && !signal.aborted) {
      const job = queue.shift()!;
      const isLate = job.mayOmit && Date.now() > omitAfterMs;
      results.push(isLate ? omit(job) : await runJob(job, lane, options));
    }
  };
  await work(jobs.filter(({ runsAlone }) => runsAlone), lanes[0]!);
  const queue = jobs.filter(({ runsAlone }) => !runsAlone);
  if (omitAfterMs < Infinity) queue.sort((a, b) => Number(!!a.mayOmit) - Number(!!b.mayOmit));
  await Promise.all(lanes.map((lane) => work(queue, lane)));

  const failed = results.filter(({ failed }) => failed > 0);
  if (failed.length > MAX_RETRIES) return results;
  for (const first of failed) {
    if (!first.job.mayRetry || signal.aborted) continue;
    const again = { ...first.job, name: `${first.job.name}, second try` };
    const second = await runJob(again, lanes[0]!, options);
    results[results.indexOf(first)] = { ...second, job: first.job, failedFirst: first.failures };
  }
  return results;
}

async function runJob(job: Job, lane: Lane, options: LaneOptions): Promise<Result> {
  const startedMs = performance.now();
  const log = `${options.logs}/${job.name.replaceAll(/\W+/g, "-")}.log`;
  const env = { ...lane.env, ...job.env };
  const success = await runProcess({ ...job, env }, log, options.signal);
  await lane.clean?.();
  const output = await Deno.readTextFile(log);
  const seconds = (performance.now() - startedMs) / 1000;
  const result = { job, seconds, ...outcomeOf(output, success) };
  options.onResult(result, output);
  return result;
}
