/**
 * Chooses the backups for a restore of everything, which cannot ask about each app. It goes back to
 * the last good backup, unless the app has lived with the loss for so long that more would be lost.
 */
import { type DataLoss, LOSS_TEXTS } from "@/src/model/data/data_loss.ts";
import { commonMounts, dataTitle, isScratch } from "@/src/model/data/task_data.ts";
import { minuteText, timeMs } from "@/src/model/meta.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import type { View } from "@/src/model/view.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { lossText, unusual } from "../../records/model/losses.ts";
import { backupIdOf, isOfSameData, lacks, type Snapshot } from "../../records/model/snapshot.ts";
import { awaitsProjectFile } from "../../jobs/core/restored_data.ts";

/** The most writes that are given up for lost files. It spans two weekly backups. */
const MAX_WAY_BACK_MS = 8 * 24 * 3_600_000;

/**
 * Leaves out the damaged backups, and those that follow a recent loss. Data that no other backup
 * has stays in the list.
 * @param ranked the preferred snapshots come first
 */
export function withoutBadBackups(view: View, ranked: readonly Snapshot[]): Snapshot[] {
  const whole = withoutBackups(ranked, ({ Damaged }) => Boolean(Damaged));
  const losses = newestOfEachData(whole).flatMap((newest) =>
    unusual(newest.Lost).filter((loss) => isWorthGoingBack(view, loss, newest, whole))
  );
  return withoutBackups(whole, (snapshot) => losses.some((loss) => lacks(snapshot, loss)));
}

/** Leaves out all snapshots of each backup that has a bad one. */
function withoutBackups(
  snapshots: readonly Snapshot[],
  isBad: (snapshot: Snapshot) => boolean,
): Snapshot[] {
  const badIds = new Set(snapshots.filter(isBad).map(backupIdOf));
  const isGood = (snapshot: Snapshot) => !badIds.has(backupIdOf(snapshot));
  const goodByName = Map.groupBy(snapshots.filter(isGood), ({ Volume }) => Volume);
  return snapshots.filter((snapshot) =>
    isGood(snapshot) ||
    !goodByName.get(snapshot.Volume)?.some((other) => isOfSameData(other, snapshot))
  );
}

function newestOfEachData(ranked: readonly Snapshot[]): Snapshot[] {
  return [...Map.groupBy(ranked, ({ Volume }) => Volume).values()].flatMap((ofName) =>
    ofName.filter((snapshot) => ofName.find((other) => isOfSameData(other, snapshot)) === snapshot)
  );
}

function isWorthGoingBack(
  view: View,
  loss: DataLoss,
  newest: Snapshot,
  snapshots: readonly Snapshot[],
): boolean {
  if (loss.IsSlight || isCache(view, loss.Name)) return false;
  if (!snapshots.some(({ ID }) => ID === loss.Good)) return false;
  if (timeMs(newest.Time) - timeMs(loss.GoodAt) <= MAX_WAY_BACK_MS) return true;
  // A backup without any content has no writes to give up.
  return snapshots.filter((other) => backupIdOf(other) === backupIdOf(newest))
    .every((snapshot) => snapshot.IsEmpty || isOfProjectFile(view, snapshot));
}

/** Such a snapshot has no slots, except while a recovery awaits it. */
const isOfProjectFile = (view: View, { Stack, Slots, Volume }: Snapshot): boolean =>
  Stack !== undefined && (!Slots || awaitsProjectFile(view.get("volume", Volume)));

/** Whether all services mount the data as a cache or a temporary folder. */
export function isCache(view: View, name: string): boolean {
  const mounts = servicesMounting(view, name)
    .flatMap(({ Spec }) => commonMounts(Spec.TaskTemplate))
    .filter((mount) => mount.name === name);
  return mounts.length > 0 && mounts.every(isScratch);
}

/** Says why a restore of everything has passed over the newest backup of the snapshot's data. */
export function passedOverNotes(taken: Snapshot, ranked: readonly Snapshot[]): string[] {
  const newest = ranked.find((other) => isOfSameData(other, taken));
  if (!newest || newest.ID === taken.ID) return [];
  const title = taken.Stack ?? dataTitle(taken.Volume);
  const choice = `${title} gets its last good backup, of ${minuteText(taken.Time)}`;
  if (newest.Damaged) return [`${choice}, because backup ${backupIdOf(newest)} is damaged`];
  const command = newest.Stack === undefined
    ? `fleet volume restore --snapshot ${newest.ID} ${shellWord(newest.Volume)}`
    : `fleet stack restore --backup ${newest.Moment} ${newest.Stack}`;
  return unusual(newest.Lost).filter((loss) => !lacks(taken, loss)).map(({ Name, Kind }) =>
    `${choice}, because ${dataTitle(Name)} ${
      LOSS_TEXTS[Kind]
    } afterwards: ${command} takes the newest, of ${minuteText(newest.Time)}`
  );
}

/** Says that an older snapshot has data which this one has lost. */
export function lossWarning(loss: DataLoss): string {
  const command = `fleet volume restore --snapshot ${loss.Good} ${shellWord(loss.Name)}`;
  return `${lossText(loss)}: ${command} brings that back`;
}
