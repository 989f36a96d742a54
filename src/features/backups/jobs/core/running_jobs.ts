/**
 * Lists the running backups, restores and checks for the cluster's list of jobs. Each entry
 * says what cancelling it does, and has the function that cancels it.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import { cancel, type CancelMethod, type RunningJob } from "@/src/core/control/jobs.ts";
import { busyWith, CANCELLED, type Job } from "@/src/model/job.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { VolumeJob } from "@/src/model/data/volume_backup.ts";
import { jobProgress } from "../job_progress.model.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { endStackJob } from "./stack_job_ends.ts";
import { endVolumeRestore } from "./volume_job_ends.ts";
import { endJob } from "./job_ends.ts";
import { type DataJob, jobOfStack, type StackJob } from "../../records/model/data_job.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { findVolume } from "@/src/features/volumes/inventory/core/volume_records.ts";

const cancelled = { Problem: CANCELLED };
const UNCHANGED = { Effect: "the data stays as it is" };

export function* backupJobs(view: View): Iterable<RunningJob> {
  const busy = [...view.all("volume")].filter(hasOwnJob).sort((a, b) => a.ID < b.ID ? -1 : 1);
  for (const volumes of Map.groupBy(busy, ({ Job }) => Job!.ID).values()) {
    yield listedVolumeJob(view, volumes[0]!.Job!, volumes.map((volume) => volume.ID));
  }
  for (const { ID: stack, Job: job } of view.all("backup")) {
    if (job) yield listedStackJob(view, { ...job, Stack: stack }, stack);
  }
  for (const job of view.all("job")) yield listedJob(job);
}

function listedJob(job: DataJob): RunningJob {
  const { ID, Kind, Stack, Parts } = job;
  return {
    ID,
    Kind,
    ...(Stack !== undefined && { Stack }),
    Names: namesOf(Parts),
    ...jobProgress(job),
    Cancel: UNCHANGED,
    method: "job.cancel",
    end: (context) => void endJob(context, { id: ID, result: cancelled }),
  };
}

/** @throws FleetError not-found; conflict if the job must finish */
export function cancelJob(
  context: ControlContext,
  { name, job: id }: CancelMethod["args"],
): CancelMethod["result"] {
  const job = [...backupJobs(context.tx)].find(({ ID }) => ID === id);
  if (!job) throw new FleetError("not-found", `the job of ${name} has ended already`);
  return cancel(context, job);
}

/** The id of the stack's own job, to cancel it. @throws FleetError not-found */
export function jobIdOfStack(view: View, stack: string): string {
  const job = jobOfStack(view, stack);
  if (job) return job.ID;
  throw new FleetError("not-found", `no backup or restore of ${stack} is running`);
}

/**
 * The id of the job that has this volume among its parts, to cancel it.
 * @throws FleetError not-found; unavailable during a safe update
 */
export function jobIdOfVolume(view: View, name: string): string {
  const job = [...backupJobs(view)].find(({ Names }) => Names?.includes(name));
  if (job) return job.ID;
  const other = reservationOf(findVolume(view, name));
  if (other?.Kind === "update") throw busyWith(other);
  throw new FleetError("not-found", `no backup, restore or check of ${dataTitle(name)} is running`);
}

/**
 * Whether the volume has a job of its own. A `Job` with a `Stack` does not count: it only
 * reserves the volume for that stack's job, which has its own entry.
 */
const hasOwnJob = ({ Job }: Volume): boolean => !!Job && !Job.Stack;

function listedVolumeJob(view: View, job: VolumeJob, Names: string[]): RunningJob {
  return {
    ID: job.ID,
    Kind: job.Kind,
    Names,
    ...jobProgress(job),
    Cancel: cancelOfVolume(view, Names[0]!, job),
    method: "job.cancel",
    end(context) {
      for (const name of Names) endVolumeRestore(context, { name, id: job.ID, result: cancelled });
    },
  };
}

function listedStackJob(view: View, job: StackJob, Stack: string): RunningJob {
  return {
    ID: job.ID,
    Kind: job.Kind,
    Stack,
    Names: namesOf(job.Parts),
    ...jobProgress(job),
    Cancel: cancelOfStack(view, Stack, job),
    method: "job.cancel",
    end: (context) => void endStackJob(context, { name: Stack, id: job.ID, result: cancelled }),
  };
}

/** A restore that is `Replacing` the data can be cancelled only if its node is gone. */
function cancelOfVolume(view: View, name: string, job: VolumeJob): Job["Cancel"] {
  if (!job.Replacing) return UNCHANGED;
  const again = `fleet volume restore --node NODE ${shellWord(name)}`;
  if (!view.get("node", job.NodeID)) return { Effect: `its node is gone, so run ${again}` };
  const alternative = job.Problem === undefined ? "" : `, or restore on another node: ${again}`;
  return {
    Refusal: `the restore of ${
      dataTitle(name)
    } has begun to replace the data, and tasks must not start with a part of it: let it finish${alternative}`,
  };
}

/**
 * A restore that is `Replacing` the data can be cancelled only if one of its nodes is gone, or in
 * the phase `start`, when all data is restored and only the services are missing.
 */
function cancelOfStack(view: View, stack: string, job: StackJob): Job["Cancel"] {
  if (!job.Replacing) return UNCHANGED;
  const again = `run fleet stack restore ${stack} again`;
  if (job.Phase === "start") {
    return { Effect: "the data is restored, and the services stay removed until you deploy them" };
  }
  if (job.Parts.some(({ NodeID }) => !view.get("node", NodeID))) {
    return {
      Effect: `the services are removed, and the data may be restored in part, so ${again}`,
    };
  }
  const alternative = job.Problem === undefined ? "" : `, or ${again}`;
  return {
    Refusal:
      `the restore of ${stack} has begun to replace the data, and services must not start with a part of it: let it finish${alternative}`,
  };
}
