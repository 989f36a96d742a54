/** The seconds that each job takes. They decide only the order in which the jobs start. */
import { fromRoot } from "../run.ts";
import type { Job, Result } from "./job.ts";

const FILE = fromRoot("scripts/testing/durations.json");
const UNKNOWN_SECONDS = 60;

const read = (): Record<string, number> => JSON.parse(Deno.readTextFileSync(FILE));

/** Sorts the jobs so that no lane starts a long one when the others are nearly done. */
export function longestFirst(jobs: readonly Job[], known = read()): Job[] {
  const secondsOf = ({ name }: Job) => known[name] ?? UNKNOWN_SECONDS;
  return jobs.toSorted((a, b) => secondsOf(b) - secondsOf(a));
}

export function recordDurations(results: readonly Result[]): void {
  const known = read();
  for (const { job, seconds, passed, failed } of results) {
    if (passed > 0 && failed === 0) known[job.name] = Math.ceil(seconds);
  }
  Deno.writeTextFileSync(FILE, `${JSON.stringify(known, Object.keys(known).sort(), 2)}\n`);
}
