/** Turns the arguments of `deno task test` into jobs. */
import type { Job } from "./job.ts";
import { okJobs, simulationJobs } from "./plain_jobs.ts";
import { MAIN_JOB, nameOf, realJob, realJobs, realTests } from "./real_jobs.ts";

/** These jobs do not fit into CI's hour. CONTRIBUTING.md says what covers their subjects there. */
const TOO_LONG_FOR_CI: readonly string[] = [
  "vm/service",
  "vm/engines",
  "networks/hidden_nodes",
  "networks/overlay on bookworm",
  "simulation of the control plane, seeds 21 to 200",
];

/** @throws Error for an unknown word, with the known ones */
export function select(words: readonly string[]): Job[] {
  const real = realJobs();
  const usual = [...okJobs(), ...simulationJobs("short"), realJob(MAIN_JOB)];
  if (words.length === 0) return usual;
  const rest = [...simulationJobs("long"), ...real.filter(({ name }) => name !== MAIN_JOB)];
  const groups = new Map<string, readonly Job[]>([
    ["all", [...usual, ...rest]],
    ["rest", rest.filter(({ name }) => !TOO_LONG_FOR_CI.includes(name))],
    ["long", rest.filter(({ name }) => TOO_LONG_FOR_CI.includes(name))],
    ["simulations", [...simulationJobs("short"), ...simulationJobs("long")]],
    ...Map.groupBy(real, ({ area }) => area),
  ]);
  const jobs = words.flatMap((word) => {
    if (realTests().includes(nameOf(word))) return [realJob(nameOf(word))];
    const group = groups.get(word);
    if (group) return group;
    const known = [...groups.keys()].join(", ");
    throw new Error(`there is no area ${word}: name one of ${known}, or a test like ${MAIN_JOB}`);
  });
  return [...new Map(jobs.map((job) => [job.name, job])).values()];
}
