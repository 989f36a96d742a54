/** A test run in a terminal: its lanes, its interrupts, its output and its exit code. */
import { cpus } from "node:os";
import { fromRoot, run } from "../run.ts";
import { stateFolder } from "@/src/adapters/lab_hosts/layout.ts";
import { longestFirst } from "./durations.ts";
import type { Job, Result } from "./job.ts";
import { type Lane, runInLanes } from "./lanes.ts";
import { progressOf, summaryOf } from "./report.ts";

const LOGS = "dist/test-logs";
/** Tests on real components wait for much of their time, so two lanes leave two cores partly idle. */
const LANES = 3;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

interface RunOptions {
  readonly lanes?: number | undefined;
  /** Called as soon as a job has ended. */
  readonly onResult?: (result: Result) => Promise<void>;
}

/** Runs the jobs and prints a line for each. An interrupt ends them, and then this process. */
export async function runJobs(
  jobs: readonly Job[],
  { lanes = LANES, onResult }: RunOptions = {},
): Promise<Result[]> {
  await Deno.mkdir(fromRoot(LOGS), { recursive: true });
  console.log(`Jobs to run: ${jobs.length}. Their output is in ${LOGS}.`);
  const interrupt = new AbortController();
  const abort = () => interrupt.abort();
  for (const signal of SIGNALS) Deno.addSignalListener(signal, abort);
  const results = await runInLanes(longestFirst(jobs), {
    lanes: Array.from({ length: lanes }, (_, i) => labLane(i + 1)),
    logs: fromRoot(LOGS),
    signal: interrupt.signal,
    onResult: async (result, output) => {
      await onResult?.(result);
      console.log(progressOf(result, output));
    },
  });
  for (const signal of SIGNALS) Deno.removeSignalListener(signal, abort);
  if (interrupt.signal.aborted) Deno.exit(130);
  return results;
}

/** A lane has its own folder of labs, apart from the user's and from those of other lanes. */
function labLane(number: number): Lane {
  const env = { FLEET_LAB_DIR: `${stateFolder()}-test-${Deno.pid}-${number}` };
  const clean = async () => {
    const left = await Array.fromAsync(Deno.readDir(env.FLEET_LAB_DIR)).catch(() => []);
    for (const { name } of left.filter(({ isDirectory }) => isDirectory)) {
      await run([fromRoot("dist/fleet"), "lab", "down", "--name", name], { env })
        .catch((error) => console.error(`cannot remove the lab that a test has left: ${error}`));
    }
  };
  return { env, clean };
}

/** The time that all cores have worked and rested since the machine's start. */
function coreTimes(): { readonly busyMs: number; readonly idleMs: number } {
  const all = cpus().map(({ times }) => times);
  return {
    busyMs: all.reduce((sum, { user, nice, sys, irq }) => sum + user + nice + sys + irq, 0),
    idleMs: all.reduce((sum, { idle }) => sum + idle, 0),
  };
}

const CORES_AT_START = coreTimes();

/** Near 100, only less work shortens a run. Far below, more lanes or fewer waits do. */
function busyPercent(): number {
  const now = coreTimes();
  const busyMs = now.busyMs - CORES_AT_START.busyMs;
  return Math.round(100 * busyMs / Math.max(1, busyMs + now.idleMs - CORES_AT_START.idleMs));
}

/** Prints the summary and exits. With `FLEET_TEST_NO_SKIP=1`, a skipped test is a failure. */
export function finish(results: readonly Result[]): never {
  const skipsFail = Deno.env.get("FLEET_TEST_NO_SKIP") === "1";
  const { text, success } = summaryOf(results, { skipsFail });
  const minutes = (performance.now() / 60_000).toFixed(1);
  console.log(`\nDone after ${minutes} minutes, with the cores ${busyPercent()} % busy.\n${text}`);
  Deno.exit(success ? 0 : 1);
}
