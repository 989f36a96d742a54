/** The types for a recovery. */
import type { BackupFacts } from "@/src/model/cluster/backup.ts";
import type { PlannedRestore } from "../records/model/snapshot.ts";
import type { StateSnapshot } from "../repository/model/cluster_traces.ts";
import type { StackBackup } from "../records/model/stack_backup.ts";
import type { StackDataPlan } from "@/src/features/volumes/jobs/stack_data.model.ts";

/** The state that a recovery uses. */
export interface FoundState {
  readonly Snapshot: StateSnapshot;
  readonly Facts: BackupFacts;
  readonly Warnings: readonly string[];
  readonly Preview?: RecoveryPreview;
}

/** A stack, or a service outside all stacks, with the backups that bring its data back. */
export interface AppPreview {
  readonly Name: string;
  /** Newest first. */
  readonly Backups: readonly { readonly ID: string; readonly Time: string }[];
  /** Its volumes and folders that no backup has. */
  readonly Unsaved: readonly string[];
}

export interface RecoveryPreview {
  readonly Apps: readonly AppPreview[];
  /** Where a backup is not the newest, or lacks what an earlier one has, as sentences. */
  readonly Notes: readonly string[];
  /** The data that has no backup and for which no task waits, as sentences. */
  readonly Emptied: readonly string[];
}

/** The restore of a whole stack, which `Runs` another version than its backup. */
export interface PlannedStackRestore extends StackDataPlan {
  readonly Backup: StackBackup;
  readonly Runs: number;
}

/** What a recovered cluster still lacks. */
export interface RecoveryPlan {
  /** Restores that can start now. */
  readonly Restores: readonly PlannedRestore[];
  readonly Stacks: readonly PlannedStackRestore[];
  /**
   * Restores that run already: the job's id, one of the volumes or folders that it restores, and
   * its `Stack` if it restores a whole one.
   */
  readonly Running: readonly {
    readonly ID: string;
    readonly Name: string;
    readonly Stack?: string;
  }[];
  /** What does not come back as it was last, as sentences. */
  readonly Notes: readonly string[];
  /** What needs another machine, as sentences. */
  readonly Waiting: readonly string[];
  /** What no backup has, as sentences with the way out. */
  readonly Lost: readonly string[];
}

/** A project whose folder lacked files. `Note` tells the person what the recovery did about it. */
export interface RecoveredProject {
  readonly Stack: string;
  readonly Note: string;
  readonly HasFailed: boolean;
}
