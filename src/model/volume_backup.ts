import { FleetError } from "../base/errors.ts";
import { bool, int, labels, list, obj, oneOf, opt, str } from "./json.ts";
import type { Infer } from "./json.ts";
import { withFirstSpellings } from "./label_table.ts";
import { ownLabel } from "./own_labels.ts";

/**
 * The cluster's backup repository. The API returns the names in `Env` but not the values. The
 * password is returned only if fleet generated it, and then only once.
 */
export const BackupRepository = obj({
  /** The repository's address, in restic's syntax: a folder, `sftp:…`, `s3:…`, `rest:…`. */
  URL: str,
  Password: str,
  /** Environment variables with credentials for the storage backend, such as AWS_ACCESS_KEY_ID. */
  Env: labels,
  CreatedAt: str,
  /** When the repository was last pruned of data that no snapshot needs. */
  PrunedAt: opt(str),
});
export type BackupRepository = Infer<typeof BackupRepository>;

/** The data that restic needs to open the repository. */
export interface RepositoryAccess {
  readonly url: string;
  readonly password: string;
  readonly env: Readonly<Record<string, string>>;
  /**
   * Id of this cluster. It marks the cluster's snapshots, because other clusters may use the same
   * repository.
   */
  readonly cluster?: string;
}
export const accessOf = (
  { URL, Password, Env }: BackupRepository,
  cluster?: string,
): RepositoryAccess => ({
  ...(cluster === undefined ? {} : { cluster }),
  url: URL,
  password: Password,
  env: Env,
});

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

const JOB_KINDS = ["backup", "restore", "check"] as const;
export type JobKind = typeof JOB_KINDS[number];

/**
 * A backup, a restore, or a check of a backup. If the leader changes, the new leader continues the
 * job. Each volume and folder of a job has this record, with the same id.
 */
export const VolumeJob = obj({
  ID: str,
  Kind: oneOf(JOB_KINDS),
  /** The node whose data is saved or replaced; for a check, the node that reads the repository. */
  NodeID: str,
  /** The snapshot to restore or to check. */
  Snapshot: opt(str),
  /** Set instead of `Snapshot` to restore the data that the node set aside at this time. */
  Aside: opt(str),
  /** All volumes and folders that are saved or replaced at one moment, if there are several. */
  Names: opt(list(str)),
  /** The slots that use this volume's restored data afterwards. */
  Slots: opt(list(str)),
  /**
   * Set once a restore may have replaced some data. The tasks then stay stopped until all data is
   * replaced, and only another restore can take the job's place.
   */
  Replacing: opt(bool),
  /** Why a restore with `Replacing` has not finished. The leader keeps trying. */
  Problem: opt(str),
  StartedAt: str,
  /**
   * `wait`: the job has not begun. `run`: the job is in progress. `stop`: the job is in progress,
   * and tasks must stay stopped so that they do not use the data.
   */
  Phase: oneOf(["wait", "run", "stop"]),
  Bytes: opt(int),
  Total: opt(int),
});
export type VolumeJob = Infer<typeof VolumeJob>;

/** The result of a backup, a restore, or a check of a backup. */
export const JobResult = obj({
  ID: str,
  NodeID: str,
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
   * snapshots.
   */
  Note: opt(str),
});
export type JobResult = Infer<typeof JobResult>;

export const backupFields = {
  BackupPlan: opt(BackupPlan),
  Job: opt(VolumeJob),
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
   * The slots whose data has been backed up. A global service's slot is `SERVICE@NODE`. A schedule
   * does not back up such a slot's data unless its place is `Saved`.
   */
  SavedSlots: opt(list(str)),
  LastRestore: opt(JobResult),
  LastCheck: opt(JobResult),
};

/**
 * A snapshot of a volume, as lists show it. A snapshot of several volumes and folders has one entry
 * for each, with the same id.
 */
export interface Snapshot {
  readonly ID: string;
  readonly Volume: string;
  /**
   * Host name of the node that held the data; absent if an older version of fleet made the
   * snapshot.
   */
  readonly Node?: string;
  /** The other volumes and folders in the snapshot. */
  readonly With?: readonly string[];
  /** The slots that used the data; absent if an older version of fleet made the snapshot. */
  readonly Slots?: readonly string[];
  /** Whether another cluster made the snapshot. */
  readonly Foreign?: boolean;
  readonly Time: string;
  /** Size of the data; only known with restic 0.17 or newer. */
  readonly Bytes?: number;
}

/** One volume or folder of a restore. */
export const RestorePart = obj({
  Name: str,
  /** Absent for data that was set aside. */
  Snapshot: opt(str),
  /** When the snapshot was taken, or the data was set aside. */
  Time: str,
  /** The slots that use the data afterwards. */
  Slots: list(str),
});
export type RestorePart = Infer<typeof RestorePart>;

/** Data that one job restores on one node. */
export interface PlannedRestore {
  readonly NodeID: string;
  readonly Node: string;
  /** Sorted by name. */
  readonly Parts: readonly RestorePart[];
  readonly Warnings: readonly string[];
}

/** Whether the slot is a replica's, such as `db.2`, and not a global service's. */
export const isReplica = (slot: string): boolean => /\.\d+$/.test(slot);

/**
 * Compares the users of two sets of data under one name.
 * - `same`: a replica uses both, so one is an older state of the other.
 * - `sibling`: they belong to different replicas of one service.
 * - `unknown`: the slots do not tell.
 */
