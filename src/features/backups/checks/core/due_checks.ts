/**
 * Decides when the leader has the backup repository checked, and which backups the check must find.
 * A check follows each batch of backups and each failed restore, and runs daily without them.
 */
import { goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import { timeMs } from "@/src/model/meta.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { newestBackup } from "../../records/model/stack_backup.ts";
import { backedUp } from "../../schedules/core/stack_schedules.ts";
import type { Inspection } from "../check_calls.model.ts";
import { CHECKS, currentCheck } from "../../records/model/repository_check.ts";
import { DAY_MS } from "./read_rounds.ts";
import { jobsOfKind } from "@/src/model/job.ts";

/** A check that has failed to come to any result is repeated after this time. */
const RETRY_MS = 60 * 60_000;
/** Without backups, a check runs this often. It is over a day, so nightly backups come first. */
const PERIOD_MS = DAY_MS + 60 * 60_000;
const MAX_EXPECTED = 500;

type ExpectedBackup = Inspection["expected"][number];

/** The latest of these times; 0 without any. */
export function latestMs(times: readonly (string | undefined)[]): number {
  return times.reduce((latest, time) => Math.max(latest, timeMs(time)), 0);
}

/** When the oldest running or waiting backup was ordered; Infinity without one. */
export function backupsSinceMs(view: View): number {
  const backups = jobsOfKind(view, ["backup"]);
  return Math.min(...backups.map(({ StartedAt }) => timeMs(StartedAt)));
}

/** Whether any backup is running or waiting. */
export const hasPendingBackups = (view: View): boolean => backupsSinceMs(view) < Infinity;

/** Due times that are before and after every real time. */
const AT_ONCE = 0;
const NEVER = Infinity;

/** When the next check is due. A person's request is due `AT_ONCE`. */
export function checkDueMs(view: View): number {
  const repository = clusterOf(view)?.BackupRepository;
  const checks = view.get("check", CHECKS);
  if (checks?.Request) return AT_ONCE;
  if (!repository) return NEVER;

  const { regularMs, changedMs, coveredMs } = checks?.Failure
    ? timesAfterFailure(view, timeMs(checks.TriedAt), timeMs(repository.CreatedAt))
    : usualTimes(view, timeMs(checks?.TriedAt), timeMs(repository.CreatedAt));
  // The check waits until no backup runs or waits, so that one check covers them all. If backups
  // never pause, it waits only for a day.
  if (hasPendingBackups(view)) return regularMs + DAY_MS;
  const hasChangedSinceCheck = changedMs > coveredMs;
  return hasChangedSinceCheck ? Math.min(changedMs, regularMs) : regularMs;
}

interface CheckTimes {
  /** When the next check is due if nothing changes in the repository. */
  readonly regularMs: number;
  /** When the repository has last changed. */
  readonly changedMs: number;
  /** Changes until this time need no further check. */
  readonly coveredMs: number;
}

/** `triedMs` is 0 before the first check, whose wait begins when the repository is set. */
function usualTimes(view: View, triedMs: number, repositorySetMs: number): CheckTimes {
  return {
    regularMs: (triedMs || repositorySetMs) + PERIOD_MS,
    changedMs: lastUseMs(view),
    coveredMs: timeMs(currentCheck(view)?.CheckedAt),
  };
}

function timesAfterFailure(view: View, triedMs: number, repositorySetMs: number): CheckTimes {
  return {
    regularMs: (triedMs || repositorySetMs) + RETRY_MS,
    // Setting the repository again counts as a change, because a person may have mended it that way.
    changedMs: Math.max(lastUseMs(view), repositorySetMs),
    coveredMs: triedMs,
  };
}

/** The time of the last backup or failed restore. A failure counts, because it may mean damage. */
function lastUseMs(view: View): number {
  const volumesAndStacks = [...view.all("volume"), ...view.all("backup")];
  const times = volumesAndStacks.flatMap(({ LastBackup, LastRestore }) =>
    LastRestore?.Problem === undefined ? [LastBackup?.At] : [LastBackup?.At, LastRestore.At]
  );
  return latestMs(times);
}

/** The newest backup of each stack and volume, if it was written to the present repository. */
export function expectedBackups(view: View): ExpectedBackup[] {
  const repositoryId = clusterOf(view)?.BackupRepository?.ID;
  if (repositoryId === undefined) return [];
  const expected: ExpectedBackup[] = [];
  for (const stack of backedUp(view)) {
    const backup = newestBackup(view, stack);
    // `Backup` is the backup's id in the repository, and is absent if the job has saved nothing.
    if (!backup?.Backup || backup.Repository !== repositoryId) continue;
    expected.push({ Of: "stack", Name: stack, ID: backup.Backup, Time: backup.At ?? "" });
  }
  for (const volume of view.all("volume")) {
    const backup = goodBackup(volume);
    // A volume that was saved with its stack is covered by the stack's entry.
    if (!backup?.Snapshot || backup.Stack || backup.Repository !== repositoryId) continue;
    expected.push({ Of: "volume", Name: volume.ID, ID: backup.Snapshot, Time: backup.At ?? "" });
  }
  return expected.slice(0, MAX_EXPECTED);
}
