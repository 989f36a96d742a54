/**
 * The calls with which the leader asks a node to check the backup repository, to repair it, and to
 * delete the snapshots that stay damaged.
 */
import { bool, type Infer, list, obj, oneOf, opt, str, uint } from "@/src/model/json.ts";
import { callTable, noAnswer, UNLIMITED } from "@/src/model/calls/node_call.ts";
import { BackupSubject } from "../repository/model/backup_calls.ts";
import { Time } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { BackupOwner, Damage, RepositoryCheck } from "../records/model/repository_check.ts";

/** What a node needs to open the repository. */
const credentials = {
  access: BackupSubject.entries.access,
  /** The person's password. Only managers get it. */
  password: opt(str),
};

/** The request for one check. */
const Inspection = obj({
  ...credentials,
  /** The time that the result gets. It covers all backups from before this time. */
  at: Time,
  /** How much data is read back. `share` reads the subset that is due on one day. */
  read: oneOf(["nothing", "share", "all"]),
  /** The most data that checks read in a day, if a person has set that. */
  dailyBytes: opt(uint),
  /** The result of the last check. */
  known: opt(RepositoryCheck),
  /** Backups that must be there, unless their stacks or volumes have newer ones. */
  expected: list(obj({ ...BackupOwner.entries, ID: str, Time: str })),
  /** Set for the check that directly follows a repair. */
  isAfterRepair: opt(bool),
});
export type Inspection = Infer<typeof Inspection>;

/** `isPacked` sends all arguments as one JSON text. */
const longRunning = {
  isPacked: true,
  timeoutMs: UNLIMITED,
} as const;

export const CHECK_CALLS = callTable({
  /** Checks the repository. It changes nothing, and takes no lock. */
  "backup-inspect": { ...longRunning, args: Inspection, answer: RepositoryCheck },
  /** Takes lost data out of restic's index, so that the next backup stores it again. */
  "backup-repair": {
    ...longRunning,
    args: obj({ ...credentials, damage: Damage }),
    answer: noAnswer,
  },
  /**
   * Deletes `damaged` snapshots. A backup of people's data is deleted only if it is also in
   * `given`, which lists the backups that a person has given up.
   */
  "backup-forget": {
    ...longRunning,
    args: obj({ access: credentials.access, damaged: list(str), given: list(str) }),
    answer: noAnswer,
  },
});
