/** Converts what earlier releases have stored about backups. */
import type { Migration } from "@/src/core/control/migrations.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import type { DataJob, StackJob } from "../records/model/data_job.ts";
import { storeJob } from "../jobs/core/job_records.ts";
import type { StackBackups } from "../records/model/stack_backup.ts";
import { reservationOfJob } from "@/src/core/data/jobs/reservation.ts";
import { abandonStackJob } from "../jobs/core/stack_job_ends.ts";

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
function moveVolumeJob(tx: Transaction, volume: Volume): void {
  const { Job: old, ...idle } = volume;
  if (!old) return;
  if (old.Stack !== undefined) {
    // In 0.3.0, such a copy was the reservation of a stack's job.
    tx.update("volume", { ...idle, Reserved: reservationOfJob(volume, old) });
    return;
  }
  const volumes = (old.Names ?? [volume.ID])
    .flatMap((name) => tx.get("volume", name) ?? [])
    .filter(({ Job }) => Job?.ID === old.ID);
  const { ID, Kind, StartedAt, Phase, Missing, Replacing, Overwrite, Problem, Bytes } = old;
  const isStopped = Phase === "stop";
  const job: DataJob = {
    ID,
    Kind,
    StartedAt,
    Author: "",
    Phase,
    Parts: volumes.map(partOf),
    ...(Kind === "backup" && !old.ByHand && { Scheduled: true }),
    ...(Missing && { Missing }),
    ...(Replacing && { Replacing }),
    ...(Overwrite && { Overwrite }),
    ...(Problem !== undefined && { Problem }),
    ...(isStopped && Bytes !== undefined && { Bytes }),
    // The stop was usually the last change of the volume's record.
    ...(isStopped && { StoppedAt: volume.UpdatedAt }),
  };
  // The new reservations replace the copies.
  storeJob(tx, job, isStopped ? job.Parts : []);
}

function partOf(volume: Volume): DataJob["Parts"][number] {
  const { Snapshot, Aside } = volume.Job!;
  const { NodeID, Slots = [] } = reservationOfJob(volume, volume.Job!);
  return {
    Name: volume.ID,
    NodeID,
    Slots,
    ...(Snapshot !== undefined && { Snapshot }),
    ...(Aside !== undefined && { Time: Aside }),
  };
}

/** Up to 0.7.0, a stack's record had its job. The reservations stay as they are. */
function moveStackJob(tx: Transaction, record: StackBackups): void {
  const job = takeJob(tx, record);
  if (job) tx.create("job", job);
}

/** A cluster that comes from a backup drops its jobs before the migration runs. */
export function dropUnconvertedJobs(tx: Transaction): void {
  for (const record of [...tx.all("backup")]) {
    const job = takeJob(tx, record);
    if (job) abandonStackJob(tx, job);
  }
}

function takeJob(tx: Transaction, { Job, ...record }: StackBackups): StackJob | undefined {
  if (!Job) return undefined;
  tx.update("backup", record);
  return { ...Job, Stack: record.ID };
}
