/**
 * What a running backup reads from the schedules and services of its stack or its volumes. A person
 * can change these meanwhile, so each step reads them anew.
 */
import type { Uncovered } from "@/src/model/data/uncovered.ts";
import type { KeepRules } from "@/src/model/data/volume_backup.ts";
import type { View } from "@/src/model/view.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { type DataJob, isOfStack } from "../../records/model/data_job.ts";
import { NEVER } from "../../records/model/stack_backup.ts";
import { backupCover, lackedByVolumes } from "../../schedules/core/covered_data.ts";
import { planOf } from "../../schedules/core/stack_schedules.ts";
import { isCountedApart, keepRulesOf } from "../../schedules/core/volume_keep_rules.ts";

interface BackupRules {
  readonly keep: KeepRules;
  readonly hasSchedule: boolean;
  /** Set if `keep` applies to each node's snapshots separately. */
  readonly ownHistory: boolean;
  readonly execLabel: string | undefined;
}

export function rulesOf(view: View, job: DataJob): BackupRules {
  if (isOfStack(job)) {
    const { Schedule = NEVER, Keep = {}, ExecLabel } = planOf(view, job.Stack) ?? {};
    return { keep: Keep, hasSchedule: Schedule !== NEVER, ownHistory: false, execLabel: ExecLabel };
  }
  const names = wantedNames(job);
  const volumes = names.flatMap((name) => view.get("volume", name) ?? []);
  const plans = volumes.flatMap((volume) => volume.BackupPlan ?? []);
  return {
    keep: keepRulesOf(view, names),
    hasSchedule: plans.some((plan) => plan.Schedule),
    ownHistory: volumes.some((volume) => isCountedApart(view, volume)),
    execLabel: plans.find((plan) => plan.ExecLabel)?.ExecLabel,
  };
}

/** The missing parts count too, because the only schedule of a job can belong to such a part. */
export const wantedNames = ({ Parts, Missing = [] }: DataJob): string[] => [
  ...namesOf(Parts),
  ...namesOf(Missing),
];

/** The app's data that the backup does not try to save, such as a network file system. */
export function uncoveredBy(view: View, job: DataJob): readonly Uncovered[] {
  if (!isOfStack(job)) return lackedByVolumes(view, wantedNames(job), job.Parts[0]!.NodeID);
  // The job saves a part even if a person has excluded it meanwhile.
  const excluded = [...job.LeftOut ?? [], ...view.get("backup", job.Stack)?.Exclude ?? []]
    .filter((name) => !namesOf(job.Parts).includes(name));
  return backupCover(view, job.Stack, excluded).uncovered;
}
