/**
 * Decides which app is proven next, without being asked. A proof follows a backup, because the owner
 * has chosen that hour as a quiet one.
 */
import { runningJobs } from "@/src/core/control/jobs.ts";
import { timeMs } from "@/src/model/meta.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { gigabytes } from "@/src/base/quantities.ts";
import { DAILY_BYTES, DAY_MS } from "@/src/features/backups/checks/core/read_rounds.ts";
import {
  currentCheck,
  storedChecks,
} from "@/src/features/backups/records/model/repository_check.ts";
import {
  backupsOfAllStacks,
  lastProofs,
  NEVER,
  type StackBackups,
} from "@/src/features/backups/records/model/stack_backup.ts";
import { planOf } from "@/src/features/backups/schedules/core/stack_schedules.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { turnsProofsOff } from "./own_checks.ts";

const HOUR_MS = 3_600_000;
/** These two are a little less than a week and a day, because nightly backups vary in time. */
const PERIOD_MS = 7 * DAY_MS - 4 * HOUR_MS;
const RETRY_MS = DAY_MS - 4 * HOUR_MS;
/** A proof follows a backup within this time, or else waits for the next one. */
const FRESH_MS = 6 * HOUR_MS;
/** After this time without a proof, an app with rare backups is proven at any hour. */
const OVERDUE_MS = 9 * DAY_MS;
/** Proofs get this fraction of the checks' daily limit on reading. */
const FRACTION_OF_LIMIT = 0.5;

const dailyBytesOf = (view: View): number =>
  FRACTION_OF_LIMIT * (storedChecks(view)?.DailyBytes ?? DAILY_BYTES);

/** Whether the app runs, has a backup schedule, and has not turned its proofs off. */
function getsProofs(view: View, stack: string): boolean {
  const { Schedule = NEVER } = planOf(view, stack) ?? {};
  if (Schedule === NEVER) return false;
  const services = servicesOf(view, stack);
  return services.length > 0 && !services.some(({ Spec }) => turnsProofsOff(Spec));
}

/** The app whose proof should start now. The one that has waited longest comes first. */
export function dueProof(view: View, nowMs: number): string | undefined {
  if (!clusterOf(view)?.BackupRepository) return undefined;
  const due = backupsOfAllStacks(view)
    .filter((record) => isDue(record, nowMs) && getsProofs(view, record.ID))
    .sort((a, b) => timeMs(a.LastProof?.At) - timeMs(b.LastProof?.At) || (a.ID < b.ID ? -1 : 1));
  return due.length > 0 && isQuiet(view, nowMs) ? due[0]!.ID : undefined;
}

function isDue(record: StackBackups, nowMs: number): boolean {
  const { GoodBackup, LastProof, FailedProof, CreatedAt } = record;
  if (!GoodBackup?.Backup || GoodBackup.WasDown) return false;
  const isFresh = nowMs - timeMs(GoodBackup.At) < FRESH_MS;
  // A person who has just set backups up is still changing the app.
  if (!LastProof) return isFresh && nowMs - timeMs(CreatedAt) >= RETRY_MS;
  const sinceMs = nowMs - timeMs(LastProof.At);
  // The next backup may mend a failure, which ends its alert.
  const needsRetry = FailedProof !== undefined || LastProof.Outcome === "interrupted";
  return sinceMs >= OVERDUE_MS || (isFresh && sinceMs >= (needsRetry ? RETRY_MS : PERIOD_MS));
}

/** Whether no job runs, the repository is sound, and the limit on reading allows another proof. */
function isQuiet(view: View, nowMs: number): boolean {
  const damage = currentCheck(view)?.Damage;
  if (damage && !damage.IsRepaired) return false;
  if (storedChecks(view)?.Request || runningJobs(view).length > 0) return false;
  return readingRestsUntilMs(view) <= nowMs;
}

/** Each proof uses up the limit for a while. One day's worth may be read without a rest. */
function readingRestsUntilMs(view: View): number {
  const dailyBytes = dailyBytesOf(view);
  if (dailyBytes === 0) return 0;
  const usedUntilMs = lastProofs(view).sort((a, b) => timeMs(a.At) - timeMs(b.At)).reduce(
    (untilMs, { At, ReadBytes = 0 }) =>
      Math.max(untilMs, timeMs(At)) + DAY_MS * ReadBytes / dailyBytes,
    0,
  );
  return usedUntilMs - DAY_MS;
}

/** Why a scheduled proof must not read a backup of this size. Undefined if it may. */
export function whyTooLarge(view: View, bytes: number): string | undefined {
  const weeklyBytes = 7 * dailyBytesOf(view);
  if (weeklyBytes === 0) return "the daily limit of checks allows no reading";
  if (bytes <= weeklyBytes) return undefined;
  return `its ${gigabytes(bytes)} are more than the daily limit of checks allows in a week`;
}
