/** Writes the result of a job of single volumes into the record of each of them. */
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult, MissingPart } from "@/src/model/data/volume_backup.ts";
import { timeText } from "@/src/model/meta.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { withBackupResult } from "../../records/core/backup_results.ts";
import type { DataJob } from "../../records/model/data_job.ts";
import type { StackResult } from "../../records/model/stack_backup.ts";
import { awaitsProjectFile, endWaitForFile, withRestoredData } from "./restored_data.ts";
import { saveVolume } from "@/src/core/control/volume_places.ts";

/**
 * Also ends the reservations.
 * @param isUnread whether the job has failed at a snapshot that cannot be read
 */
export function recordInVolumes(
  tx: Transaction,
  job: DataJob,
  { Backup, BackupsStay, ...common }: StackResult,
  isUnread = false,
): void {
  const { NodeID } = job.Parts[0]!;
  // A partial backup has left out the `missing` volumes. Each of them gets a failure of its own.
  const missing = common.Missing ?? job.Missing ?? [];
  for (const part of missing) {
    const gaps = common.Problem === undefined && { Missing: missing };
    failMissingPart(tx, part, { ID: job.ID, NodeID, ...gaps });
  }
  const parts = job.Parts.filter(({ Name }) => !namesOf(missing).includes(Name));
  for (const part of parts) {
    const volume = tx.get("volume", part.Name);
    if (volume?.Reserved?.ID !== job.ID) continue;
    const Snapshot = Backup ?? part.Snapshot;
    const result: JobResult = {
      ...common,
      NodeID,
      ...(Snapshot !== undefined && { Snapshot }),
      ...(job.Parts.length > 1 && { Names: namesOf(parts) }),
      ...(BackupsStay && { Reason: "snapshots-stay" }),
      ...(isUnread && { Reason: "unread" }),
    };
    const idle = released(volume, job.ID);
    if (job.Kind === "backup") tx.update("volume", withBackupResult(tx, idle, result));
    else if (job.Kind === "check") tx.update("volume", { ...idle, LastCheck: result });
    else recordRestore(tx, idle, result, part);
  }
}

function recordRestore(
  tx: Transaction,
  volume: Volume,
  result: JobResult,
  { Slots, Time }: DataJob["Parts"][number],
): void {
  const withResult: Volume = { ...volume, LastRestore: result };
  if (result.Problem !== undefined) {
    tx.update("volume", withResult);
  } else if (awaitsProjectFile(withResult)) {
    // The command line still reads the result. The stack's next backup removes the record.
    endWaitForFile(tx, withResult, result.NodeID);
  } else {
    saveVolume(tx, withRestoredData(tx, volume, result, { slots: Slots, savedAt: Time }));
  }
}

function failMissingPart(
  tx: Transaction,
  { Name, Problem, Cause }: MissingPart,
  backup: Pick<JobResult, "ID" | "NodeID" | "Missing">,
): void {
  const volume = tx.get("volume", Name);
  if (!volume) return;
  const failure = {
    ...backup,
    At: timeText(tx.nowMs),
    Problem,
    ...(Cause === "other-data" && { Reason: Cause }),
  };
  tx.update("volume", withBackupResult(tx, released(volume, backup.ID), failure));
}

/** A part that was missing from the start has no reservation, or that of another job. */
function released(volume: Volume, jobId: string): Volume {
  const { Reserved, ...idle } = volume;
  return Reserved?.ID === jobId ? idle : volume;
}