export function kinship(
  a: readonly string[],
  b: readonly string[],
): "same" | "sibling" | "unknown" {
  const serviceOf = (slot: string) => slot.slice(0, slot.lastIndexOf("."));
  const [own, services] = [a.filter(isReplica), new Set(b.filter(isReplica).map(serviceOf))];
  const common = Map.groupBy(own.filter((slot) => services.has(serviceOf(slot))), serviceOf);
  if (common.size === 0) return "unknown";
  const isSame = [...common.values()].every((slots) => slots.some((slot) => b.includes(slot)));
  return isSame ? "same" : "sibling";
}

/**
 * The start of the error message for a locked repository. The rest of the message names the process
 * that holds the lock and the machine that the process runs on.
 */
export const LOCKED_WORDS = "another run uses the repository";

const SNAPSHOT = /^[0-9a-f]{8,64}$/;
export const isSnapshotId = (text: string): boolean => SNAPSHOT.test(text);

/** Service and container labels that run hook commands or pause containers around a backup. */
const BACKUP_LABELS = {
  before: "io.fleet.backup.before",
  after: "io.fleet.backup.after",
  user: "io.fleet.backup.user",
  stop: "io.fleet.backup.stop",
} as const;
/**
 * The equivalent labels of docker-volume-backup. They are supported so that its users can keep
 * their labels.
 */
const OTHER_LABELS = {
  before: "docker-volume-backup.archive-pre",
  after: "docker-volume-backup.archive-post",
  stored: "docker-volume-backup.copy-post",
  execLabel: "docker-volume-backup.exec-label",
  stop: "docker-volume-backup.stop-during-backup",
} as const;

type Labels = Readonly<Record<string, string>>;

/** The labels that concern backups, in the spelling that all nodes know. */
export function backupLabels(all: Labels): Record<string, string> {
  const known = [...Object.values(BACKUP_LABELS), ...Object.values(OTHER_LABELS)];
  const matters = (name: string) => known.some((label) => name.startsWith(label));
  return Object.fromEntries(
    Object.entries(withFirstSpellings(all)).filter(([name]) => matters(name)),
  );
}

/** Whether a service's tasks must be stopped while a backup reads their data. */
export const stopsForBackup = (all: Labels): boolean =>
  ownLabel(all, BACKUP_LABELS.stop) === "true" || all[OTHER_LABELS.stop] === "true";

/** A command that runs in a container around a backup. */
export interface ContainerCommand {
  /** A shell command line if `shell` is true; otherwise a program and its arguments. */
  readonly line: string;
  readonly shell: boolean;
  readonly user?: string;
}

export type CommandMoment = "before" | "after" | "stored";

/**
 * The hook commands that a container's labels define for one stage of a backup, such as `before`.
 */
export function commandsAt(
  moment: CommandMoment,
  all: Labels,
  execLabel?: string,
): ContainerCommand[] {
  const commands: ContainerCommand[] = [];
  const own = moment === "stored" ? undefined : ownLabel(all, BACKUP_LABELS[moment]);
  const ownUser = ownLabel(all, BACKUP_LABELS.user);
  if (own) commands.push({ line: own, shell: true, ...(ownUser ? { user: ownUser } : {}) });
  const other = all[OTHER_LABELS[moment]];
  const user = all[`${OTHER_LABELS[moment]}.user`];
  const isMeant = execLabel === undefined || all[OTHER_LABELS.execLabel] === execLabel;
  if (other && isMeant) commands.push({ line: other, shell: false, ...(user ? { user } : {}) });
  return commands;
}

const MAX_VARIABLES = 50;
/**
 * The environment variables that users may set for restic: storage credentials and proxy settings.
 * Others are refused, because they could make restic start programs or load libraries.
 */
const VARIABLE =
  /^((AWS|B2|AZURE|GOOGLE|OS|ST)_[A-Z0-9_]+|RESTIC_REST_(USERNAME|PASSWORD)|(HTTPS?|NO)_PROXY)$/;

/**
 * Accepted formats of a repository address. A host name must not begin with a dash, and an rclone
 * remote must not include options. Such a host name or remote could make restic run arbitrary
 * programs.
 */
const STORAGES = [
  /^\//,
  /^sftp:(\/\/)?(\w[^@/]*@)?[\w.[][^@]*$/,
  /^(rest|s3|b2|azure|gs|swift):./,
  /^rclone:[\w.+@-]+:/,
];

/** @throws FleetError invalid */
export function checkRepository(url: string, env: Labels): void {
  const isKnown = STORAGES.some((storage) => storage.test(url));
  if (!isKnown || /[\s\p{Cc}]/u.test(url)) {
    throw new FleetError(
      "invalid",
      `"${
        shownUrl(url)
      }" is not a backup repository: write /FOLDER, sftp:USER@HOST:/FOLDER, s3:https://HOST/BUCKET or rest:https://HOST/`,
    );
  }
  const names = Object.keys(env);
  const wrong = names.find((name) => !VARIABLE.test(name));
  if (wrong !== undefined) {
    throw new FleetError(
      "invalid",
      `variable ${wrong} is not accepted: only those with a storage's keys are, such as AWS_ACCESS_KEY_ID`,
    );
  }
  if (names.length > MAX_VARIABLES) {
    throw new FleetError("invalid", `a repository has at most ${MAX_VARIABLES} variables`);
  }
}

/** The address of a repository, with any embedded password replaced by `***`. */
export const shownUrl = (url: string): string => url.replace(/(:\/\/[^:/]*):[^/]*@/, "$1:***@");
