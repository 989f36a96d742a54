/**
 * What one backup, restore or check needs while this leader carries it out: its connection to the
 * nodes, its limits, and the removal of a stale restic lock before a retry.
 */
import { factsOf, FleetError } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { nodesForBackups, repositoryAccess } from "../repository/core/repository_access.ts";
import { BACKUP_CALLS } from "../repository/model/backup_calls.ts";
import type { JobLimits, JobLink } from "@/src/features/volumes/jobs/job_link.calls.ts";
import { noteFailure, type VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import type { RecordSeal } from "../records/model/stack_backup.ts";
import type { readProject } from "@/src/core/stack/load/pasted_project.ts";
import type { ArgsOf } from "@/src/model/calls/node_call.ts";
import {
  type CloneKind,
  type DataJob,
  findDataJob,
  type JobChange,
} from "../records/model/data_job.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import type { JobKind } from "@/src/roles/manager/job_runner.ts";

export const RETRY_MS = 5_000;
const LIMITS: JobLimits = { attempts: 5, retryMs: RETRY_MS, stopMs: 3 * 60_000 };

/** What only the backups and restores of stacks need. */
export interface StackTools {
  /** Encrypts the record of a stack's backup. */
  readonly seal?: RecordSeal | undefined;
  /** Parses a stack's compose files. */
  readonly readProject?: typeof readProject | undefined;
}

export interface JobRun extends JobLink, StackTools {
  readonly work: VolumeWork;
  readonly perform: Leader["perform"];
  /** Aborts only when this manager no longer leads. */
  readonly leading: AbortSignal;
}

export const jobRun = (
  work: VolumeWork,
  job: Pick<JobRun, "signal" | "leading" | "stack"> & StackTools,
): JobRun => ({
  ...work.options,
  ...job,
  work,
  limits: LIMITS,
  async beforeRetry(error) {
    // Only the machine of a killed restic can tell that its lock is stale. If that machine is gone,
    // the next run removes the lock once it has expired.
    const { store } = work.options;
    const host = factsOf(error)?.lockHolder;
    if (host === undefined) return;
    const request = { access: repositoryAccess(store) };
    for (const { ID, Description } of nodesForBackups(store)) {
      if (Description?.Hostname !== host) continue;
      await callNode(work.options, ID, BACKUP_CALLS["backup-unlock"], request, job)
        .catch((error: unknown) => noteFailure(work.options, "a lock stays", error));
    }
  },
});

/**
 * Names the stack or volume that was just saved, and its `keep` rules. `isFull` says that the
 * backup has failed, because the repository has no room left.
 */
export type TidyRequest = ArgsOf<typeof BACKUP_CALLS["backup-tidy"]>;

/** What the steps of a stored job get. */
export interface StepContext extends JobRun {
  readonly id: string;
  /** The job as the store has it now. @throws once the job or the leadership has ended */
  job(): DataJob;
  /** @param stopped the parts whose tasks a backup keeps stopped */
  storeProgress(change: JobChange, stopped?: readonly StackPart[]): Promise<unknown>;
  /** Removes old snapshots. Returns undefined on success, and otherwise why they stay. */
  tidy(nodeId: string, request: TidyRequest): Promise<string | undefined>;
}

declare module "@/src/core/control/feature.ts" {
  interface ControlFeature {
    /** The steps of further kinds of the table `job`. */
    readonly dataJobKinds?: Readonly<Record<CloneKind, JobKind<StepContext>>>;
  }
}

export function stepContext(run: JobRun, id: string, tidy: StepContext["tidy"]): StepContext {
  return {
    ...run,
    id,
    tidy,
    job() {
      run.signal.throwIfAborted();
      const job = findDataJob(run.store, id);
      if (!job) throw new FleetError("canceled", "the job has ended");
      return job;
    },
    storeProgress: (change, stopped = []) => run.perform("job.progress", { id, change, stopped }),
  };
}
