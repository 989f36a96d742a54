/** One process of a test run: a test file, a simulation, the type check. */
export interface Job {
  readonly name: string;
  /** Arguments of `deno`. */
  readonly args: readonly string[];
  /** Test files. They run as one module, so shared code loads once and a lab can be shared. */
  readonly files?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The default is 15 minutes. */
  readonly deadlineSeconds?: number;
  /** No other job runs at the same time. */
  readonly runsAlone?: boolean;
  /** After a failure, the job runs once more. Never set it for a check of safety. */
  readonly mayRetry?: boolean;
  /** A run that is short of time omits the job. Each check of safety runs on one engine at least. */
  readonly mayOmit?: boolean;
}

/** The counts of a job. A job without tests counts as one test. */
export interface Outcome {
  readonly passed: number;
  readonly failed: number;
  /** Each failed test, with the start of its error. */
  readonly failures: readonly string[];
  /** Each skipped test, with the reason. */
  readonly skipped: readonly string[];
}

export interface Result extends Outcome {
  readonly job: Job;
  readonly seconds: number;
  /** The failures of the first try, if the job had a second. */
  readonly failedFirst?: readonly string[];
  readonly isOmitted?: true;
}

const TEST = ["test", "-A", "--quiet", "--no-check", "--unstable-http", "--unstable-net"];

export function testJob(name: string, files: readonly string[]): Job {
  return { name, args: TEST, files };
}

/** The result of a job that this machine cannot run. */
export function skip(job: Job, reason: string): Result {
  const skipped = [`${job.name} [${reason}]`];
  return { job, seconds: 0, passed: 0, failed: 0, failures: [], skipped };
}

/** The result of a job for which no time was left. */
export function omit(job: Job): Result {
  return { job, seconds: 0, passed: 0, failed: 0, failures: [], skipped: [], isOmitted: true };
}
