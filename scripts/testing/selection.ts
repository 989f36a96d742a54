/** Turns the arguments of `deno task test` into jobs. */
import type { Job } from "./job.ts";
import { okJobs, simulationJobs } from "./plain_jobs.ts";
import {
  ENGINE_TESTS,
  MAIN_JOB,
  nameOf,
  oldestEngineJobs,
  type RealJob,
  realJob,
  realTests,
  shareLabs,
  volumeAdaptersJob,
} from "./real_jobs.ts";
import { DAMAGE_JOB, FULL_LIMITS_JOB, PATCH_JOB, releaseJobs } from "./tiers.ts";

/**
 * Beside `release` or `rest`, other words choose among its jobs. Beside `long`, they add theirs.
 * @throws Error for an unknown word, with the known ones, or for one that chooses no job
 */
export function select(words: readonly string[]): Job[] {
  if (words.length === 0) return usual();
  const tier = ["release", "rest"].find((word) => words.includes(word));
  if (!tier) return shareLabs(named(words));
  const all = tier === "release" ? releaseJobs() : named([tier]);
  const areas = words.filter((word) => word !== tier);
  const empty = areas.find((area) => !named([area]).some(isIn(all)));
  if (empty) {
    const problem = tier === "release" ? "CI has all jobs of" : "rest has none of the jobs of";
    throw new Error(`${problem} ${empty}: omit the word ${tier} to run them`);
  }
  return shareLabs(areas.length > 0 ? named(areas).filter(isIn(all)) : all);
}

/** The areas that have a job in `rest`. */
export function restAreas(): string[] {
  return [...new Set(named(["rest"]).filter(isReal).map(({ area }) => area))];
}

export const isReal = (job: Job): job is RealJob => "area" in job;

const usual = (): Job[] => [...okJobs(), ...simulationJobs("short"), realJob(MAIN_JOB)];

const isIn = (jobs: readonly Job[]) => (job: Job): boolean =>
  jobs.some(({ name }) => name === job.name);

function named(words: readonly string[]): Job[] {
  const real = [
    ...realTests().map((name) => realJob(name)),
    volumeAdaptersJob(),
    ...oldestEngineJobs(),
  ];
  const simulations = [...simulationJobs("short"), ...simulationJobs("long")];
  const isElsewhere = isIn([...usual(), ...releaseJobs()]);
  const groups = new Map<string, readonly Job[]>([
    ["all", [...okJobs(), ...simulations, FULL_LIMITS_JOB, DAMAGE_JOB, PATCH_JOB, ...real]],
    ["rest", real.filter((job) => !isElsewhere(job))],
    ["long", releaseJobs()],
    ["simulations", simulations],
    ["limits", [FULL_LIMITS_JOB]],
    ["damage", [DAMAGE_JOB, PATCH_JOB]],
    ["oldest-engine", oldestEngineJobs()],
    ["any-engine", ENGINE_TESTS.map((name) => realJob(name))],
    ...Map.groupBy(real, ({ area }) => area),
  ]);
  const jobs = words.flatMap((word) => {
    const job = real.find(({ name }) => name === nameOf(word));
    if (job) return [job];
    const group = groups.get(word);
    if (group) return group;
    const known = [...groups.keys(), "release"].join(", ");
    throw new Error(`there is no area ${word}: name one of ${known}, or a test like ${MAIN_JOB}`);
  });
  return [...new Map(jobs.map((job) => [job.name, job])).values()];
}
