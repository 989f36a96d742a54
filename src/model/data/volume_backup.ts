/**
 * What the cluster stores about backups of volumes and folders: the restic repository, the
 * schedule, the reservation by a job, and the results of past jobs.
 */
import { bool, type Infer, int, labels, list, obj, oneOf, opt, str } from "../json.ts";
import { DataLoss } from "./data_loss.ts";
import { Uncovered } from "./uncovered.ts";

/**
 * The cluster's backup repository. The API returns the names in `Env` but not the values. The
 * password is returned only if fleet generated it, and then only once.
 */
export const BackupRepository = obj({
  /** The repository's address, in restic's syntax: a folder, `sftp:…`, `s3:…`, `rest:…`. */
  URL: str,
  /** The password that nodes get. */
  Password: str,
  /**
   * The person's password, which seals the cluster's state and stays on the managers. If it is
   * absent, `Password` is still the person's, and the state is not saved.
   */
  StatePassword: opt(str),
  /** restic's id of the key that `Password` opens. */
  KeyID: opt(str),
  /** restic's id of the repository, if it is known. */
  ID: opt(str),
  /** When a person chose this repository in place of another one, which has the earlier backups. */
  Since: opt(str),
  /** The person's earlier passwords, newest first. They open the records of earlier backups. */
  OldPasswords: opt(list(str)),
  /**
   * restic's ids of the old passwords' keys. These keys stay in the repository until a backup of
   * the cluster's state has been made with the new password.
   */
  OldKeys: opt(list(str)),
  /** Environment variables with credentials for the storage backend, such as AWS_ACCESS_KEY_ID. */
  Env: labels,
  CreatedAt: str,
  /** When the repository was last pruned of data that no snapshot needs. */
  PrunedAt: opt(str),
});
export type BackupRepository = Infer<typeof BackupRepository>;

/**
 * Retention rules for snapshots. For example, `Daily: 7` keeps the newest snapshot of each day for
 * 7 days. If no field is set, all snapshots are kept.
 */
export const KeepRules = obj({
  Last: opt(int),
  Hourly: opt(int),
  Daily: opt(int),
  Weekly: opt(int),
  Monthly: opt(int),
  Yearly: opt(int),
});
export type KeepRules = Infer<typeof KeepRules>;

/** When a volume is backed up, and how long its snapshots are kept. */
export const BackupPlan = obj({
  /**
   * A cron expression, `@daily` or `@every 12h`; without a schedule, backups are only started
   * manually.
   */
  Schedule: opt(str),
  Zone: opt(str),
  Keep: opt(KeepRules),
  /**
   * If set, hook commands from docker-volume-backup's labels run only in containers whose
   * `docker-volume-backup.exec-label` label has this value.
   */
  ExecLabel: opt(str),
  /**
   * When the last backup started or when the plan last changed, whichever is later. Backups that
   * were due before this time are not run.
   */
  Since: str,
  /**
   * When the last round of scheduled backups began. If the volume is in use on several nodes, a
   * round backs up one node's data at a time.
   */
  RoundAt: opt(str),
});
export type BackupPlan = Infer<typeof BackupPlan>;

/** A volume or folder on one node that a backup could not save. */
export const MissingPart = obj({
  Name: str,
  /** The node's name. Empty for data that is on no node. */
  Node: str,
  Problem: str,
  /**
   * `unread`: some files could not be read. `other-data`: as in {@link JobResult}. `uncovered`: no
   * backup can save this data, as on a network file system.
   */
  Cause: opt(oneOf(["unread", "other-data", "uncovered"])),
});
export type MissingPart = Infer<typeof MissingPart>;

export const JOB_KINDS = ["backup", "restore", "check"] as const;
export type JobKind = typeof JOB_KINDS[number];

/**
 * A job as volumes stored it before the table `job`. Until the migration, it still reserves its
 * volume and stops its tasks.
 */
export const UnconvertedJob = obj({
  ID: str,
  Kind: oneOf(JOB_KINDS),
  NodeID: str,
  ByHand: opt(bool),
  Missing: opt(list(MissingPart)),
  Snapshot: opt(str),
  Aside: opt(str),
  /** All volumes and folders of the job, if there are several. Each has a copy of it. */
  Names: opt(list(str)),
  Slots: opt(list(str)),
  Replacing: opt(bool),
  Overwrite: opt(bool),
  Problem: opt(str),
  StartedAt: str,
  Phase: oneOf(["wait", "run", "stop"]),
  Bytes: opt(int),
  /**
   * A job with these three fields is only a {@link JobReservation}. `Stack` is its stack, `Nodes`
   * are its `Stops`, and `OfUpdate` is set if its kind is `update`.
   */
  Stack: opt(str),
  Nodes: opt(list(str)),
  OfUpdate: opt(bool),
});
export type UnconvertedJob = Infer<typeof UnconvertedJob>;

/** The job that has reserved a volume, as the volume's details show it. */
export interface VolumeJob {
  readonly ID: string;
  readonly Kind: JobKind;
  /** `wait`: the job has not begun. `stop`: tasks must not use the data now. */
  readonly Phase: "wait" | "run" | "stop";
  readonly Bytes?: number;
  /** Set once some data may be replaced, so that the job cannot be cancelled. */
  readonly Replacing?: boolean;
  /** Why a restore with `Replacing` has not finished. The leader keeps trying. */
  readonly Problem?: string;
}

