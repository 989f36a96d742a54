/**
 * The stored results of the backup repository's checks, and what they say about a single backup.
 */
import { bool, type Infer, int, list, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { metaFields, timeMs } from "@/src/model/meta.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { BackupCheck } from "@/src/model/data/volume_backup.ts";

/** The id of the only object in the table `check`. */
export const CHECKS = "repository";
/**
 * The lists of a {@link Damage} end here. If the list of snapshots is full, all backups of the
 * affected stacks and volumes count as damaged, except the newest whole one of each. `subjects`
 * limits the list `Affected`, and `backups` limits the ids in each of its entries.
 */
export const MAX_DAMAGED = { files: 300, snapshots: 4_000, subjects: 100, backups: 5 } as const;

/** A damaged file of the repository. A pack holds data, and the index says which pack has what. */
const BadFile = obj({
  Kind: oneOf(["pack", "index", "snapshot", "key", "lock"]),
  /** restic's name of the file. */
  ID: str,
  /** `cut` means that the file has the wrong size. `changed` also stands for an unreadable file. */
  Flaw: oneOf(["missing", "cut", "changed"]),
});
export type BadFile = Infer<typeof BadFile>;

/**
 * What some backups are of. `cluster` stands for the cluster's own data, with the `Name` "state" or
 * "images". `other` stands for snapshots that another cluster or program has made.
 */
export const BackupOwner = obj({ Of: oneOf(["stack", "volume", "cluster", "other"]), Name: str });
export type BackupOwner = Infer<typeof BackupOwner>;

/** The damaged backups of one owner. */
const DamagedBackups = obj({
  ...BackupOwner.entries,
  Count: int,
  /** The ids of the newest ones. */
  Backups: list(str),
  /** The owner's newest backup without known damage. */
  Whole: opt(obj({ ID: str, Time: str })),
});
export type DamagedBackups = Infer<typeof DamagedBackups>;

export const Damage = obj({
  Files: list(BadFile),
  /** The short ids of all damaged snapshots, and of the stacks' backups that need one of them. */
  Snapshots: list(str),
  /** An entry for each stack, volume or other owner with a damaged backup. */
  Affected: list(DamagedBackups),
  /**
   * Set if the person's password no longer opens the repository. A recovery needs that password.
   */
  LacksKey: opt(bool),
  /**
   * Set if no repair is needed any more: only these backups are damaged, and new ones are whole.
   */
  IsRepaired: opt(bool),
});
export type Damage = Infer<typeof Damage>;

/**
 * The progress in reading all data back once, which takes days. The data is divided into `Shares`
 * equal fractions, usually one for each day, and `Done` of them were read.
 */
const ReadRound = obj({
  StartedAt: str,
  Shares: int,
  Done: int,
  /** When the last subset was read, and the repository's size at that time. */
  LastAt: str,
  Bytes: int,
});
export type ReadRound = Infer<typeof ReadRound>;

/** The short ids of each owner's backups. The next check reports those that have vanished. */
const Inventory = list(obj({ ...BackupOwner.entries, Backups: list(str) }));
export type Inventory = Infer<typeof Inventory>;

/** The result of the last check of one repository. */
export const RepositoryCheck = obj({
  /** restic's id of the repository. */
  ID: str,
  /** The check has looked for all files of the backups from before this time. */
  CheckedAt: str,
  /** The start of the last round that has ended. It has read the data of all earlier backups. */
  ReadAt: opt(str),
  Round: opt(ReadRound),
  Damage: opt(Damage),
  /** The backups of data that a check has seen, and that fleet has not removed since. */
  Inventory: opt(Inventory),
});
export type RepositoryCheck = Infer<typeof RepositoryCheck>;

/**
 * A person's request. `read` is a check that reads all data. `forget` is a repair that also deletes
 * the backups in `Forget` if they stay damaged.
 */
const CheckRequest = obj({
  ID: str,
  Kind: oneOf(["read", "repair", "forget"]),
  Forget: opt(list(str)),
});
export type CheckRequest = Infer<typeof CheckRequest>;

/** The only object of the table `check`. */
export const Checks = obj({
  ...metaFields,
  /** The most data that checks read in a day, if a person has set that. */
  DailyBytes: opt(int),
  /** What a person has asked for. A new leader begins it again. */
  Request: opt(CheckRequest),
  /** How the request with this id has ended. Without `Problem`, it was carried out. */
  Answer: opt(obj({ ID: str, Problem: opt(str) })),
  /** When the last check began. */
  TriedAt: opt(str),
  /** Why the last check came to no result. Damage is a result, and is not noted here. */
  Failure: opt(str),
  /** The last result for each repository. The repository that was checked last comes first. */
  Repositories: list(RepositoryCheck),
});
export type Checks = Infer<typeof Checks>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    check: Checks;
  }
}

