/**
 * Runs one backup, restore or check that the leader has taken from its queue, and stores its
 * failure. If `signal` ends the job, no failure is stored, because the job was cancelled or the
 * next leader takes it up.
 */
import { factsOf, FleetError, messageOf } from "@/src/base/errors.ts";
import type { VolumeJob } from "@/src/model/data/volume_backup.ts";
import { followDisk } from "../repository/follow_disk.leader.ts";
import type { JobRun } from "../jobs/job_run.leader.ts";
import { backUpStack } from "../save/leader/stack_backups.ts";
import { restoreStack } from "../restore/leader/stack_restores.ts";
import { backUpVolume } from "../save/leader/volume_backups.ts";
import { restoreVolume } from "../restore/leader/volume_restores.ts";
import type { VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import { checkSnapshot } from "./check_snapshot.ts";
import type { TidyRequest } from "./remove_old_backups.ts";

/** What a job needs from the queue that runs it. */
export interface JobQueue {
  readonly work: VolumeWork;
  /** Gives the job's steps the store, the link to the nodes, and the signals that end the job. */
  readonly runOf: (
    job: Pick<VolumeJob, "ID" | "Kind">,
    signal: AbortSignal,
    stack?: string,
  ) => JobRun;
  /** Removes old snapshots at the end of a backup. Returns a note for people if they stay. */
  readonly tidy: (run: JobRun, nodeId: string, request: TidyRequest) => Promise<string | undefined>;
  /** Reports that a job could not read its backup. */
  readonly noteDamage: () => void;
}

export async function runVolumeJob(
  queue: JobQueue,
  name: string,
  job: VolumeJob,
  signal: AbortSignal,
): Promise<void> {
  const { perform, logger } = queue.work.options;
  const { ID: id, Kind: kind } = job;
  try {
    if (job.Phase === "wait") {
      const isStored = await perform("volume.job-progress", { name, id, job: { Phase: "run" } });
      // The job was cancelled meanwhile.
      if (!isStored) return;
    }
    const run = queue.runOf(job, signal);
    // A person may have swapped the repository's disk, and `followDisk` switches to the present
    // one. A job with `Aside` needs no repository: it restores data that the node itself has kept.
    if (job.Aside === undefined) await followDisk(run.work, job.NodeID, signal);
    if (kind === "restore") await restoreVolume(run, name, job);
    else if (kind === "backup") await backUpVolume(run, name, job, queue.tidy);
    else await checkSnapshot(run, name, job);
  } catch (error) {
    if (signal.aborted) return;
    const Problem = messageOf(error);
    logger.log("warn", `a ${kind} of a volume failed`, { volume: name, error: Problem });
    // `isUnread` marks the error of a snapshot that cannot be read.
    const reason = factsOf(error)?.isUnread ? "unread" : undefined;
    if (kind === "restore" && reason !== undefined) queue.noteDamage();
    await perform("volume.job-ended", { name, id, result: { Problem }, reason });
  }
}

export async function runStackJob(
  queue: JobQueue,
  name: string,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  const { perform, store, logger } = queue.work.options;
  // The table `backup` has one entry for each stack, with the stack's job.
  try {
    if (store.get("backup", name)?.Job?.Phase === "wait") {
      const isStored = await perform("stack.job-progress", { name, id, job: { Phase: "run" } });
      // The job was cancelled meanwhile.
      if (!isStored) return;
    }
    const job = store.get("backup", name)?.Job;
    if (job?.ID !== id) throw new FleetError("canceled", "the job has ended");
    const run = queue.runOf(job, signal, name);
    await followDisk(run.work, job.Parts[0]?.NodeID, signal);
    if (job.Kind === "restore") await restoreStack(run, name, job);
    else await backUpStack(run, name, job, queue.tidy);
  } catch (error) {
    if (signal.aborted) return;
    // A restore that replaces data fails only if the store refuses a write. The job must then run
    // again, because its end would let tasks start on partly replaced data.
    if (store.get("backup", name)?.Job?.Replacing) throw error;
    const Problem = messageOf(error);
    logger.log("warn", "a backup or restore of a stack failed", { stack: name, error: Problem });
    if (factsOf(error)?.isUnread) queue.noteDamage();
    await perform("stack.job-ended", { name, id, result: { Problem } });
  }
}
