/**
 * Writes a successful restore into a volume's record, also that of a project's mounted file after
 * the loss of all machines.
 */
import { placeOn } from "@/src/core/data/location/places.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import { withRestoreResult } from "@/src/features/volumes/jobs/core/restore_results.ts";
import { isOnNode } from "@/src/model/tasks/task_transitions.ts";

/**
 * Data from a snapshot also gets `RestoredAt`, so that a restore of everything leaves it alone.
 * @param savedAt the snapshot's time
 */
export function withRestoredData(
  tx: Transaction,
  before: Volume,
  result: JobResult,
  { slots, savedAt }: { readonly slots: readonly string[]; readonly savedAt: string | undefined },
): Volume {
  const volume = withRestoreResult(tx, before, result, slots);
  if (!result.Snapshot) return volume;
  const place = { ...placeOn(volume, result.NodeID)!, RestoredAt: result.At };
  return withPlace(volume, savedAt ? { ...place, RestoredFrom: savedAt } : place);
}

export const awaitsProjectFile = (volume: Volume | undefined): volume is Volume =>
  volume?.Awaited?.some(({ IsProjectFile }) => IsProjectFile) ?? false;

/**
 * Ends the wait for the file, and makes its node the one on which services mount their originals.
 * The record gets no place, because the file is no data.
 */
export function endWaitForFile(tx: Transaction, record: Volume, NodeID: string): void {
  const { Awaited: _awaited, ...volume } = record;
  tx.update("volume", volume);
  for (const service of [...tx.all("service")]) {
    if (!service.Originals?.Files.some(({ Source }) => Source === volume.ID)) continue;
    tx.update("service", { ...service, Originals: { ...service.Originals, NodeID } });
    for (const task of [...tx.tasksOfService(service.ID)]) {
      if (!task.Originals || isOnNode(task.Status.State)) continue;
      tx.update("task", { ...task, Originals: { ...task.Originals, NodeID } });
    }
  }
}
