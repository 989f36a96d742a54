/** Says how one volume is backed up. Most volumes have no schedule of their own, but their app's. */
import type { Volume } from "@/src/model/data/volume.ts";
import type { BackupPlan, JobResult } from "@/src/model/data/volume_backup.ts";
import type { View } from "@/src/model/view.ts";
import { stackDatasets } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type {
  BackupSummary,
  ResultSummary,
} from "@/src/features/volumes/inventory/volume_list.model.ts";
import { NEVER } from "../../records/model/stack_backup.ts";
import { keptText } from "../keep_words.model.ts";
import { planOf, runningStacks } from "./stack_schedules.ts";

export function volumeSummary(view: View, volume: Volume): BackupSummary {
  const { ID, BackupPlan: ownPlan } = volume;
  const stacks = runningStacks(view)
    .filter((stack) => stackDatasets(view, stack).some(({ name }) => name === ID));
  const saving = stacks.filter((stack) => !view.get("backup", stack)?.Exclude?.includes(ID));
  const plans = [
    ...saving.map((stack) => ({ plan: planOf(view, stack), whose: `with the app ${stack}` })),
    { plan: ownPlan, whose: "for this volume alone" },
  ];
  const schedules = plans.filter(({ plan }) => isScheduled(plan))
    .map(({ plan, whose }) => `${plan!.Schedule} (${plan!.Zone ?? "UTC"}), ${whose}`);
  const kept = plans.filter(({ plan }) => isScheduled(plan) || plan?.Keep)
    .map(({ plan, whose }) => `${keptText(plan)}, ${whose}`);
  const isLeftOut = stacks.length > 0 && saving.length === 0;
  const none = isLeftOut ? `none: the backups of ${stacks.join(", ")} leave it out` : "none";
  return {
    Schedule: schedules.join("; ") || none,
    Kept: kept.join("; ") || keptText(undefined),
    LastBackup: resultSummary(view, volume, "LastBackup"),
    LastRestore: resultSummary(view, volume, "LastRestore"),
  };
}

const isScheduled = (plan: BackupPlan | undefined): boolean => (plan?.Schedule ?? NEVER) !== NEVER;

function resultSummary(
  view: View,
  volume: Volume,
  field: "LastBackup" | "LastRestore",
): ResultSummary | undefined {
  const result: JobResult | undefined = volume[field];
  if (!result) return undefined;
  const { ID, At, Problem, Note, Bytes, Names = [], Stack } = result;
  if (Stack === undefined) {
    const others = Names.filter((name) => name !== volume.ID).join(", ");
    return { At, Problem, Note, Bytes, Together: others ? `with ${others}` : undefined };
  }
  // Only the app's record has the size of an app's job.
  const { [field]: last, GoodBackup } = view.get("backup", Stack) ?? {};
  const whole = [last, GoodBackup].find((result) => result?.ID === ID);
  return { At, Problem, Note, Bytes: whole?.Bytes, Together: `with all data of ${Stack}` };
}
