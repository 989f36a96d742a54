/**
 * The control methods of this feature, which are all the changes to volumes, copies and backups
 * that can be requested. The leader runs each as a function over a transaction. This file only
 * declares their arguments and results, and names the function of each.
 *
 * A `name` is that of a volume or stack, or the path of a bind-mounted folder. A "part" is one
 * volume or folder in a job. In a "failover", a standby copy on another node replaces lost data.
 */
import type { CopyLosses } from "@/src/model/data/data_loss.ts";
import type { PastTask } from "@/src/model/tasks/past_task.ts";
import { resetVolume } from "../inventory/core/start_without_data.ts";
import type { Handlers } from "@/src/core/control/feature.ts";
import type { DataRecord } from "@/src/model/data/data_records.ts";
import type { ServicesToRestore } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { Lapse, NodeLease } from "@/src/model/data/lease.ts";
import type {
  AsideData,
  CopyPlan,
  MoveResult,
  NodeData,
  VolumeCopy,
  VolumeMove,
} from "@/src/model/data/volume.ts";
import type { BackupPlan, JobKind, JobResult, VolumeJob } from "@/src/model/data/volume_backup.ts";
import type { NodesKey } from "@/src/features/backups/recovery/model/recovery.ts";
import type { RestorePart } from "@/src/features/backups/model/snapshot.ts";
import type { StackJob, StackResult } from "@/src/features/backups/model/stack_backup.ts";
import { planStackBackups } from "@/src/features/backups/jobs/core/stack_backup_plan.ts";
import { endStackJob } from "@/src/features/backups/jobs/core/stack_job_ends.ts";
import { progressStackJob } from "@/src/features/backups/jobs/core/stack_job_progress.ts";
import {
  startStackBackup,
  startStackRestore,
} from "@/src/features/backups/jobs/core/stack_jobs.ts";
import { moveStack } from "../moves/core/stack_moves.ts";
import { planBackups } from "@/src/features/backups/schedules/core/backup_plans.ts";
import {
  recordKey,
  recordKeysRemoved,
  recordPassword,
  recordPrune,
  recordSwap,
  removeRepository,
  setRepository,
} from "@/src/features/backups/repository/core/repositories.ts";
import { recordAside } from "../set_aside/core/records.ts";
import { endJob, progressJob } from "@/src/features/backups/jobs/core/volume_job_ends.ts";
import { startJob } from "@/src/features/backups/jobs/core/volume_jobs.ts";
import { beginFailover, endFailover } from "../standby/core/failover_records.ts";
import { correctCopies, planCopies, recordCopy } from "../standby/core/copy_records.ts";
import type { CopyStates } from "../jobs/model/data_calls.ts";
import {
  endLoss,
  recordDoubt,
  recordLease,
  releaseWitness,
} from "../standby/core/lease_records.ts";
import { moveVolume } from "../moves/core/volume_moves.ts";
import { endMove, progressMove } from "../moves/core/move_ends.ts";
import { recallData } from "../inventory/core/recall_after_restore.ts";
import { recordNodesAsked, reportVolumes } from "../inventory/core/volume_reports.ts";
import { findVolume, forgetVolume } from "../inventory/core/volume_records.ts";
import { cancelling, type CancelMethod } from "@/src/core/control/jobs.ts";
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { busyWith } from "@/src/model/job.ts";
import {
  cancelCheck,
  endCheck,
  limitChecks,
  recordCheck,
  recordInventory,
  requestCheck,
} from "@/src/features/backups/checks/core/check_records.ts";
import type {
  Inventory,
  RepositoryCheck,
} from "@/src/features/backups/checks/model/repository_check.ts";
import type { StackPart } from "../jobs/model/stack_data.ts";
import type { StackMoveAnswer } from "../moves/model/stack_move.ts";

