/**
 * The table "update": for each stack, the settings of its safe updates, the checkpoint and the last
 * result. A running update is a row of the table "job".
 */
import { bool, type Infer, int, list, map, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";
import { Originals } from "@/src/model/project_files/originals_schema.ts";
import { PastTask } from "@/src/model/tasks/past_task.ts";
import { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { Finding } from "@/src/features/stacks/records/model/finding.ts";
import { Stack } from "@/src/features/stacks/records/model/stack.ts";
import { Uncovered } from "@/src/model/data/uncovered.ts";
import type { View } from "@/src/model/view.ts";
import { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import type { PastUpdates, UpdatePlan } from "@/src/features/stacks/request/safe_update.model.ts";
import { jobsOfKind } from "@/src/model/job.ts";
import { commonJobFields, type NewRow } from "@/src/model/stored_job.ts";

/** How long a checkpoint is kept. */
export const KEPT_DAYS = 7;
export const DEFAULT_MIN_AGE_MS = 3 * 24 * 3_600_000;

export const UpdateSettings = obj({
  /** Whether every deployment that replaces tasks is a safe update. */
  Always: opt(bool),
  /** The volumes and folders that checkpoints leave out. */
  Exclude: opt(list(str)),
  /** A cron expression for unattended updates, in the time zone `Zone`, or else in UTC. */
  Schedule: opt(str),
  Zone: opt(str),
  /** How long fleet must have known an image before an unattended update takes it. */
  MinAgeMs: opt(int),
});
export type UpdateSettings = Infer<typeof UpdateSettings>;

/** A stack as it was before an update. */
const Checkpoint = obj({
  /** When the update began. The nodes store their copies of the data under this time. */
  At: str,
  /** When the nodes delete their copies. */
  Until: str,
  /** When the app was stopped. The data has every write until then. */
  StoppedAt: opt(str),
  /** The copied volumes and folders, each with its node. Empty for a stack without data. */
  Parts: list(obj({
    ...StackPart.entries,
    /** In a rollback: the path at which the folder was copied, if it has moved since. */
    SavedAs: opt(str),
  })),
  /** The stack's data that the checkpoint lacks. */
  Uncovered: opt(list(Uncovered)),
  Services: list(ServiceSpec),
  /** By service name, the files that it mounted from the project's own folder. */
  Originals: opt(map(Originals)),
  /** The volume or folder behind each mount whose source the compose file does not spell out. */
  Data: Stack.entries.Data,
  /** Which services had completed or failed, so that they do not run again. */
  Past: opt(list(PastTask)),
  /** Stands in for `Past` if that was not recorded. */
  GuessedPast: opt(list(PastTask)),
  /** The number of the stack's version that ran then. */
  StackVersion: opt(int),
});
export type Checkpoint = Infer<typeof Checkpoint>;

/** A port that answered before the update, and so must answer afterwards. */
export const Probe = obj({
  Service: str,
  Port: int,
  /** Set if the port must answer an HTTP request for this host and path. */
  Host: opt(str),
  Path: opt(str),
  /** Set for HTTPS. */
  Tls: opt(bool),
});
export type Probe = Infer<typeof Probe>;

const Failure = obj({
  Reason: str,
  /** The last lines of the failing container's log, without secret values. */
  Log: opt(str),
});
export type Failure = Infer<typeof Failure>;

const jobFields = {
  Author: str,
  /**
   * `prepare`: images and data are copied while the app serves. `stop`: the app stops for the
   * checkpoint. `judge`: the new version runs without visitors. `undo`: the checkpoint comes back.
   */
  Step: oneOf(["prepare", "stop", "judge", "undo"]),
  /** The stack before the update, to which an undo or a rollback returns. */
  Before: Checkpoint,
  /** The arguments of `stack.deploy` as JSON, until the step `judge`. A rollback has none. */
  Wish: opt(str),
  /** Set if only digests change. Such an update gives no names to new volumes of an image. */
  OnlyImages: opt(bool),
  /** The names of the services that ran when the update began. They must run afterwards too. */
  Working: list(str),
  Probes: list(Probe),
  /** When the entrances were closed. Those of a stack without data stay open. */
  ClosedAt: opt(str),
  /** When they opened again, if the trial has gone on. `Before` has no `Parts` since then. */
  OpenedAt: opt(str),
  /** The deadline of the step `judge`, by which the new version must work. */
  JudgedUntil: opt(str),
  Failure: opt(Failure),
  Cancelled: opt(bool),
  /** Why the step `undo` has not finished. The leader keeps trying. */
  Problem: opt(str),
  /** Which services had completed or failed when the job stopped the app. */
  Past: opt(list(PastTask)),
  /**
   * When a rollback began. It first puts the old data beside the present data, and takes the step
   * `stop` before `undo`. A stored rollback in the step `undo` can lack the field.
   */
  StartedAt: opt(str),
  /** The person allows a rollback to delete the present data if the disk has no room to keep it. */
  Overwrite: opt(bool),
  /** By service name, the ports on which the old version listened, such as `80/tcp`. */
  Listened: opt(map(list(str))),
  /** What the step `judge` found out about each service, if the new version has failed. */
  Findings: opt(list(Finding)),
};

const UPDATE_KINDS = ["update", "rollback"] as const;

/** A running safe update, or a rollback: a person's request to bring the checkpoint back. */
export const UpdateRow = obj({
  ...commonJobFields,
  Kind: oneOf(UPDATE_KINDS),
  Stack: str,
  ...jobFields,
});
export type UpdateRow = Infer<typeof UpdateRow>;
export type Job = NewRow<UpdateRow>;

declare module "@/src/model/stored_job.ts" {
  interface JobsByKind extends Record<typeof UPDATE_KINDS[number], UpdateRow> {}
}

export const isRollback = ({ Kind }: Job): boolean => Kind === "rollback";

export const updateJobs = (view: View): Job[] => jobsOfKind(view, UPDATE_KINDS);

/** A stack has at most one. */
export const updateJobOf = (view: View, stack: string): Job | undefined =>
  updateJobs(view).find(({ Stack }) => Stack === stack);

/** A job as a stack's record has it until the migration. */
const UnconvertedJob = obj({ ID: str, ...jobFields, IsRollback: opt(bool) });
export type UnconvertedJob = Infer<typeof UnconvertedJob>;

/** Includes the unconverted jobs, for the kernel's loops that also run before the migration. */
export function updatesUnderWay(view: View): Pick<Job, "Stack" | "Before">[] {
  const unconverted = [...view.all("update")]
    .flatMap(({ ID: Stack, Job }) => Job ? [{ Stack, Before: Job.Before }] : []);
  return [...updateJobs(view), ...unconverted];
}

export type OldVersion = Pick<Job, "Probes" | "Listened">;

const UpdateResult = obj({
  ID: str,
  /** When the job ended. */
  At: str,
  /**
   * - `unchanged`: the job ended before it changed the app.
   * - `undone`: the new version has failed, and the checkpoint is back.
   * - `failed`: the checkpoint could not be brought back.
   * - `rolled-back`: a person has brought the checkpoint back.
   */
  Outcome: oneOf(["updated", "unchanged", "undone", "failed", "rolled-back"]),
  Failure: opt(Failure),
  /** Set if a person has ended it. */
  Cancelled: opt(bool),
  /** Set if the update has deployed a file, which `fleet stack update` does not try again. */
  FromFile: opt(bool),
  /** Whether the checkpoint had any volume or folder. */
  HadData: bool,
  /** The data that the checkpoint lacks. */
  Uncovered: opt(list(Uncovered)),
  /** Set if the stack was down before the update, and so is down after a way back. */
  WasDown: opt(bool),
  /** The stack's version afterwards. */
  StackVersion: opt(int),
  /** How long the entrances were closed. */
  ClosedMs: opt(int),
  /**
   * After a way back, a sentence on the data that was replaced. It counts the files that were new
   * since the checkpoint, and names the data of which the node could not keep all.
   */
  Note: opt(str),
  /**
   * For each volume or folder, the names of the first few of these new files. Only people who may
   * read the data see them.
   */
  NewFiles: opt(list(obj({ Data: str, Names: str }))),
  /** Set if the way back has left some of the checkpoint's data as it was. `Note` names it. */
  IsPartial: opt(bool),
  /** What the step `judge` found out about each changed or failed service. */
  Findings: opt(list(Finding)),
});
export type StoredResult = Infer<typeof UpdateResult>;

export type UpdateResult = StoredResult & {
  /**
   * Set after a way back while the old version does not run. Without `Reason`, the old version is
   * still starting. With it, that start has failed.
   */
  readonly NotBack?: { readonly Reason?: string };
};

/** Its id is the stack's name. A checkpoint can hold secrets, so no route answers with this record. */
export const StackUpdates = obj({
  ...metaFields,
  Settings: UpdateSettings,
  /** When the schedule last ran, or the settings changed. Only its later times are due. */
  DueAfter: opt(str),
  Job: opt(UnconvertedJob),
  Checkpoint: opt(Checkpoint),
  Last: opt(UpdateResult),
  /** Each service's image after the last update. Like the data, this outlasts the stack. */
  Images: opt(map(str)),
});
export type StackUpdates = Infer<typeof StackUpdates>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    update: StackUpdates;
  }
}

export function pastUpdates(view: View, stack: string): PastUpdates {
  const { Images = {}, Checkpoint } = view.get("update", stack) ?? {};
  return { images: Images, hasCheckpoint: Checkpoint !== undefined };
}

/** What clients see of a stack's record. */
export interface UpdateStatus {
  readonly Stack: string;
  readonly Settings: UpdateSettings;
  readonly Job?: Pick<Job, "ID" | "Step" | "Failure" | "Problem"> & {
    readonly IsRollback?: boolean;
    readonly HasData: boolean;
  };
  readonly Checkpoint?: Pick<Checkpoint, "StoppedAt" | "Until" | "StackVersion">;
  readonly Last?: UpdateResult;
}

export interface UpdateAnswer extends UpdatePlan {
  /** False if there is no newer image to take. */
  readonly Changes: boolean;
  /** Set if a rollback needs `Overwrite`: what it would delete, and why. */
  readonly Overwrites?: string;
  /** The job's id; absent after a dry run. */
  readonly ID?: string;
}
