/**
 * Updates the records of volumes after the cluster's store was restored from a backup. The store is
 * then older than the data on the nodes, so its records of that data cannot be trusted.
 */
import type { Transaction } from "@/src/core/store/transaction.ts";

/**
 * The nodes may no longer have the data that was last backed up. So each place loses its link to
 * the backups. `BackupOf` names the node whose data the backups have, and becomes empty for
 * "unknown". Scheduled backups then fail, so that snapshots of the wrong data cannot push out the
 * good ones.
 */
export function doubtVolumes(tx: Transaction): void {
  for (const volume of [...tx.all("volume")]) {
    // `Backup` is the place's last backup, and `Saved` says that the newest backup has this data.
    const Places = volume.Places.map((stored) => {
      const { Backup: _backup, Saved: _saved, ...unsaved } = stored;
      const { RestoredAt: _restoredAt, RestoredFrom: _restoredFrom, ...place } = unsaved;
      return place;
    });
    const unknownSource = volume.BackupPlan ? { BackupOf: "" } : {};
    tx.update("volume", { ...volume, Places, ...unknownSource });
  }
}
