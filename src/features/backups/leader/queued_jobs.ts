/**
 * Reads the queue of backups, restores and checks of snapshots from the store. A job has no table
 * of its own there: it is noted on each volume that it has reserved.
 */
import type { Volume } from "@/src/model/data/volume.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { JOB_KINDS } from "@/src/model/data/volume_backup.ts";
import type { View } from "@/src/model/view.ts";

/**
 * The backup, restore or check that has reserved the volume. Undefined for any other job, or none.
 */
export function queuedJob(volume: Volume | undefined) {
  const job = reservationOf(volume);
  const Kind = JOB_KINDS.find((kind) => kind === job?.Kind);
  return job && Kind && { ...job, Kind };
}

export type QueuedJob = NonNullable<ReturnType<typeof queuedJob>>;

/** All jobs, oldest first. A job appears once for each of its volumes. */
export function queueOf(view: View): { volume: Volume; job: QueuedJob }[] {
  return [...view.all("volume")].flatMap((volume) => {
    const job = queuedJob(volume);
    return job ? [{ volume, job, order: `${job.StartedAt} ${job.ID} ${volume.ID}` }] : [];
  }).sort((a, b) => a.order < b.order ? -1 : 1);
}