export const storedChecks = (view: View): Checks | undefined => view.get("check", CHECKS);

/** The record of the repository that the cluster uses now. */
export function currentCheck(view: View): RepositoryCheck | undefined {
  return checkOf(view, clusterOf(view)?.BackupRepository?.ID);
}

/** The record of the repository with this id. */
export const checkOf = (view: View, id: string | undefined): RepositoryCheck | undefined =>
  view.get("check", CHECKS)?.Repositories.find(({ ID }) => ID === id);

/** Whether a check has failed or found damage, so that nobody may call the backups up to date. */
export const areBackupsInDoubt = (view: View): boolean =>
  !!(view.get("check", CHECKS)?.Failure ?? currentCheck(view)?.Damage);

/** The API's answer about checks. `Last` is the result for the present repository. */
export interface CheckStatus extends Pick<Checks, "DailyBytes" | "Request" | "Answer" | "Failure"> {
  readonly Last?: RepositoryCheck;
}

/** A backup of a stack or a volume, as lists show it. */
export interface CheckedBackup {
  readonly ID: string;
  readonly Time: string;
  readonly Stack?: string | undefined;
  /** If the snapshot belongs to the backup of a whole stack, the id of that backup. */
  readonly Moment?: string | undefined;
  readonly Volume?: string | undefined;
  /** Whether another cluster has made it. */
  readonly Foreign?: boolean | undefined;
}

/**
 * Whether the backup may be damaged although `damage.Snapshots` does not name it. That is possible
 * only if this list is full.
 */
function mayBeUnnamed(damage: Damage, backup: CheckedBackup): boolean {
  if (damage.Snapshots.length < MAX_DAMAGED.snapshots) return false;
  const ownerKind = backup.Stack === undefined ? "volume" : "stack";
  const ownerName = backup.Stack ?? backup.Volume;
  if (backup.Foreign || ownerName === undefined) return true;
  const owner = damage.Affected.find(({ Of, Name }) => Of === ownerKind && Name === ownerName);
  // The list of owners can be full too.
  if (!owner) return damage.Affected.length >= MAX_DAMAGED.subjects;
  return owner.Whole?.ID !== (backup.Moment ?? backup.ID);
}

/** What the last check says about one backup. */
export function backupCheck(
  check: RepositoryCheck | undefined,
  backup: CheckedBackup,
): BackupCheck {
  if (!check) return {};
  const { CheckedAt, ReadAt, Damage: damage } = check;
  if (damage?.Snapshots.includes(backup.ID)) return { CheckedAt, Damaged: true };
  const isCovered = timeMs(backup.Time) <= timeMs(CheckedAt);
  if (!isCovered) return {};
  if (damage && mayBeUnnamed(damage, backup)) return { CheckedAt, Damaged: true };
  if (ReadAt && timeMs(backup.Time) <= timeMs(ReadAt)) return { CheckedAt, ReadAt };
  return { CheckedAt };
}
