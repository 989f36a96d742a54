/**
 * The rows of the table `job` for the backups, restores, checks and clones that wait or run. A job works on a set of
 * parts, and reserves their volumes. Its record goes when it ends.
 */
import { bool, type Infer, int, list, map, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { findJob, jobsOfKind } from "@/src/model/job.ts";
import { commonJobFields, type NewRow } from "@/src/model/stored_job.ts";
import { PastTask } from "@/src/model/tasks/past_task.ts";
import type { View } from "@/src/model/view.ts";
import { JOB_KINDS, MissingPart } from "@/src/model/data/volume_backup.ts";
import { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { dataParts } from "./project_parts.ts";

/** A path of a backup, and the path that takes its place in a restore. */
const PathMove = obj({ From: str, To: str });
export type PathMove = Infer<typeof PathMove>;

/** For a project part, `RealPath` is where its links led when a node was asked. */
export const JobPart = obj({ ...StackPart.entries, RealPath: opt(str) });
export type JobPart = Infer<typeof JobPart>;

/** The kinds that make a new stack from another one's data. The feature `clones` has their steps. */
const CLONE_KINDS = ["clone", "proof"] as const;
export type CloneKind = typeof CLONE_KINDS[number];

export const DATA_KINDS = [...JOB_KINDS, ...CLONE_KINDS] as const;

export const jobFields = {
  Kind: oneOf(DATA_KINDS),
  /** Set if the job takes a whole stack. Its version and services then come with the parts. */
  Stack: opt(str),
  /** The app whose backup a proof tries. `Stack` is then the clone that starts from it. */
  Proves: opt(str),
  StartedAt: str,
  Author: str,
  /**
   * `wait`: the job has not begun. `run`: nodes read or fetch data. `stop`: tasks are stopped for
   * the job. `start`: all data of a stack is restored, and only its services are missing.
   */
  Phase: oneOf(["wait", "run", "stop", "start"]),
  Parts: list(obj({
    ...JobPart.entries,
    /** The name in its source: that of a clone's original, or of a folder that has moved since. */
    SavedAs: opt(str),
    /** The time of `Snapshot`, if it is known. Without one: when the node set the data aside. */
    Time: opt(str),
    /** Set instead of `Snapshot`: the node on which a clone's original has the data in its place. */
    From: opt(str),
  })),
  Scheduled: opt(bool),
  /** The names that a stack's backup leaves out. */
  LeftOut: opt(list(str)),
  /** The parts that could not be saved at a backup's start, and are not in `Parts`. */
  Missing: opt(list(MissingPart)),
  /** The stack's backup that a restore brings back. */
  Backup: opt(str),
  /** When that backup was made. */
  BackupAt: opt(str),
  /** The folders that have moved since the restored state. `Parts` has their present names. */
  Moved: opt(list(PathMove)),
  /** What a restore does not bring back, for the job's result. */
  Unrestored: opt(list(str)),
  /** Set instead of `Backup` for an undo: the start of the restore that has set the data aside. */
  Aside: opt(str),
  /**
   * Set only if a person with the role "deployer" restores, who must not reach a host's folders.
   * For each service, it lists the volumes that must have no driver options.
   */
  Plain: opt(map(list(str))),
  /**
   * Set while a restore may have changed the data. The tasks then stay stopped, and only another
   * restore can take the job's place.
   */
  Replacing: opt(bool),
  /** Why a restore with `Replacing` has not finished. The leader keeps trying. */
  Problem: opt(str),
  /** Set while tasks are stopped for the job. */
  StoppedAt: opt(str),
  /** What a check has read so far. A restore has it once the nodes have fetched the data. */
  Bytes: opt(int),
  /** The person allows a restore to delete the old data if the disk has no room to keep it. */
  Overwrite: opt(bool),
  /** The tasks that had already ended when a restore stopped the services. */
  Past: opt(list(PastTask)),
  /** A guess at the tasks that had ended at the backup, if its record has no `Past`. */
  GuessedPast: opt(list(PastTask)),
  /** In the phase `start`: the note on the replaced data, kept here for the job's result. */
  Note: opt(str),
};

export const DataJobRow = obj({ ...commonJobFields, ...jobFields });
export type DataJobRow = Infer<typeof DataJobRow>;
export type DataJob = NewRow<DataJobRow>;
export type StackJob = DataJob & { readonly Stack: string };

/** The fields that change while a job runs. */
export type JobChange = Partial<
  Pick<DataJob, "Phase" | "Bytes" | "Problem" | "Replacing" | "Note" | "Unrestored">
>;

declare module "@/src/model/stored_job.ts" {
  interface JobsByKind extends Record<typeof DATA_KINDS[number], DataJobRow> {}
}

export const isOfStack = (job: DataJob): job is StackJob => job.Stack !== undefined;

export const makesClone = <Job extends Pick<DataJob, "Kind">>(
  job: Job,
): job is Job & { readonly Kind: CloneKind } => CLONE_KINDS.some((kind) => kind === job.Kind);

export const dataJobs = (view: View): DataJob[] => jobsOfKind(view, DATA_KINDS);

export const findDataJob = (view: View, id: string): DataJobRow | undefined =>
  findJob(view, id, DATA_KINDS);

/** A stack has at most one job of its own. The jobs of its single volumes do not count. */
export function jobOfStack(view: View, stack: string): StackJob | undefined {
  return dataJobs(view).filter(isOfStack).find((job) => job.Stack === stack);
}

/** Those of the job's parts that are data. Only a stack's job has project parts. */
export function dataAmong<Part extends StackPart>(job: DataJob, parts: readonly Part[]): Part[] {
  return isOfStack(job) ? dataParts(parts) : [...parts];
}

/** Whether the job is a restore that keeps the tasks of all its parts stopped. */
export const stopsAllTasks = (job: DataJob | undefined): boolean =>
  job?.Replacing || (job?.Kind === "restore" && job.Phase === "stop");
