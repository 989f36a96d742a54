/** The problems and metrics of the backups of single volumes, for `fleet doctor` and the dashboard. */
import { withCause } from "@/src/base/errors.ts";
import {
  backupTrouble,
  failedBackup,
  goodBackup,
  oldRepositoryWarning,
} from "@/src/core/data/jobs/backup_state.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { nodesOf } from "@/src/core/problems/absent_nodes.ts";
import { timeMs } from "@/src/model/meta.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { Figure } from "@/src/model/metrics/figure.ts";
import { type Check, fine, type Problem } from "@/src/model/problem.ts";
import { areBackupsInDoubt } from "../../records/model/repository_check.ts";
import { warningAbout } from "@/src/features/volumes/core/problems.ts";

/** Limit for the number of volumes with their own time series. */
const MAX_SERIES = 2_000;

/**
 * The problems of backups, or a line that all is well. That line is left out if the repository may
 * be damaged, or if a volume's last backup went to an earlier repository.
 */
export function volumeProblems(view: View, nowMs: number): Check[] {
  const saved = backedUp(view);
  const found = saved.flatMap((volume) => backupProblem(view, volume, nowMs) ?? []);
  if (found.length > 0 || saved.length === 0) return found;
  const isInDoubt = areBackupsInDoubt(view) ||
    saved.some((volume) => oldRepositoryWarning(view, goodBackup(volume)));
  return isInDoubt ? [] : [fine("cluster", `backups of volumes are up to date (${saved.length})`)];
}

/**
 * Warns if the last check could not read the volume's backup. Only a good check ends this problem,
 * because newer snapshots can share the damaged data.
 */
function checkProblem(view: View, { ID, LastCheck }: Volume): Problem | undefined {
  if (LastCheck?.Reason !== "unread" || !clusterOf(view)?.BackupRepository) return;
  return {
    ...warningAbout(ID, "check"),
    Kind: "volume-backup",
    Title: "A backup cannot be read",
    Sentence: withCause("the last check failed", LastCheck.Problem),
  };
}

/** A failed or overdue backup comes first, then a failed check, and then the last backup's note. */
function backupProblem(view: View, volume: Volume, nowMs: number): Problem | undefined {
  const trouble = backupTrouble(view, volume, nowMs);
  const failedCheck = checkProblem(view, volume);
  if (failedCheck && !trouble) return failedCheck;
  const Sentence = trouble ?? volume.LastBackup?.Note;
  if (Sentence === undefined) return undefined;
  // If the backup was refused because the volume may have other data now, the advice is to list the
  // snapshots. A backup by hand would make data that began empty the newest snapshot.
  const isOtherData = failedBackup(volume)?.Reason === "other-data";
  // `snapshots-stay` means that the backup has succeeded, and the removal of old ones has failed.
  const onlyKeepsOldSnapshots = !trouble && volume.LastBackup?.Reason === "snapshots-stay";
  return {
    ...warningAbout(volume.ID, isOtherData ? "snapshots" : "backup"),
    ...(trouble ? {} : { Title: "A step of a backup failed" }),
    Kind: "volume-backup",
    Severity: onlyKeepsOldSnapshots ? "notice" : "warning",
    Sentence,
    Nodes: nodesOf(view, [failedBackup(volume) ?? {}]),
  };
}

/** The volumes with a schedule or a backup, sorted by name. */
const backedUp = (view: View, limit?: number): Volume[] =>
  [...view.all("volume")].filter(({ BackupPlan, LastBackup }) => BackupPlan ?? LastBackup)
    .sort((a, b) => a.ID < b.ID ? -1 : 1).slice(0, limit);

const goodBackupSeconds = (volume: Volume): number | undefined =>
  timeMs(goodBackup(volume)?.At) / 1000 || undefined;

export const volumeFigures: readonly Figure[] = [{
  name: "volume_backup_timestamp_seconds",
  help: "Time of the newest backup that can be restored",
  label: "volume",
  values: (view) =>
    backedUp(view, MAX_SERIES).map((volume) => [volume.ID, goodBackupSeconds(volume)]),
}, {
  name: "volume_backup_missing",
  help: "1 if the volume's last backup failed or is overdue, otherwise 0",
  label: "volume",
  values: (view, nowMs) =>
    backedUp(view, MAX_SERIES).map((
      volume,
    ) => [volume.ID, backupTrouble(view, volume, nowMs) ? 1 : 0]),
}];
