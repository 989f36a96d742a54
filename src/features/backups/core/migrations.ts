/** Converts what earlier releases have stored about backups. */
import type { Migration } from "@/src/core/control/migrations.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import type { DataJob } from "../records/model/data_job.ts";
import { storeJob } from "../jobs/core/job_records.ts";
import type { StackBackups } from "../records/model/stack_backup.ts";

export const migrations: readonly Migration[] = [
  { to: 8, table: "volume", convert: addReasons },
  { to: 8, table: "volume", convert: moveVolumeJob },
  { to: 8, table: "backup", convert: moveStackJob },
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

/** Up to 0.7.0, each volume of a job had a copy of that job. */
function moveVolumeJob(tx: Transaction, { ID: name, Job: old, UpdatedAt }: Volume): void {
  if (!old || old.Stack !== undefined || old.Kind === "restore") return;
  const volumes = (old.Names ?? [name])
    .flatMap((other) => tx.get("volume", other) ?? [])
    .filter(({ Job }) => Job?.ID === old.ID);
  const { ID, Kind, StartedAt, Phase, Missing } = old;
  const job: DataJob = {
    ID,
    Kind,
    StartedAt,
    Author: "",
    Phase,
    Parts: volumes.map(partOf),
    ...(Kind === "backup" && !old.ByHand && { Scheduled: true }),
    ...(Missing && { Missing }),
    // The stop was the last change of the volume's record.
    ...(Phase === "stop" && { StoppedAt: UpdatedAt }),
  };
  // The new reservations replace the copies.
  storeJob(tx, job, Phase === "stop" ? job.Parts : []);
}

function partOf(volume: Volume): DataJob["Parts"][number] {
  const { NodeID, Snapshot } = volume.Job!;
  return { Name: volume.ID, NodeID, Slots: [], ...(Snapshot !== undefined && { Snapshot }) };
}

/** Up to 0.7.0, a stack's record had its job. The reservations stay as they are. */
function moveStackJob(tx: Transaction, { Job, ...record }: StackBackups): void {
  if (!Job || Job.Kind === "restore") return;
  tx.update("backup", record);
  tx.create("job", { ...Job, Stack: record.ID });
}
