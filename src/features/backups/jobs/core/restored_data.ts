/** Writes a successful restore into a volume's record. */
import { placeOn } from "@/src/core/data/location/places.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import { withRestoreResult } from "@/src/features/volumes/jobs/core/restore_results.ts";

/** Data from a snapshot also gets `RestoredAt`, so that a restore of everything leaves it alone. */
export function withRestoredData(
  tx: Transaction,
  before: Volume,
  result: JobResult,
  slots: readonly string[],
): Volume {
  const volume = withRestoreResult(tx, before, result, slots);
  if (!result.Snapshot) return volume;
  return withPlace(volume, { ...placeOn(volume, result.NodeID)!, RestoredAt: result.At });
}
