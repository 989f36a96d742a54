/**
 * Records the progress and the end of the jobs that restore single volumes. A
 * job can cover several volumes of one task, and each of their records has a copy of it.
 */
import { timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import { checkNobodyElse } from "./job_checks.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { find } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { saveVolume } from "@/src/core/control/volume_places.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { awaitsProjectFile, endWaitForFile } from "./restored_files.ts";
import { withRestoredData } from "./restored_data.ts";
import { sentence } from "./job_records.ts";

/**
 * Records the progress of a job. Returns false if the job has ended already.
 * @throws FleetError conflict if another replica has got data on the node of a restore meanwhile
 */
export function progressJob(
  { tx }: ControlContext,
  { name, id, job }: ControlArgs<"volume.job-progress">,
): boolean {
  const volumes = volumesOf(tx, name, id);
  const problem = job.Problem === undefined ? {} : { Problem: sentence(job.Problem) };
  for (const volume of volumes) {
    const { Slots: slots, NodeID, Phase } = volume.Job!;
    const beginsStop = job.Phase === "stop" && Phase !== "stop";
    // Only a restore has `Slots`: those that will use the restored data.
    if (slots && beginsStop) {
      checkNobodyElse(tx, { name: volume.ID, slots }, find(tx, "node", NodeID));
    }
    const { Problem: _problem, ...withoutProblem } = volume.Job!;
    // A problem is only stored with a restore that is replacing data, and goes when that ends.
    const jobBefore = job.Replacing === false ? withoutProblem : volume.Job!;
    tx.update("volume", { ...volume, Job: { ...jobBefore, ...job, ...problem } });
  }
  return volumes.length > 0;
}

/** Records the result of a restore for all its data, and ends the job. */
export function endVolumeRestore(
  { tx, nowMs }: ControlContext,
  { name, id, result, reason }: ControlArgs<"volume.job-ended">,
): null {
  const job = tx.get("volume", name)?.Job;
  if (job?.ID !== id) return null;
  for (const volume of volumesOf(tx, name, id)) {
    const { NodeID, Snapshot, Names } = volume.Job!;
    storeResult(tx, volume, {
      ID: id,
      NodeID,
      At: timeText(nowMs),
      ...(Snapshot === undefined ? {} : { Snapshot }),
      ...(Names === undefined ? {} : { Names }),
      ...result,
      ...(reason && { Reason: reason }),
      ...(result.Problem === undefined ? {} : { Problem: sentence(result.Problem) }),
      ...(result.Note === undefined ? {} : { Note: sentence(result.Note) }),
    });
  }
  return null;
}

/** Replaces the volume's job by its result. */
function storeResult(tx: Transaction, volume: Volume, result: JobResult): void {
  const { Job: _job, ...idle } = volume;
  if (result.Problem !== undefined) {
    tx.update("volume", { ...idle, LastRestore: result });
  } else if (awaitsProjectFile(volume)) {
    // The command line still reads the result. The stack's next backup removes the record.
    endWaitForFile(tx, { ...idle, LastRestore: result }, result.NodeID);
  } else {
    // A restore has succeeded, so the replicas for which it was made use this data from now on.
    const slots = reservationOf(volume)!.Slots!;
    saveVolume(tx, withRestoredData(tx, idle, result, slots));
  }
}

/** All volumes of the job `id`, of which `name` is one. Empty if the job has ended. */
function volumesOf(view: View, name: string, id: string): Volume[] {
  const job = view.get("volume", name)?.Job;
  if (job?.ID !== id) return [];
  const names = job.Names ?? [name];
  return names.map((other) => view.get("volume", other))
    .filter((volume): volume is Volume => volume?.Job?.ID === id);
}
