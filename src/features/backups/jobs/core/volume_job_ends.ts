/**
 * Records the progress and the end of the jobs that back up, restore and check single volumes. A
 * job can cover several volumes of one task, and each of their records has a copy of it.
 */
import { printableSentence } from "@/src/base/printable.ts";
import { timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult, MissingPart } from "@/src/model/data/volume_backup.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { checkNobodyElse } from "./job_checks.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { find } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { saveVolume } from "@/src/core/control/volume_places.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { withBackupResult } from "../../records/core/backup_results.ts";
import { awaitsProjectFile, endWaitForFile } from "./restored_files.ts";
import { withRestoredData } from "./restored_data.ts";

/** The maximum length of a stored message from a node, in characters. */
const MAX_SENTENCE = 1_000;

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

/** Records the result of a backup, a restore or a check for all its data, and ends the job. */
export function endJob(
  { tx, nowMs }: ControlContext,
  { name, id, result, reason }: ControlArgs<"volume.job-ended">,
): null {
  const job = tx.get("volume", name)?.Job;
  if (job?.ID !== id) return null;
  // A partial backup has left out the `missing` volumes. Each of them gets a failure of its own.
  const missing = result.Missing ?? job.Missing ?? [];
  const isSaved = (name: string) => !missing.some(({ Name }) => Name === name);
  const volumes = volumesOf(tx, name, id).filter(({ ID }) => isSaved(ID));
  const problem = result.Problem ??
    (volumes.some(hasVanished) ? "its data disappeared while it was saved" : undefined);
  for (const part of missing) {
    failMissingPart(tx, part, {
      ID: id,
      NodeID: job.NodeID,
      At: timeText(nowMs),
      ...(problem === undefined && { Missing: missing }),
    });
  }
  for (const volume of volumes) {
    storeResult(tx, volume, {
      ...factsOfJob(volume, isSaved, nowMs),
      ...result,
      ...(reason && { Reason: reason }),
      ...(problem === undefined ? {} : { Problem: sentence(problem) }),
      ...(result.Note === undefined ? {} : { Note: sentence(result.Note) }),
    });
  }
  return null;
}

/** The fields that a result takes from the volume's job. */
function factsOfJob(volume: Volume, isSaved: (name: string) => boolean, nowMs: number): JobResult {
  const { ID, NodeID, Snapshot, Names } = volume.Job!;
  return {
    ID,
    NodeID,
    At: timeText(nowMs),
    ...(Snapshot === undefined ? {} : { Snapshot }),
    ...(Names === undefined ? {} : { Names: Names.filter(isSaved) }),
  };
}

/** Replaces the volume's job by its result. */
function storeResult(tx: Transaction, volume: Volume, result: JobResult): void {
  const { Job, ...idle } = volume;
  const { Kind } = Job!;
  const hasFailed = result.Problem !== undefined;
  if (Kind === "backup") {
    tx.update("volume", withBackupResult(tx, idle, result));
  } else if (Kind === "check") {
    tx.update("volume", { ...idle, LastCheck: result });
  } else if (hasFailed) {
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

/** Records a failed backup for a volume or folder that a partial backup has left out. */
function failMissingPart(
  tx: Transaction,
  { Name, Problem, Cause }: MissingPart,
  result: JobResult,
): void {
  const volume = tx.get("volume", Name);
  if (!volume) return;
  const { Job, ...idle } = volume;
  const failure = { ...result, ...(Cause === "other-data" && { Reason: Cause }), Problem };
  tx.update("volume", withBackupResult(tx, Job?.ID === result.ID ? idle : volume, failure));
}

/** Whether the data went missing, or was replaced, during its backup. */
function hasVanished(volume: Volume): boolean {
  const job = volume.Job!;
  return job.Kind === "backup" && hasVanishedSince(volume, job.NodeID, job.StartedAt);
}

/** Whether the volume's data on a node is missing, or was replaced by other files after `time`. */
export function hasVanishedSince(
  volume: Volume | undefined,
  nodeId: string,
  time: string,
): boolean {
  const dataOnNode = placeOn(volume, nodeId);
  if (!dataOnNode) return true;
  const { GoneAt: missingSince, AnewAt: replacedAt } = dataOnNode;
  return !!missingSince || (replacedAt !== undefined && replacedAt > time);
}

/** Sanitizes and truncates a message from a node for storage and display. */
export const sentence = (text: string): string => printableSentence(text).slice(0, MAX_SENTENCE);
