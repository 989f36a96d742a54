/** Runs jobs in parallel lanes. Each lane takes the next job when its last one has ended. */
import { fileNameOf, type Job, type Result } from "./job.ts";
import { outcomeOf } from "./outcome.ts";
import { runProcess } from "./process.ts";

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
  readonly onResult: (result: Result, output: string) => Promise<void> | void;
}

/** Runs each job once, in the given order. A failure stops no other job; only `signal` does. */
export async function runInLanes(jobs: readonly Job[], options: LaneOptions): Promise<Result[]> {
  const { lanes, signal } = options;
  const results: Result[] = [];
  const work = async (queue: Job[], lane: Lane) => {
    while (queue.length > 0 && !signal.aborted) {
      results.push(await runJob(queue.shift()!, lane, options));
    }
  };
  await work(jobs.filter(({ runsAlone }) => runsAlone), lanes[0]!);
  const shared = jobs.filter(({ runsAlone }) => !runsAlone);
  const large = shared.filter(({ needsCore }) => needsCore);
  const first = large.length > 0 ? work(large, lanes[0]!) : undefined;
  const queue = shared.filter(({ needsCore }) => !needsCore);
  await Promise.all(lanes.map(async (lane, i) => {
    if (first && i !== 1) await first;
    await work(queue, lane);
  }));
  return results;
}

async function runJob(job: Job, lane: Lane, options: LaneOptions): Promise<Result> {
  const startedMs = performance.now();
  const log = `${options.logs}/${fileNameOf(job)}.log`;
  const env = { ...lane.env, ...job.env };
  const success = await runProcess({ ...job, env }, log, options.signal);
  await lane.clean?.();
  const output = await Deno.readTextFile(log);
  const seconds = (performance.now() - startedMs) / 1000;
  const result = { job, seconds, ...outcomeOf(output, success) };
  await options.onResult(result, output);
  return result;
}
