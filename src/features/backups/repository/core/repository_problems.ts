/**
 * Two notices for `fleet doctor` and the dashboard: the backup repository is on the same disk as
 * the data, or an old password still opens it.
 */
import { goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Problem } from "@/src/model/problem.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { sameDiskText } from "../model/same_disk.ts";

export function* repositoryProblems(view: View): Iterable<Problem> {
  const repository = clusterOf(view)?.BackupRepository;
  if (!repository) return;
  const about = { Severity: "notice", Subject: "cluster", Page: "#/volumes" } as const;
  const names = [...view.all("volume")]
    .filter((volume) => sharesDisk(view, volume, repository.CreatedAt))
    .map(({ ID }) => ID)
    .sort();
  if (names.length > 0) {
    yield {
      ...about,
      Kind: "backup-disk",
      Title: "Backups are on the data's disk",
      Sentence: sameDiskText(names),
      WayOut: "choose another disk or machine with fleet volume repository",
    };
  }
  if (!repository.OldKeys?.length) return;
  yield {
    ...about,
    Kind: "backup-password",
    Title: "The old password still opens the backups",
    Sentence:
      "the repository's old password works until the cluster's state is saved with the new one, and its keys are removed",
    WayOut: `wait; if the storage lets fleet delete nothing, use restic key remove there for ${
      repository.OldKeys.join(", ")
    }`,
  };
}

/** Whether the volume's last good backup has found it on the disk of the present repository. */
function sharesDisk(view: View, volume: Volume, repositorySetAt: string): boolean {
  const ofVolume = goodBackup(volume);
  // If the volume was saved with its whole stack, the stack's result has the finding.
  const backup = ofVolume?.Stack ? view.get("backup", ofVolume.Stack)?.GoodBackup : ofVolume;
  if (!backup?.SameDisk?.includes(volume.ID)) return false;
  // A person may have moved the repository since that backup.
  return timeMs(backup.At) >= timeMs(repositorySetAt);
}
