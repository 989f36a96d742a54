import type { Gauge } from "prom-client";
import { backupTrouble, goodBackup } from "../../../core/data/backup_state.ts";
import { timeMs } from "../../../model/meta.ts";
import type { View } from "../../../model/view.ts";

/** Limit for the number of volumes with their own time series. */
const MAX_VOLUMES = 2_000;

/**
 * Registers metrics of volume backups. To update them, call the returned function with the leader's
 * view. A call without a view clears the metrics, because only the leader reports them.
 */
export function backupFigures(
  gauge: (name: string, help: string, labelNames: string[]) => Gauge,
): (view: View | undefined) => void {
  const made = gauge(
    "volume_backup_timestamp_seconds",
    "Time of the newest backup that can be restored; on the leader.",
    ["volume"],
  );
  const missing = gauge(
    "volume_backup_missing",
    "1 if the volume's last backup failed or is overdue, otherwise 0; on the leader.",
    ["volume"],
  );
  return (view) => {
    made.reset();
    missing.reset();
    if (!view) return;
    const volumes = [...view.all("volume")].filter(({ BackupPlan, LastBackup }) =>
      BackupPlan ?? LastBackup
    ).sort((a, b) => a.ID < b.ID ? -1 : 1).slice(0, MAX_VOLUMES);
    for (const volume of volumes) {
      const labels = { volume: volume.ID };
      const good = goodBackup(volume);
      if (good) made.set(labels, timeMs(good.At) / 1000);
      missing.set(labels, backupTrouble(volume, Date.now()) === undefined ? 0 : 1);
    }
  };
}
