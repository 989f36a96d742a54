/**
 * The warnings about a task that runs with imperfect data: it started without its newest data or
 * from a standby copy, or its data has gone since.
 */
import { shellWord } from "../../../base/shell_words.ts";
import { dataNames, dataTitle } from "../../../model/data/task_data.ts";
import type { Volume, VolumePlace } from "../../../model/data/volume.ts";
import { timeMs } from "../../../model/meta.ts";
import type { Task } from "../../../model/tasks/task.ts";
import { sentenceOf, type Wait } from "../../../model/tasks/wait.ts";
import type { View } from "../../../model/view.ts";
import { goodBackup } from "../jobs/backup_state.ts";
import { placeOn } from "../location/places.ts";
import { nameOfPlace } from "./phrases.ts";

/** A flaw in a running task's data. */
interface Flaw extends Pick<Wait, "Problem" | "Command"> {
  /** Set if `Command` moves the newer data here. */
  readonly isMove?: true;
  /** Set if the task has the copy of a failover, which is the best data that there is. */
  readonly isCopy?: true;
}

/** Like {@link dataFlaw}, as one sentence. */
export function dataNote(view: View, task: Task): string | undefined {
  const flaw = dataFlaw(view, task);
  return flaw && sentenceOf(flaw);
}

/**
 * Returns a warning if a running task started without its newest data, or from a copy, or if its
 * data has gone. Otherwise returns undefined.
 */
export function dataFlaw(view: View, task: Task): Flaw | undefined {
  if (task.NodeID === undefined || task.Status.State !== "running") return undefined;
  const flaws = dataNames(task).flatMap((name) => {
    const volume = view.get("volume", name);
    const place = placeOn(volume, task.NodeID!);
    return (place && flawOfPlace(view, volume!, place)) ?? [];
  });
  return flaws.find(({ isCopy }) => !isCopy) ?? flaws[0];
}

const timeWithSeconds = (time: string) => `${time.slice(0, 19).replace("T", " ")} UTC`;

function flawOfPlace(view: View, volume: Volume, place: VolumePlace): Flaw | undefined {
  const title = dataTitle(volume.ID);
  // `NewerOn` is the id of the node with the data that the task should have used.
  const newer = placeOn(volume, place.NewerOn ?? "");
  if (newer) return startedWithoutData(view, volume, { place, newer });
  if (place.Revived) {
    return { Problem: `started with older data of ${title}, which earlier tasks had left behind` };
  }
  if (place.Unmounted) return { Problem: `${title} is missing: mount ${place.Unmounted} again` };
  if (place.Other) {
    const Problem = `${title} was replaced by other data, which the next task needs consent for`;
    return { Problem, Command: `fleet volume reset ${shellWord(volume.ID)}` };
  }
  if (place.GoneAt) {
    return withRestoreAdvice(volume, `${title} is missing since ${timeWithSeconds(place.GoneAt)}`);
  }
  return place.FromCopy && { ...startedFromCopy(view, volume, place.FromCopy), isCopy: true };
}

/** The task runs on `place`, although the data that it should have used is at `newer`. */
function startedWithoutData(
  view: View,
  volume: Volume,
  { place, newer }: { readonly place: VolumePlace; readonly newer: VolumePlace },
): Flaw {
  const from = nameOfPlace(view, newer);
  const Problem = `started without the data of ${dataTitle(volume.ID)}, which is on ${from}`;
  const state = view.get("node", newer.NodeID)?.Status.State ?? "removed";
  if (state !== "ready") return withRestoreAdvice(volume, `${Problem} (${state})`);
  const words = [from, volume.ID, nameOfPlace(view, place)].map((word) => shellWord(word));
  return { Problem, Command: `fleet volume move --from ${words.join(" ")}`, isMove: true };
}

/** Offers the newest backup, if there is one. */
function withRestoreAdvice(volume: Volume, Problem: string): Flaw {
  const backup = goodBackup(volume);
  if (!backup) return { Problem };
  return {
    Problem: `${Problem}; the backup of ${timeWithSeconds(backup.At)} replaces the present data`,
    Command: `fleet volume restore ${shellWord(volume.ID)}`,
  };
}

/**
 * Says how much a failover may have lost: the writes between `At`, when the copy was made, and
 * `LostAt`. `MayRunOn` is the id of the lost node while that node may have written even later.
 */
function startedFromCopy(
  view: View,
  volume: Volume,
  { At, LostAt, DownAt, MayRunOn, HasEveryWrite }: NonNullable<VolumePlace["FromCopy"]>,
): Flaw {
  const isCopy = `${dataTitle(volume.ID)} is a copy of ${timeWithSeconds(At)}`;
  if (HasEveryWrite) {
    return { Problem: `${isCopy}, made after its tasks stopped: no write was lost` };
  }
  const lostMs = LostAt === undefined ? -1 : timeMs(LostAt) - timeMs(At);
  if (lostMs < 0) return { Problem: isCopy };
  const losing = (ms: number) => `${isCopy}, so up to ${ageText(ms)} of later changes are lost`;
  // A machine that has died wrote nothing while the failover waited. fleet cannot tell it from one
  // that was only cut off.
  const untilDownMs = DownAt === undefined ? lostMs : timeMs(DownAt) - timeMs(At);
  const hasWaited = untilDownMs >= 0 && ageText(untilDownMs) !== ageText(lostMs);
  if (MayRunOn === undefined) {
    if (!hasWaited) return { Problem: losing(lostMs) };
    return {
      Problem: `${losing(untilDownMs)}, or ${ageText(lostMs)} if its machine only lost its network`,
    };
  }
  const lost = placeOn(volume, MayRunOn);
  const node = lost ? nameOfPlace(view, lost) : "its node";
  return { Problem: `${losing(lostMs)}, or more if ${node} still ran after the failover` };
}

/** Rounds up, because the text is an upper limit. */
function ageText(ms: number): string {
  const seconds = Math.max(1, Math.ceil(ms / 1000));
  return seconds < 600 ? `${seconds} s` : `${Math.ceil(seconds / 60)} min`;
}
