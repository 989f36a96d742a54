/** How jobs are found, named and shown. `stored_job.ts` has their rows. */
import { FleetError } from "../base/errors.ts";
import { shellWord } from "../base/shell_words.ts";
import type { JobsByKind, StoredJob, StoredKind } from "./stored_job.ts";
import type { View } from "./view.ts";

export const CANCELLED = "it was cancelled";

/** A job that has not advanced for this long is a problem. */
export const STALL_MS = 3 * 60_000;

export function isOfKind<Kind extends StoredKind>(
  job: StoredJob | undefined,
  kinds: readonly Kind[],
): job is JobsByKind[Kind] {
  return kinds.some((kind) => kind === job?.Kind);
}

export const jobsOfKind = <Kind extends StoredKind>(view: View, kinds: readonly Kind[]) =>
  [...view.all("job")].filter((job): job is JobsByKind[Kind] => isOfKind(job, kinds));

/** The job with this id, if it has one of these kinds. */
export function findJob<Kind extends StoredKind>(
  view: View,
  id: string | undefined,
  kinds: readonly Kind[],
): JobsByKind[Kind] | undefined {
  const job = id === undefined ? undefined : view.get("job", id);
  return isOfKind(job, kinds) ? job : undefined;
}

/**
 * The kinds that clients know by name. A `removal` is `fleet down`. A `rollback` brings back the
 * specs and data from before an update.
 */
type KnownKind =
  | "deployment"
  | "removal"
  | "update"
  | "rollback"
  | "move"
  | "failover"
  | "backup"
  | "restore"
  | "clone"
  | "proof"
  | "check";

/** What a job does, and to which stack or data. */
export interface JobName {
  readonly Kind: KnownKind | StoredKind;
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

/** Chooses a job to cancel. `name` is the job's stack or volume, for the audit log. */
export interface JobById {
  readonly name: string;
  readonly job: string;
}

/** If the stack or volume has jobs of several `kinds`, the kind that is listed first wins. */
export interface JobByName {
  readonly name: string;
  readonly of: "stack" | "volume";
  readonly kinds: readonly Job["Kind"][];
}

/** `backup of shop`. */
export const jobTitle = ({ Kind, Stack, Names = [] }: JobName): string =>
  // The stack of a clone's job is the clone itself, and not its original.
  Kind === "clone" ? `clone ${Stack}` : `${Kind} of ${Stack ?? Names.join(", ")}`;

/** The command with which a person cancels the job. */
export function cancelCommand(job: JobName): string {
  if (job.Stack !== undefined) return `fleet stack cancel ${job.Stack}`;
  const verb = job.Kind === "move" ? "move" : "backup";
  return `fleet volume ${verb} --cancel ${shellWord(job.Names?.[0] ?? "")}`;
}

const isUpdate = (kind?: JobName["Kind"]): boolean => kind === "update" || kind === "rollback";

/**
 * The error for a change that must wait, because `job` has reserved the stack or the data. If an
 * update is involved, the error's kind is `unavailable`, so that deployments from Git try again.
 * @param wanted the kind of the refused change, if that is a job too
 */
export function busyWith(job: JobName, wanted?: JobName["Kind"]): FleetError {
  const kind = isUpdate(job.Kind) || isUpdate(wanted) ? "unavailable" : "conflict";
  return new FleetError(kind, `${busySentence(job)}: wait for that, or run ${cancelCommand(job)}`);
}

function busySentence(job: JobName): string {
  if (isUpdate(job.Kind)) return `the stack ${job.Stack} is being updated`;
  if (job.Kind === "deployment") return `${job.Stack} is being deployed`;
  if (job.Kind === "clone") return `the clone ${job.Stack} is being made`;
  if (job.Kind === "move") return `${job.Stack ?? job.Names?.join(", ")} is being moved`;
  return `a ${jobTitle(job)} runs already`;
}
