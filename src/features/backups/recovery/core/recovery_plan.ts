/**
 * Decides which awaited data can be restored next. The command line asks again after each round of
 * restores.
 */
import { isFilledBy } from "@/src/core/data/waits/awaited_after_loss.ts";
import type { View } from "@/src/model/view.ts";
import type { AwaitedData } from "@/src/model/data/volume_backup.ts";
import type { RecoveryPlan } from "../recovery.model.ts";
import {
  backupIdOf,
  type PlannedRestore,
  type RestorePart,
  type Snapshot,
} from "../../records/model/snapshot.ts";
import { planRestores } from "../../restore/core/restore_plan.ts";
import { isBeingRestored, reservationOf } from "@/src/core/data/jobs/reservation.ts";
import {
  dataWithoutBackup,
  imagesWithoutBackup,
  type LostData,
  missingNodes,
} from "./recovery_obstacles.ts";
import { withReaders } from "./lost_project_files.ts";
import { MAX_NAMES } from "../../jobs/core/job_checks.ts";
import { unusual } from "../../records/model/losses.ts";
import { isCache, lossWarning, passedOverNotes } from "../../restore/core/last_good.ts";
import { byRank } from "../../restore/core/snapshot_ranking.ts";
import { partialWarning } from "../../records/model/missing_parts.ts";

/** The results of a job's parts each list all its names, and must fit in one entry of the Raft log. */
const MAX_LISTED_CHARS = 250_000;

/**
 * Plans the restores of awaited data. Data that is back is never restored again.
 * @param snapshots the repository's snapshots of volumes and folders
 */
export function planRecovery(
  view: View,
  snapshots: readonly Snapshot[],
): RecoveryPlan {
  const awaitedVolumes = [...view.all("volume")].filter(({ Awaited }) => Awaited)
    .sort((a, b) => a.ID < b.ID ? -1 : 1);
  // A job that works on a volume has reserved it, so no further restore is planned for it.
  const unreserved = awaitedVolumes.filter((volume) => !reservationOf(volume));
  const awaited: AwaitedByName = new Map(unreserved.map(({ ID, Awaited }) => [ID, Awaited!]));
  // Data that is back is planned too, so that each round chooses the same backup of a stack.
  // The empty request asks for everything. `Foreign` marks the snapshots of other clusters.
  const usable = withReaders(view, snapshots.filter(({ Foreign }) => !Foreign));
  const Restores = awaitedParts(planRestores(view, usable, {}).restores, awaited).flatMap(inJobs);
  const taken = Restores.flatMap(({ Parts }) => Parts).flatMap(({ Name, Snapshot }) =>
    usable.find(({ ID, Volume }) => ID === Snapshot && Volume === Name) ?? []
  );
  const unplanned = [...awaited]
    .flatMap(([name, list]) => list.map((data) => ({ name, data })))
    .filter((lost) => !Restores.some((restore) => bringsBack(restore, lost)));
  const byJob = Map.groupBy(
    awaitedVolumes.filter(isBeingRestored),
    (volume) => reservationOf(volume)!.ID,
  );
  return {
    Restores,
    Stacks: [],
    Running: [...byJob].map(([ID, [volume]]) => {
      const { Stack } = reservationOf(volume)!;
      return { ID, Name: volume!.ID, ...(Stack !== undefined && { Stack }) };
    }),
    Notes: backupNotes(view, taken, usable),
    Waiting: missingNodes(view, unplanned),
    Lost: [...dataWithoutBackup(view, unplanned), ...imagesWithoutBackup(view)],
  };
}

type AwaitedByName = ReadonlyMap<string, readonly AwaitedData[]>;

/** The parts of these restores that are awaited. */
function awaitedParts(all: readonly PlannedRestore[], awaited: AwaitedByName): PlannedRestore[] {
  return all.flatMap((restore): PlannedRestore[] => {
    // `isFilledBy` says whether a part is the awaited data. A replica's data is recognised by its
    // slots, and a global service's data by the node's name.
    const Parts = restore.Parts.filter(({ Name, Slots }) =>
      awaited.get(Name)?.some((data) => isFilledBy(data, Slots, restore.Node))
    );
    return Parts.length > 0 ? [{ ...restore, Parts }] : [];
  });
}

/**
 * Splits a restore that is too large for one job. Its tasks wait for all their data, so they notice
 * no difference.
 */
function inJobs(restore: PlannedRestore): PlannedRestore[] {
  const jobs: RestorePart[][] = [[]];
  let chars = 0;
  for (const part of restore.Parts) {
    const job = jobs.at(-1)!;
    chars += part.Name.length;
    const isFull = job.length >= MAX_NAMES || job.length * chars > MAX_LISTED_CHARS;
    if (isFull) {
      jobs.push([part]);
      chars = part.Name.length;
    } else {
      job.push(part);
    }
  }
  return jobs.map((Parts) => ({ ...restore, Parts }));
}

const bringsBack = ({ Node, Parts }: PlannedRestore, { name, data }: LostData): boolean =>
  Parts.some(({ Name, Slots }) => Name === name && isFilledBy(data, Slots, Node));

/**
 * One sentence for each backup that is not the newest, or that lacks what an earlier one has.
 * @param taken the snapshots that the recovery restores
 */
export function backupNotes(
  view: View,
  taken: readonly Snapshot[],
  all: readonly Snapshot[],
): string[] {
  const ranked = all.toSorted(byRank);
  const notes = taken.flatMap((snapshot) => [
    ...passedOverNotes(snapshot, ranked),
    ...unusual(snapshot.Lost).filter(({ Name }) => !isCache(view, Name)).map(lossWarning),
    ...snapshot.Missing ? [partialWarning({ ...snapshot, ID: backupIdOf(snapshot) })] : [],
  ]);
  return [...new Set(notes)];
}
