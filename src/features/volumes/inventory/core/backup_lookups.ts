/** What the feature `backups` adds to the answers about volumes and stacks. */
import { controlFeatures } from "@/src/core/control/feature.ts";
import type { JobResult, VolumeJob } from "@/src/model/data/volume_backup.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import type { View } from "@/src/model/view.ts";
import type { BackupSummary, ListedVolume } from "../volume_list.model.ts";
import type { Tone } from "@/src/model/app_verdict.ts";

/** What the status of an app needs of its stack's backups. */
export interface StackBackupFacts {
  /** The volumes and folders that a person has left out. */
  readonly leftOut: readonly string[];
  readonly hasLastFailed: boolean;
  /** The newest backup that has saved data. */
  readonly newest?: { readonly At: string; readonly Kind: "whole" | "partial" | "damaged" };
}

export interface BackupLookups {
  factsOf(view: View, stack: string): StackBackupFacts;
  /**
   * When the stack has last started from its backup. Undefined before its first proof.
   * @param ago makes words such as `2 days ago`
   */
  proofOf(
    view: View,
    stack: string,
    ago: (time: string) => string,
  ): { readonly tone: Tone; readonly text: string } | undefined;
  /** Whether the stack's last whole backup is known to lack a volume or folder. */
  lacks(view: View, stack: string, name: string): boolean;
  /** Whether the stack has a schedule, a job or a result of backups. */
  knowsStack(view: View, stack: string): boolean;
  /** What a running job knows beyond its reservation. */
  progressOf(view: View, jobId: string): Pick<VolumeJob, "Bytes" | "Replacing" | "Problem">;
  /** The volumes and folders that the backups of stacks leave out. */
  leftOut(view: View): ReadonlySet<string>;
  /** The time of a backup of this data that the volume's own record does not know. */
  unrecordedAt(
    view: View,
    stack: string | undefined,
    data: { readonly volume: Volume; readonly place: VolumePlace },
  ): string | undefined;
  /** The schedules and last results of a volume's backups, also those of its app. */
  summaryOf(view: View, volume: Volume): BackupSummary;
  /** What the checks of the repository say about a volume's backup. */
  checkOf(
    view: View,
    name: string,
    backup: JobResult,
  ): Pick<ListedVolume, "BackupCheck" | "DamagedBackups">;
}

declare module "@/src/core/control/feature.ts" {
  interface ControlFeature {
    readonly backupLookups?: BackupLookups;
  }
}

/** Undefined without the feature `backups`, which volumes do not need. */
export const backupLookups = (view: View): BackupLookups | undefined =>
  controlFeatures(view).find((feature) => feature.backupLookups)?.backupLookups;
