/**
 * Recognises the jobs and the changes of the store that affect when the leader saves the cluster's
 * state, or cleans up the backup repository.
 */
import type { Applied, View } from "@/src/model/view.ts";
import { reservationOf, reservedMove } from "@/src/core/data/jobs/reservation.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { DATA_KINDS, dataJobs } from "../../records/model/data_job.ts";
import { isOfKind } from "@/src/model/job.ts";

/** Whether a job other than a move has reserved the volume. */
const mayUseRepository = (volume: Volume): boolean =>
  !reservedMove(volume) && !!reservationOf(volume);

export const hasRepositoryJob = (view: View): boolean =>
  dataJobs(view).length > 0 || [...view.all("volume")].some(mayUseRepository);

/** Whether the changed record has a job that may use the repository. */
export function hasJob(change: Applied): boolean {
  if (change.table === "job") return change.op !== "remove" && isOfKind(change.object, DATA_KINDS);
  return change.table === "volume" && mayUseRepository(change.object);
}

/** Whether a job that may use the repository has just ended. */
export function endsJob(change: Applied): boolean {
  if (change.table === "job") return change.op === "remove" && isOfKind(change.object, DATA_KINDS);
  if (change.table !== "volume" || !change.previous) return false;
  return mayUseRepository(change.previous) && !mayUseRepository(change.object);
}

/** Whether a restore that was replacing a stack's data has ended. */
export function endsStackRestore(change: Applied): boolean {
  if (change.table !== "job" || change.op !== "remove") return false;
  const job = change.object;
  return job.Kind === "restore" && job.Stack !== undefined && Boolean(job.Replacing);
}

/** Whether the cluster has got another repository, or its repository another key. */
export function changesRepository(change: Applied): boolean {
  if (change.table !== "cluster") return false;
  const present = change.object.BackupRepository;
  const old = change.previous?.BackupRepository;
  return present?.CreatedAt !== old?.CreatedAt || present?.KeyID !== old?.KeyID;
}
