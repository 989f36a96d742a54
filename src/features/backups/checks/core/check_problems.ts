/**
 * What `fleet doctor` and the dashboard say about the checks of the backup repository: the damage
 * that a check has found, checks that fail, or else when the backups were last checked. A check
 * "fails" if it comes to no verdict, as when no node reaches the repository.
 */
import { humanDuration } from "@/src/base/duration.ts";
import { goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import { timeMs } from "@/src/model/meta.ts";
import { type Check, fine } from "@/src/model/problem.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import {
  affectedText,
  damageText,
  damageWayOut,
  READ_ALL,
} from "../../records/model/damage_words.ts";
import {
  CHECKS,
  currentCheck,
  type Damage,
  type RepositoryCheck,
} from "../../records/model/repository_check.ts";
import { latestMs } from "./due_checks.ts";
import { DAY_MS } from "./read_rounds.ts";

/**
 * Failing checks become a warning after this time. It is over a week, so that a disk that is
 * plugged in only once a week causes no warning.
 */
const MAX_UNCHECKED_MS = 8 * DAY_MS;
/** The most stacks and volumes that the problem names. */
const MAX_NAMED_OWNERS = 5;
const ABOUT_CLUSTER = { Subject: "cluster", Page: "#/volumes" };

/** Each of the first three is 0 if it has never happened. */
interface Times {
  /** The time of the newest good backup. */
  readonly savedMs: number;
  /** The time of the last check with a verdict. */
  readonly checkedMs: number;
  /** When the last check began, with or without a verdict. */
  readonly triedMs: number;
  readonly nowMs: number;
}

export function* checkProblems(view: View, nowMs: number): Iterable<Check> {
  if (!clusterOf(view)?.BackupRepository) return;
  const checks = view.get("check", CHECKS);
  const lastCheck = currentCheck(view);
  const times: Times = {
    savedMs: latestMs([...view.all("volume")].map((volume) => goodBackup(volume)?.At)),
    checkedMs: timeMs(lastCheck?.CheckedAt),
    triedMs: timeMs(checks?.TriedAt),
    nowMs,
  };
  if (lastCheck?.Damage) yield damageProblem(lastCheck.Damage);
  if (checks?.Failure) {
    yield failureProblem(checks.Failure, lastCheck, times);
  } else if (!lastCheck?.CheckedAt) {
    if (times.savedMs > 0) yield fine("cluster", "backups are not checked yet");
  } else if (!lastCheck.Damage) {
    yield fine("cluster", passedText(lastCheck, times));
  }
}

function damageProblem(damage: Damage): Check {
  const owners = damage.Affected.slice(0, MAX_NAMED_OWNERS).map(affectedText);
  if (damage.Affected.length > MAX_NAMED_OWNERS) owners.push("and more: see fleet stack backups");
  const affected = owners.length > 0 ? `; affected: ${owners.join("; ")}` : "";
  return {
    ...ABOUT_CLUSTER,
    Kind: "backup-damage",
    Severity: damage.IsRepaired ? "warning" : "error",
    Title: "Backups are damaged",
    Sentence: damageText(damage) + affected,
    WayOut: damageWayOut(damage),
  };
}

function failureProblem(
  failure: string,
  lastCheck: RepositoryCheck | undefined,
  times: Times,
): Check {
  const lastChecked = lastCheck?.CheckedAt
    ? `, and were last checked ${ago(lastCheck.CheckedAt, times.nowMs)}`
    : "";
  return {
    ...ABOUT_CLUSTER,
    Kind: "backup-check",
    Severity: isFailureSerious(times) ? "warning" : "notice",
    Title: "Backups cannot be checked",
    Sentence: `the backups cannot be checked${lastChecked}: ${failure}`,
    WayOut: `mend that, and run ${READ_ALL}`,
  };
}

function isFailureSerious({ savedMs, checkedMs, triedMs, nowMs }: Times): boolean {
  // A backup was saved after the last verdict, and a check has failed after that backup.
  const hasFailedForNewBackup = savedMs > checkedMs && savedMs <= triedMs;
  if (hasFailedForNewBackup) return true;
  return savedMs > 0 && nowMs - checkedMs > MAX_UNCHECKED_MS;
}

function passedText(check: RepositoryCheck, { savedMs, checkedMs, nowMs }: Times): string {
  const when = ago(check.CheckedAt, nowMs);
  const exception = savedMs > checkedMs ? ", but not yet the newest one" : "";
  return `backups were last checked ${when}${exception}; ${readBackText(check, nowMs)}`;
}

/**
 * Checks read the data back over several days, which is a `Round`. `ReadAt` is the start of the
 * last round that has ended. Until there is one, the text gives the progress of the first round.
 */
function readBackText({ ReadAt, Round }: RepositoryCheck, nowMs: number): string {
  if (ReadAt) return `the data of those from ${ago(ReadAt, nowMs)} and earlier was read back`;
  const fraction = Round ? Round.Done / Round.Shares : 0;
  return `${Math.floor(100 * fraction)} % of their data was read back`;
}

function ago(time: string, nowMs: number): string {
  return `${humanDuration(Math.max(0, nowMs - timeMs(time))).toLowerCase()} ago`;
}