/** Keeps other work away from a volume during the job `ID`. */
export const JobReservation = obj({
  ID: str,
  Kind: oneOf(["update", "move", ...JOB_KINDS]),
  /** Set for the job of a whole stack. */
  Stack: opt(str),
  StartedAt: str,
  /** One of the nodes on which the job works with the data. For a move, it is the source. */
  NodeID: str,
  /** The target of a move. */
  To: opt(str),
  /** Set while the job waits to begin. */
  Waits: opt(bool),
  /** Set while the job fails at a step that it cannot give up. */
  IsStuck: opt(bool),
  /** The nodes on which no task may use the data now. */
  Stops: opt(list(str)),
  /** Set if the job restores the data: the slots that use it afterwards. */
  Slots: opt(list(str)),
});
export type JobReservation = Infer<typeof JobReservation>;

/** What a backup lacks. */
export const BackupGaps = obj({
  Uncovered: opt(list(Uncovered)),
  Lost: opt(list(DataLoss)),
  /** Set if the backup is partial. */
  Missing: opt(list(MissingPart)),
  /** The volumes and folders that share a disk with the repository. */
  SameDisk: opt(list(str)),
  /** restic's id of the repository that has the backup. */
  Repository: opt(str),
});
export type BackupGaps = Infer<typeof BackupGaps>;

/** The result of a backup, a restore, or a check of a backup. */
export const JobResult = obj({
  ...BackupGaps.entries,
  ID: str,
  NodeID: str,
  /** When the job ended; for a backup that has saved data, the time of that data. */
  At: str,
  /** Why the work failed; absent after a success. */
  Problem: opt(str),
  Snapshot: opt(str),
  /** All volumes and folders of the job, if there were several. The sizes are their sums. */
  Names: opt(list(str)),
  /** Size of the data. */
  Bytes: opt(int),
  /** Bytes that were added to the repository. */
  Added: opt(int),
  /** How long the job kept tasks from using the data, for example by freezing their containers. */
  PauseMs: opt(int),
  /**
   * A problem that occurred after the data had been saved, for example while removing old
   * snapshots. After a restore, it says which old data could not be set aside completely.
   */
  Note: opt(str),
  /** The volumes, folders and paths inside them that a restore has not brought back. */
  Unrestored: opt(list(str)),
  /**
   * Set for a `Problem` or `Note` that has its own advice.
   * - `unread`: a check could not read the snapshot.
   * - `other-data`: a scheduled backup refused data that may not be what was backed up before.
   * - `snapshots-stay`: only the removal of old snapshots failed, as in an append-only repository.
   */
  Reason: opt(oneOf(["unread", "other-data", "snapshots-stay"])),
  /** Set if the job was that of a whole stack. */
  Stack: opt(str),
});
export type JobResult = Infer<typeof JobResult>;

/** The data that one node had when all machines were lost. */
export const AwaitedData = obj({
  /** The lost node's name. */
  Node: str,
  Slots: list(str),
  Birth: opt(str),
  /** The time of its newest snapshot; absent if it has none. */
  BackupAt: opt(str),
  /** Set for a project's file that the `Slots` only read. It is no data once it is back. */
  IsProjectFile: opt(bool),
});
export type AwaitedData = Infer<typeof AwaitedData>;

/** The fields of a `Volume` that belong to backups. */
export const backupFields = {
  /** Data to restore after a total loss; see `core/data/waits/awaited_after_loss.ts`. */
  Awaited: opt(list(AwaitedData)),
  BackupPlan: opt(BackupPlan),
  Job: opt(UnconvertedJob),
  Reserved: opt(JobReservation),
  LastBackup: opt(JobResult),
  /** The last successful backup, if a later one has failed. */
  GoodBackup: opt(JobResult),
  /**
   * The node whose data the backups contain; empty if unknown. A scheduled backup from any other
   * node is refused, unless tasks use the volume on several nodes. Without this rule, a volume that
   * lost its data and was recreated empty would be backed up, and the empty snapshots would
   * eventually replace the good ones.
   */
  BackupOf: opt(str),
  /**
   * The slots whose data has been backed up. A global service's slot is `SERVICE@NODE`. A scheduled
   * backup takes such a slot's data from a node only if `VolumePlace.Saved` says that the earlier
   * backups are of the same data.
   */
  SavedSlots: opt(list(str)),
  LastRestore: opt(JobResult),
  LastCheck: opt(JobResult),
};

/** Whether the slot is a replica's, such as `db.2`, and not a global service's. */
export const isReplica = (slot: string): boolean => /\.\d+$/.test(slot);

/**
 * Compares two sets of data under one name by the slots that use them, `a` and `b`.
 * - `same`: a replica uses both, so one is an older state of the other.
 * - `sibling`: they belong to different replicas of one service.
 * - `unknown`: the slots do not tell.
 */
export function kinship(
  a: readonly string[],
  b: readonly string[],
): "same" | "sibling" | "unknown" {
  const servicesOfB = new Set(b.filter(isReplica).map(serviceOfSlot));
  const comparable = a.filter((slot) => isReplica(slot) && servicesOfB.has(serviceOfSlot(slot)));
  if (comparable.length === 0) return "unknown";
  const slotsByService = [...Map.groupBy(comparable, serviceOfSlot).values()];
  const eachServiceSharesSlot = slotsByService.every((slots) =>
    slots.some((slot) => b.includes(slot))
  );
  return eachServiceSharesSlot ? "same" : "sibling";
}

const serviceOfSlot = (slot: string): string => slot.slice(0, slot.lastIndexOf("."));

/** What the checks say of one backup. It is empty until the first check after the backup. */
export interface BackupCheck {
  /** When all of its files were last found in the repository. */
  readonly CheckedAt?: string;
  /** All of its data was read since this time. */
  readonly ReadAt?: string;
  readonly Damaged?: boolean;
}