interface Methods {
  /** Records which volumes and folders a node has. */
  "volume.report": {
    args: {
      nodeId: string;
      /** The volumes that are in use or not empty. Ignored if `exact` is set. */
      volumes: readonly string[];
      /**
       * The details of all the node's volumes, and of the `folders` that it was asked about. Absent
       * for a node below `DATA_LEVEL`, which can only list names.
       */
      exact?: { data: readonly NodeData[]; folders: readonly string[] };
      /** If true, the report only adds to what is known: data that it omits is not missing. */
      keepsOthers?: boolean;
      /**
       * The state when the node was asked: the store's index, and for each name, when a task last
       * started on that data. It shows which records have changed since, and may be newer than the
       * answer.
       */
      asked?: { index: number; usedAt: Readonly<Record<string, string>> };
    };
    result: null;
  };
  /** Records that nodes have reported their data for these tasks, after the store's `index`. */
  "volume.looked": { args: { taskIds: readonly string[]; index: number }; result: null };
  /** Records what a node knows about its data, after a restore of the cluster. */
  "volume.recall": { args: { nodeId: string; records: readonly DataRecord[] }; result: null };
  /** Records the old data of these volumes that nodes have kept after a move or a replacement. */
  "volume.aside": {
    args: { lists: readonly { name: string; aside: readonly AsideData[] }[] };
    result: null;
  };
  /** Records that a node no longer has a volume. */
  "volume.forget": { args: { name: string; nodeId: string }; result: null };
  /**
   * Starts moving a volume's data. `from` is needed only if several nodes hold data for the volume.
   */
  "volume.move": {
    /** With `isForDrain`, the project of the data keeps its home. */
    args: { name: string; from?: string; to?: string; isForDrain?: boolean };
    result: { id: string; to: string };
  };
  "volume.cancel": CancelMethod;
  /** Records the progress of a move. The result is false if the move was aborted. */
  "volume.progress": {
    args: {
      id: string;
      move: Partial<Pick<VolumeMove, "Phase" | "Bytes" | "Total">>;
    };
    result: boolean;
  };
  /** Ends a move, and records how it has ended. The result is false if it had ended already. */
  "volume.moved": {
    args: { id: string; result: Partial<MoveResult> };
    result: boolean;
  };
  /**
   * Lets tasks that are waiting for a volume's data start without that data. With `nodeId`,
   * it only gives up the data that is missing on this node.
   */
  "volume.reset": { args: { name: string; nodeId?: string }; result: null };
  /** Changes how many standby copies a volume has, and how often they are made. */
  "volume.update": { args: { name: string; plan: Partial<CopyPlan> }; result: null };
  /**
   * Records a completed copy of a volume, or the reason why copying failed. `lost` is the id of a
   * node that no longer has its copy. `others` has the other volumes of the same copy, with their
   * sizes. `failedLastFrom` is the id of the source node if the failed copy was a last one.
   */
  "volume.copied": {
    args: {
      name: string;
      copy?: VolumeCopy;
      problem?: string;
      lacksRoom?: boolean;
      failedLastFrom?: string;
      lost?: string;
      others?: Readonly<Record<string, number>>;
      settled?: Readonly<Record<string, string>>;
      losses?: CopyLosses;
    };
    result: null;
  };
  /** Corrects the records of a node's standby copies by what that node says of them. */
  "volume.copies-checked": { args: { nodeId: string; states: CopyStates }; result: null };
  /**
   * Switches the tasks that use a volume over to the copies on the node `nodeId`. With `isDue`, the
   * call is refused unless the data is still lost for good. For a node that is down, `lapse` must
   * prove that its tasks have stopped.
   */
  "volume.take-over": {
    args: { name: string; nodeId: string; isDue?: boolean; lapse?: Lapse };
    result: null;
  };
  /**
   * Stores a node's lease, which is its right to write to data that can fail over. Without `lease`,
   * removes it. A node that is cut off from the leader renews it through other nodes, the
   * "witnesses".
   */
  "volume.lease": { args: { nodeId: string; lease?: NodeLease }; result: null };
  /** Records that the node is no longer a witness for the leases of the nodes `holderIds`. */
  "volume.witness-released": {
    args: { nodeId: string; holderIds: readonly string[] };
    result: null;
  };
  /**
   * Records why there is no failover from a node that is down. `agent`: its machine answers, so its
   * tasks may still run. `witnesses`: too few nodes rule out that it has renewed its lease. Without
   * `doubt`, the reason has ended.
   */
  "volume.doubt": { args: { nodeId: string; doubt?: "agent" | "witnesses" }; result: null };
  /** Records that the lost node no longer writes to the data that a copy on `nodeId` replaced. */
  "volume.loss-ended": { args: { name: string; nodeId: string }; result: null };
  /** Records that a node has put its copies in place, or why it cannot. */
  "volume.taken-over": {
    args: { names: readonly string[]; nodeId: string; problem?: string };
    result: null;
  };
  /** Sets the repository for backups of volumes. */
  "repository.set": {
    args: {
      url: string;
      password: string;
      env: Readonly<Record<string, string>>;
      /** The nodes' own key. It opens the backups of volumes, but not the cluster's state. */
      key?: NodesKey;
      /** The `KeyID` under which the cluster knows this repository already. */
      knownKey?: string | undefined;
    };
    result: null;
  };
  /** Gives nodes their own key of the repository that was set at `createdAt`. */
  "repository.keyed": { args: { createdAt: string; key: NodesKey }; result: null };
  /** Switches to another known repository that has appeared at the same address. */
  "repository.swapped": { args: { knownKey: string }; result: null };
  /**
   * Records a new password of the repository. `ownKey` is the id of the new password's key, and
   * `oldKeys` are the ids of the keys of earlier passwords, which are removed later.
   */
  "repository.password": {
    args: {
      createdAt: string;
      password: string;
      key: NodesKey;
      ownKey: string;
      oldKeys: readonly string[];
    };
    result: null;
  };
  /** Records that these keys of earlier passwords are gone from the repository. */
  "repository.keys-removed": { args: { keys: readonly string[] }; result: null };
  "repository.remove": { args: Record<string, never>; result: null };
  /** Records that unneeded data was removed from the backup repository. */
  "repository.pruned": { args: Record<string, never>; result: null };
  /** Orders a check of all data (`read`) or a repair. `forget` gives up the damaged backups. */
  "repository.check": { args: { kind: "read" | "repair" | "forget" }; result: { id: string } };
  "repository.cancel-check": { args: Record<string, never>; result: null };
  /** Limits how much data a check reads. Without `bytes`, the default applies again. */
  "repository.limit-checks": { args: { bytes?: number | undefined }; result: null };
  /** Records what a node has found in the repository that was set at `createdAt`. */
  "repository.checked": { args: { createdAt: string; check: RepositoryCheck }; result: null };
  /** Records which backups the next check must find in the repository `id`. */
  "repository.inventory": { args: { id: string; inventory: Inventory }; result: null };
  /**
   * Records the end of the check or repair that began at `at`. `request` is the id of the person's
   * request, if one has started it.
   */
  "repository.check-ended": {
    args: { at: string; request?: string | undefined; problem?: string | undefined };
    result: null;
  };
  "volume.plan-backups": {
    args: { name: string; plan: Partial<Omit<BackupPlan, "Since">> };
    result: null;
  };
  /**
   * Starts a backup, restore or check job. A scheduled job that cannot start is recorded as failed.
   */
  "volume.start-job": {
    args: {
      name: string;
      kind: JobKind;
      nodeId?: string;
      snapshot?: string;
      scheduled?: boolean;
      /** All that a restore brings back on `nodeId`. Without it, only `name` is restored. */
      parts?: readonly RestorePart[];
      /** Allows a restore to delete the old data if the disk has no room to keep it. */
      overwrite?: boolean;
    };
    result: { id: string };
  };
  /** Records the progress of a job. The result is false if the job was aborted. */
  "volume.job-progress": {
    args: {
      name: string;
      id: string;
      job: Partial<Pick<VolumeJob, "Phase" | "Bytes" | "Total" | "Replacing" | "Problem">>;
    };
    result: boolean;
  };
  "volume.job-ended": {
    args: {
      name: string;
      id: string;
      result: Partial<Omit<JobResult, "Reason">>;
      reason?: JobResult["Reason"];
    };
    result: null;
  };
  "volume.cancel-job": CancelMethod;
  /** Changes the schedule of a stack or of `ALL_STACKS`, and the data that backups leave out. */
  "stack.plan-backups": {
    args: {
      name: string;
      plan?: Partial<Omit<BackupPlan, "Since">>;
      exclude?: readonly string[];
      include?: readonly string[];
    };
    result: null;
  };
  "stack.backup": { args: { name: string; scheduled?: boolean }; result: { id: string } };
  "stack.restore": {
    args: {
      name: string;
      backup: string;
      parts: readonly StackPart[];
      /** Set if a deployer restores: for each service, the volumes that must have no options. */
      plain?: NonNullable<StackJob["Plain"]>;
      /** Allows the restore to delete the old data if the disk has no room to keep it. */
      overwrite?: boolean;
      /** A guess of the tasks that had ended and must not run again, if the backup lists none. */
      guessedPast?: readonly PastTask[];
    };
    result: { id: string };
  };
  /**
   * Records the progress of a stack's backup or restore. The result is false if the job has ended.
   * A backup keeps the tasks that use the data in `stopped` stopped.
   */
  "stack.job-progress": {
    args: {
      name: string;
      id: string;
      job: Partial<Pick<StackJob, "Phase" | "Bytes" | "Problem" | "Replacing" | "Note">>;
      stopped?: readonly StackPart[];
    };
    result: boolean;
  };
  "stack.job-ended": {
    args: {
      name: string;
      id: string;
      result: Partial<Omit<StackResult, "ID" | "At">>;
      /** The volumes and folders that a backup has saved on each node, with their snapshots. */
      saved?: readonly StackPart[];
      /** What runs after a restore. */
      revival?: ServicesToRestore;
    };
    result: null;
  };
  "stack.cancel-job": CancelMethod;
  /** These two change nothing. They put a download, or a restore of a path, into the audit log. */
  "stack.download": { args: { name: string }; result: null };
  "stack.restore-path": { args: { name: string }; result: null };
  /** Starts moving all of a stack's data to the node `to`. */
  "stack.move": { args: { name: string; to: string }; result: StackMoveAnswer };
  "stack.cancel-move": CancelMethod;
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

const notFound = (text: string): FleetError => new FleetError("not-found", text);

export const methods: Handlers<keyof Methods> = {
  "volume.report": reportVolumes,
  "volume.looked": recordNodesAsked,
  "volume.recall": recallData,
  "volume.aside": recordAside,
  "volume.forget": forgetVolume,
  "volume.move": moveVolume,
  "volume.cancel": cancelling(
    "volume",
    ["move"],
    (name, view) => notFound(`${dataTitle(findVolume(view, name).ID)} is not being moved`),
  ),
  "volume.progress": progressMove,
  "volume.moved": endMove,
  "volume.reset": resetVolume,
  "volume.update": planCopies,
  "volume.copied": recordCopy,
  "volume.copies-checked": correctCopies,
  "volume.take-over": beginFailover,
  "volume.taken-over": endFailover,
  "volume.lease": recordLease,
  "volume.witness-released": releaseWitness,
  "volume.doubt": recordDoubt,
  "volume.loss-ended": endLoss,
  "repository.set": setRepository,
  "repository.keyed": recordKey,
  "repository.swapped": recordSwap,
  "repository.password": recordPassword,
  "repository.keys-removed": recordKeysRemoved,
  "repository.remove": removeRepository,
  "repository.pruned": recordPrune,
  "repository.check": requestCheck,
  "repository.cancel-check": cancelCheck,
  "repository.limit-checks": limitChecks,
  "repository.checked": recordCheck,
  "repository.inventory": recordInventory,
  "repository.check-ended": endCheck,
  "volume.plan-backups": planBackups,
  "volume.start-job": startJob,
  "volume.job-progress": progressJob,
  "volume.job-ended": endJob,
  "volume.cancel-job": cancelling("volume", ["backup", "restore", "check"], (name, view) => {
    const job = reservationOf(findVolume(view, name));
    return job?.Kind === "update"
      ? busyWith(job)
      : notFound(`no backup, restore or check of ${dataTitle(name)} is running`);
  }),
  "stack.plan-backups": planStackBackups,
  "stack.backup": startStackBackup,
  "stack.restore": startStackRestore,
  "stack.job-progress": progressStackJob,
  "stack.job-ended": endStackJob,
  "stack.cancel-job": cancelling(
    "stack",
    ["backup", "restore"],
    (name) => notFound(`no backup or restore of ${name} is running`),
  ),
  "stack.download": () => null,
  "stack.restore-path": () => null,
  "stack.move": moveStack,
  "stack.cancel-move": cancelling(
    "stack",
    ["move"],
    (name) => notFound(`the stack ${name} is not being moved`),
  ),
};
