/** Converts what earlier releases have stored about backups. */
import type { Migration } from "@/src/core/control/migrations.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";

export const migrations: readonly Migration[] = [
  { to: 8, table: "volume", convert: addReasons },
];

/**
 * 0.2.0 stored only the sentence of a failure. Without its `Reason`, a damaged backup would count
 * as good, and the advice would be to back up empty data.
 */
function addReasons(tx: Transaction, volume: Volume): void {
  const { LastBackup, LastCheck, Places } = volume;
  const results = [LastBackup, LastCheck, ...Places.map(({ Backup }) => Backup)];
  if (!results.some((result) => result && withReason(result) !== result)) return;
  tx.update("volume", {
    ...volume,
    ...(LastBackup && { LastBackup: withReason(LastBackup) }),
    ...(LastCheck && { LastCheck: withReason(LastCheck) }),
    Places: Places.map((place) =>
      place.Backup ? { ...place, Backup: withReason(place.Backup) } : place
    ),
  });
}

function withReason(result: JobResult): JobResult {
  const { Reason, Problem = "" } = result;
  if (Reason) return result;
  if (/^snapshot \w+ cannot be read/.test(Problem)) return { ...result, Reason: "unread" };
  return Problem.includes("fleet volume restore") ? { ...result, Reason: "other-data" } : result;
}
