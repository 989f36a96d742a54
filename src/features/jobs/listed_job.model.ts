/** What clients see of jobs. */
import type { Job, JobName } from "@/src/model/job.ts";
import type { Problem } from "@/src/model/problem.ts";

export interface ListedJob extends Job {
  /** Its stack, or the stacks whose data it has reserved. */
  readonly Stacks: readonly string[];
  /** Set while it makes no progress. */
  readonly Stall?: Pick<Problem, "Sentence" | "WayOut">;
}

export interface CancelOutcome {
  readonly ID: string;
  /** `ended`: by itself, before the request arrived. */
  readonly Outcome: "cancelled" | "ended" | "refused";
  readonly Sentence: string;
}

/** Only administrators start and cancel moves, and the jobs of single volumes. */
export const needsAdministrator = ({ Kind, Stack }: JobName): boolean =>
  Stack === undefined || Kind === "move";
