/** One process of a test run: a test file, a simulation, the type check. */
export interface Job {
  readonly name: string;
  /** Arguments of `deno`. */
  readonly args: readonly string[];
  /** Test files. They run as one module, so shared code loads once and a lab can be shared. */
  readonly files?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The default is 30 minutes. */
  readonly deadlineSeconds?: number;
  /** No other job runs at the same time. */
  readonly runsAlone?: boolean;
  /** At most one other job runs at the same time, so this one has a core to itself. */
  readonly needsCore?: boolean;
  /** Only such a job must run again after a change of the docs alone. */
  readonly readsDocs?: boolean;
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
}

export const TEST = ["test", "-A", "--quiet", "--no-check", "--unstable-http", "--unstable-net"];

export function testJob(name: string, files: readonly string[]): Job {
  return { name, args: TEST, files };
}

/** The result of a job that this machine cannot run. */
export function skip(job: Job, reason: string): Result {
  const skipped = [`${job.name} [${reason}]`];
  return { job, seconds: 0, passed: 0, failed: 0, failures: [], skipped };
}

export const fileNameOf = ({ name }: Job): string => name.replaceAll(/\W+/g, "-");
