/** The control methods of backups: their arguments and results, and the function of each. */
import {
  recordKey,
  recordKeysRemoved,
  recordPassword,
  recordPrune,
  recordSwap,
  removeRepository,
  setRepository,
} from "../repository/core/repositories.ts";
import { planBackups } from "../schedules/core/backup_plans.ts";
import { startJob } from "./volume_jobs.ts";
import type { BackupPlan, JobKind } from "@/src/model/data/volume_backup.ts";
import type { PastTask } from "@/src/model/tasks/past_task.ts";
import type { Handlers } from "@/src/core/control/feature.ts";
import type { ServicesToRestore } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { NodesKey } from "../repository/model/backup_repository.ts";
import type { RestorePart } from "../records/model/snapshot.ts";
import type { StackResult } from "../records/model/stack_backup.ts";
import { planStackBackups } from "../schedules/core/stack_backup_plan.ts";
import { startStackBackup } from "../save/core/start_stack_backup.ts";
import { startStackRestore } from "../restore/core/start_stack_restore.ts";
import {
  cancelCheck,
  endCheck,
  limitChecks,
  recordCheck,
  recordInventory,
  requestCheck,
} from "../checks/core/check_records.ts";
import type { Inventory, RepositoryCheck } from "../records/model/repository_check.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import type { Blank } from "@/src/model/data/blank_data.ts";
import { findDataJob, type JobChange, type StackJob } from "../records/model/data_job.ts";
import { endJob } from "../jobs/core/job_ends.ts";
import { storeJob, withChange } from "../jobs/core/job_records.ts";
import { putStackBackups } from "../records/core/stack_records.ts";
import { advanceRestore } from "../restore/core/restore_progress.ts";

interface Methods {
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
      /** The snapshot that a check reads. */
      snapshot?: string;
      scheduled?: boolean;
      /** All that a restore brings back on `nodeId`. */
      parts?: readonly RestorePart[];
      /** Allows a restore to delete the old data if the disk has no room to keep it. */
      overwrite?: boolean;
    };
    result: { id: string };
  };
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
      backup?: string;
      /** Replaces `backup` in an undo: the start of the restore that has set the data aside. */
      aside?: string;
      /** When the backup was made. */
      backupAt?: string;
      parts: StackJob["Parts"];
      /** The folders that have moved since. */
      moved?: NonNullable<StackJob["Moved"]>;
      /** The names that the plan leaves as they are. */
      unrestored?: readonly string[];
      /** Set if a deployer restores: for each service, the volumes that must have no options. */
      plain?: NonNullable<StackJob["Plain"]>;
      /** Allows the restore to delete the old data if the disk has no room to keep it. */
      overwrite?: boolean;
      /** A guess of the tasks that had ended and must not run again, if the backup lists none. */
      guessedPast?: readonly PastTask[];
    };
    result: { id: string };
  };
  /** Records what a backup has read of the data that it leaves out. */
  "stack.blanks": { args: { name: string; blanks: readonly Blank[] }; result: null };
  /** Does nothing if the job has ended. A backup keeps the tasks of the parts `stopped` stopped. */
  "job.progress": {
    args: { id: string; change: JobChange; stopped?: readonly StackPart[] };
    result: null;
  };
  "job.ended": {
    args: {
      id: string;
      result: Partial<Omit<StackResult, "ID">>;
      /** Set if the job has failed at a snapshot that cannot be read. */
      isUnread?: boolean;
      /** The parts that a backup has saved, with their snapshots. The default is all of the job's. */
      parts?: readonly StackPart[];
      /** What runs after a stack's restore. */
      revival?: ServicesToRestore;
      /** The excluded data that a stack's restore makes again if it is lost. */
      blanks?: readonly Blank[];
    };
    result: null;
  };
  /** These two change nothing. They put a download, or a restore of a path, into the audit log. */
  "stack.download": { args: { name: string }; result: null };
  "stack.restore-path": { args: { name: string }; result: null };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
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
  "stack.plan-backups": planStackBackups,
  "stack.backup": startStackBackup,
  "stack.restore": startStackRestore,
  "stack.blanks"({ tx }, { name, blanks }) {
    putStackBackups(tx, name, { Blanks: blanks });
    return null;
  },
  "job.progress"(context, { id, change, stopped }) {
    const job = findDataJob(context.tx, id);
    if (job?.Kind === "restore") advanceRestore(context, job, change);
    else if (job) storeJob(context.tx, withChange(job, change, context.nowMs), stopped);
    return null;
  },
  "job.ended": endJob,
  "stack.download": () => null,
  "stack.restore-path": () => null,
};
