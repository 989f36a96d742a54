/** What all long work has in common. Each feature stores its jobs, and lists them in this form. */
import { FleetError } from "../base/errors.ts";
import { shellWord } from "../base/shell_words.ts";

export const CANCELLED = "it was cancelled";

/** A job that has not advanced for this long is a problem. */
export const STALL_MS = 3 * 60_000;
/** The level of the feature `jobs` from which a node reports the progress of all long work. */
export const PROGRESS_LEVEL = 4;

/** The nodes that a job waits for, and when one of them last advanced. */
export interface Silence {
  readonly NodeIDs: readonly string[];
  readonly Since: string;
}

export interface JobName {
  /** A `removal` is `fleet down`. A `rollback` brings a checkpoint back. */
  readonly Kind:
    | "deployment"
    | "removal"
    | "update"
    | "rollback"
    | "move"
    | "backup"
    | "restore"
    | "check";
  /** Set for the job of a whole stack. */
  readonly Stack?: string;
  /** Its volumes and folders. */
  readonly Names?: readonly string[];
}

export interface JobProgress {
  /** What the job does now, in words. */
  readonly Step: string;
  /** Set while the job waits for its turn. */
  readonly Waits?: boolean;
  /** Set while an update goes back to the old version. */
  readonly Undoes?: boolean;
  /** Why a step that cannot be given up fails. The leader keeps trying. */
  readonly Problem?: string;
}

export interface Job extends JobName, JobProgress {
  readonly ID: string;
  /** What cancelling the job now leaves behind, or why it is refused. */
  readonly Cancel: { readonly Effect: string } | { readonly Refusal: string };
}

/** `backup of shop`. */
export const jobTitle = ({ Kind, Stack, Names = [] }: JobName): string =>
  `${Kind} of ${Stack ?? Names.join(", ")}`;

export const cancelCommand = ({ Kind, Stack, Names: [name = ""] = [] }: JobName): string =>
  Stack !== undefined
    ? `fleet stack cancel ${Stack}`
    : `fleet volume ${Kind === "move" ? "move" : "backup"} --cancel ${shellWord(name)}`;

const isUpdate = (kind?: JobName["Kind"]): boolean => kind === "update" || kind === "rollback";

/**
 * The refusal of `wanted` or of another change, because `job` has reserved the stack or the data.
 * Around an update its kind is `unavailable`, so that deployments from Git try again.
 */
export function busyWith(job: JobName, wanted?: JobName["Kind"]): FleetError {
  const what = isUpdate(job.Kind)
    ? `the stack ${job.Stack} is being updated`
    : job.Kind === "deployment"
    ? `${job.Stack} is being deployed`
    : job.Kind === "move"
    ? `${job.Stack ?? job.Names?.join(", ")} is being moved`
    : `a ${jobTitle(job)} runs already`;
  return new FleetError(
    isUpdate(job.Kind) || isUpdate(wanted) ? "unavailable" : "conflict",
    `${what}: wait for that, or run ${cancelCommand(job)}`,
  );
}
