/**
 * Writes the result of a whole stack's backup or restore into the records of the stack and of its
 * volumes.
 */
import type { ControlContext } from "@/src/core/control/context.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { StackResult } from "../../records/model/stack_backup.ts";
import { withBackupResult } from "../../records/core/backup_results.ts";
import { putStackBackups } from "../../records/core/stack_records.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { isProjectPart } from "../../records/model/project_parts.ts";
import { saveVolume } from "@/src/core/control/volume_places.ts";
import { awaitsProjectFile, endWaitForFile, withRestoredData } from "./restored_data.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { StackJob } from "../../records/model/data_job.ts";
import { volumeToFill } from "./job_records.ts";

/** Records in the volume's own record that the job has saved or restored this part. */
export function recordPart(
  context: ControlContext,
  job: StackJob,
  part: StackPart,
  At: string,
): void {
  const { tx } = context;
  const { Stack } = job;
  const { Name, NodeID, Slots, Snapshot = "" } = part;
  if (isProjectPart(part)) {
    const record = tx.get("volume", Name);
    if (job.Kind === "restore" && awaitsProjectFile(record)) endWaitForFile(tx, record, NodeID);
    // This removes a record that only has the result of a recovery.
    else if (record) saveVolume(tx, record);
    return;
  }
  const volume = volumeToFill(context, Name);
  const result = { ID: job.ID, NodeID, At, Snapshot, Stack };
  if (job.Kind === "backup") {
    tx.update("volume", withBackupResult(tx, volume, result));
    return;
  }
  tx.update(
    "volume",
    withRestoredData(tx, volume, result, { slots: Slots, savedAt: job.BackupAt }),
  );
  recallBackup(tx, Stack, Name, NodeID);
}

/**
 * A volume that was removed has forgotten its backups. After its restore, it gets the stack's last
 * good backup again, so that fleet can offer that backup if the data is lost later.
 */
function recallBackup(tx: Transaction, Stack: string, name: string, NodeID: string): void {
  const volume = tx.get("volume", name);
  if (!volume || volume.LastBackup || !placeOn(volume, NodeID)) return;
  const good = tx.get("backup", Stack)?.GoodBackup;
  if (!good?.Names?.includes(name)) return;
  tx.update("volume", withBackupResult(tx, volume, { ID: good.ID, NodeID, At: good.At, Stack }));
}

/** Only a backup with all of its parts becomes the stack's `GoodBackup`. */
export function recordBackup(
  tx: Transaction,
  stack: string,
  result: StackResult,
  saved: readonly StackPart[],
): void {
  if (result.Problem !== undefined || result.Missing) {
    putStackBackups(tx, stack, { LastBackup: result });
    return;
  }
  // `Filled` remembers which data had files, because only the record of empty data may be dropped.
  const filled = saved.filter(({ Name, NodeID }) =>
    placeOn(tx.get("volume", Name), NodeID)?.Filled
  );
  putStackBackups(tx, stack, { LastBackup: result, GoodBackup: result, Filled: namesOf(filled) });
}
