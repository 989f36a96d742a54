/**
 * Decides which backups the `--keep-…` rules keep, with the meaning that `restic forget` gives
 * them. restic can only apply them to snapshots with the same host, paths or tags, but one volume's
 * history can mix snapshots of that volume alone with snapshots of several volumes.
 */
import { timeMs } from "@/src/model/meta.ts";
import type { KeepRules } from "@/src/model/data/volume_backup.ts";

/**
 * For each rule, the period that a time such as `2026-11-20T03:00:05+01:00` lies in, in the zone of
 * that time. For `Daily` it is `2026-11-20`. For `Last`, each snapshot is a period of its own.
 */
const PERIODS: Readonly<Record<keyof KeepRules, (time: string, index: number) => string>> = {
  Last: (_, index) => String(index),
  Hourly: (time) => time.slice(0, 13),
  Daily: (time) => time.slice(0, 10),
  Weekly: (time) => {
    const { yearOfWeek, weekOfYear } = Temporal.PlainDate.from(time.slice(0, 10));
    return `${yearOfWeek} ${weekOfYear}`;
  },
  Monthly: (time) => time.slice(0, 7),
  Yearly: (time) => time.slice(0, 4),
};

/**
 * A backup is "by hand" if a person has started it. If any rule other than `Last` is set, up to
 * `MAX_SPARED` such backups stay for `SPARED_MS`, whatever the rules say.
 */
const MAX_SPARED = 10;
const SPARED_MS = 7 * 24 * 3_600_000;

/**
 * The backups that stay. People often make backups by hand just before and just after an accident,
 * and fleet cannot see every accident in the files. A backup from after it must not push out the
 * good ones. So the rules are also applied to the scheduled backups alone, and recent backups by
 * hand stay.
 */
export function keptBackups<T extends { readonly time: string }>(
  backups: readonly T[],
  keep: KeepRules,
  isByHand: (backup: T) => boolean,
): Set<T> {
  const newestFirst = backups.toSorted((a, b) => timeMs(b.time) - timeMs(a.time));
  const scheduled = backups.filter((backup) => !isByHand(backup));
  const hasPeriods = Object.entries(keep).some(([rule, count]) => rule !== "Last" && count > 0);
  // Age is measured from the newest backup, not from the present.
  const isRecent = ({ time }: T) => timeMs(newestFirst[0]!.time) - timeMs(time) < SPARED_MS;
  const spared = hasPeriods
    ? newestFirst.filter(isByHand).filter(isRecent).slice(0, MAX_SPARED)
    : [];
  return new Set([...keptByRules(backups, keep), ...keptByRules(scheduled, keep), ...spared]);
}

/** A rule keeps the newest snapshot of each of its last periods. Without any rule, all stay. */
export function keptByRules<T extends { readonly time: string }>(
  snapshots: readonly T[],
  keep: KeepRules,
): Set<T> {
  const rules = Object.entries(keep).filter(([, count]) => count > 0);
  if (rules.length === 0) return new Set(snapshots);
  const newestFirst = snapshots.toSorted((a, b) => timeMs(b.time) - timeMs(a.time));
  return new Set(rules.flatMap(([rule, count]) => {
    const periodOf = PERIODS[rule as keyof KeepRules];
    const periods = Map.groupBy(newestFirst, ({ time }, index) => periodOf(time, index));
    return [...periods.values()].slice(0, count).map(([newest]) => newest!);
  }));
}
