/** The jobs that are under way, and their words. */
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { ListedJob } from "@/src/features/jobs/listed_job.model.ts";

/** The frame loads the jobs once, for all pages. */
export const KnownJobs = createContext<readonly ListedJob[]>([]);

export const useJobs = (): readonly ListedJob[] => useContext(KnownJobs);

/** Any other kind is shown by its name. */
const WORDS: Readonly<Partial<Record<ListedJob["Kind"], string>>> = {
  deployment: "Deploying",
  removal: "Taking down",
  update: "Updating",
  rollback: "Rolling back",
  move: "Moving",
  failover: "Failing over",
  backup: "Backing up",
  restore: "Restoring",
  clone: "Cloning",
  proof: "Proving a backup",
  check: "Checking a backup",
};

export const jobWord = ({ Kind, Undoes }: ListedJob): string =>
  Undoes ? "Undoing the update" : WORDS[Kind] ?? Kind;

/** `Moving: copying 40%`. Some steps begin with the job's word, which is not repeated. */
export function jobText(job: ListedJob): string {
  const [word, step] = [jobWord(job), job.Step.replace(/^./, (first) => first.toLowerCase())];
  return step.startsWith(word.toLowerCase()) ? word + step.slice(word.length) : `${word}: ${step}`;
}

export const isStuck = ({ Problem, Stall }: ListedJob): boolean => (Problem ?? Stall) !== undefined;

/** Whether the app is the same after the job. */
export const onlyReads = ({ Kind }: ListedJob): boolean => Kind === "backup" || Kind === "check";

export const jobsOf = (all: readonly ListedJob[], stack: string): ListedJob[] =>
  all.filter(({ Stacks }) => Stacks.includes(stack));

/** The one of an app's jobs that best explains its state. */
export function leadingJob(jobs: readonly ListedJob[]): ListedJob | undefined {
  const rank = (job: ListedJob): number => onlyReads(job) ? 2 : job.Kind === "deployment" ? 1 : 0;
  return jobs.filter(({ Waits, Kind }) => !Waits && Kind !== "check")
    .sort((a, b) => rank(a) - rank(b))[0];
}
