/**
 * Decides when the scheduled backups of whole stacks are due, and lists all schedules. A stack has
 * its own plan, or follows the common plan for all stacks.
 */
import { nextBackupMs } from "@/src/core/data/jobs/backup_state.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { BackupPlan } from "@/src/model/data/volume_backup.ts";
import {
  ALL_STACKS,
  type BackupSchedule,
  NEVER,
  newestBackup,
  type StackResult,
} from "../../records/model/stack_backup.ts";
import { RETRY_MS } from "./due_backups.ts";
import {
  servicesOf,
  stackDatasets,
  stackOf,
} from "@/src/features/volumes/inventory/core/stack_data.ts";
import { jobInTheWay } from "@/src/core/control/jobs.ts";
import { stackNames, takenDownMs } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { Service } from "@/src/model/services/service.ts";
import { backupCover } from "./covered_data.ts";
import { isProjectPart } from "../../records/model/project_parts.ts";
import { jobOfStack } from "../../records/model/data_job.ts";
import { cloneOf } from "@/src/model/stacks/clone.ts";
import { compareText } from "@/src/base/compare_text.ts";
import { failureOf } from "../../records/model/missing_parts.ts";

/**
 * The plan that applies to the stack. A stack without a schedule of its own follows the common
 * plan, but with its own keep rules if it has any. A clone has none.
 */
export function planOf(view: View, stack: string): BackupPlan | undefined {
  if (cloneOf(view, stack)) return undefined;
  const stackPlan = view.get("backup", stack)?.Plan;
  const commonPlan = view.get("backup", ALL_STACKS)?.Plan;
  const hasOwnSchedule = stackPlan?.Schedule !== undefined;
  if (hasOwnSchedule || !commonPlan) return stackPlan;
  return stackPlan?.Keep ? { ...commonPlan, Keep: stackPlan.Keep } : commonPlan;
}

/** The due time of a backup that never comes. It is later than every other time. */
const NEVER_DUE = Infinity;

/** The stacks that have services, sorted. */
export const runningStacks = (view: View): string[] =>
  [...new Set([...view.all("service")].map(stackOf))].filter((name) => name !== "").sort();

/** The running stacks, and those that have gone down since their last backup. Sorted. */
function stacksWithNewData(view: View): string[] {
  const running = runningStacks(view);
  const known = [...stackNames(view), ...Array.from(view.all("backup"), ({ ID }) => ID)];
  const down = [...new Set(known)]
    .filter((stack) => stack !== ALL_STACKS && !running.includes(stack))
    .filter((stack) => !isSavedSinceDown(view, stack));
  return [...running, ...down].sort();
}

/** Whether a stack that is down has a backup with its last writes. */
function isSavedSinceDown(view: View, stack: string): boolean {
  const { WasDown, At, Names = [] } = newestBackup(view, stack) ?? {};
  if (!WasDown) return false;
  // The stack may have run again since. Docker's own client removes services without a `down`.
  const usedMs = Names.flatMap((name) => view.get("volume", name)?.Places ?? [])
    .map(({ UsedAt }) => timeMs(UsedAt));
  return Math.max(takenDownMs(view, stack), ...usedMs) <= timeMs(At);
}

/**
 * When the first backup after `time` is due; without `time`, the first since the stack's creation.
 * Times before the plan was set do not count. `NEVER_DUE` without a schedule.
 */
export function dueAfter(view: View, stack: string, time: string | undefined): number {
  const plan = planOf(view, stack);
  if (plan?.Schedule === undefined || plan.Schedule === NEVER) return NEVER_DUE;
  const services = servicesOf(view, stack);
  const isDown = services.length === 0;
  if (isDown && isSavedSinceDown(view, stack)) return NEVER_DUE;
  const planSetMs = timeMs(plan.Since);
  const sinceMs = isDown
    ? Math.max(timeMs(time), takenDownMs(view, stack), planSetMs)
    : Math.max(timeMs(time) || oldestMs(services), planSetMs);
  return nextBackupMs({ BackupPlan: plan }, sinceMs) ?? NEVER_DUE;
}

const oldestMs = (services: readonly Service[]): number =>
  Math.min(...services.map(({ CreatedAt }) => timeMs(CreatedAt)));

export function hasDataToSave(view: View, stack: string): boolean {
  const { Exclude = [] } = view.get("backup", stack) ?? {};
  const isDown = servicesOf(view, stack).length === 0;
  // No backup can bring back what a stack that is down has lost, so it is not tried every hour.
  const hasData = stackDatasets(view, stack)
    .filter(({ place }) => !isDown || (!place.GoneAt && view.get("node", place.NodeID)))
    .some(({ name }) => !Exclude.includes(name));
  // The folder of a stack that is down may have been deleted on purpose.
  return hasData || (!isDown && backupCover(view, stack).parts.some(isProjectPart));
}

/** The stacks whose backup should start now. A stack that is busy with another job must wait. */
export function dueStacks(view: View, nowMs: number): string[] {
  if (!clusterOf(view)?.BackupRepository || view.count("backup") === 0) return [];
  return stacksWithNewData(view).filter((stack) => isStackDue(view, stack, nowMs));
}

function isStackDue(view: View, stack: string, nowMs: number): boolean {
  if (jobOfStack(view, stack)) return false;
  const { TriedAt, LastBackup } = view.get("backup", stack) ?? {};
  const dueMs = dueAfter(view, stack, TriedAt);
  if (dueMs === NEVER_DUE) return false;
  const isRetryDue = LastBackup?.Problem !== undefined && timeMs(LastBackup.At) + RETRY_MS <= nowMs;
  const isTime = dueMs <= nowMs || isRetryDue;
  return isTime && hasDataToSave(view, stack) && !jobInTheWay(view, stack, "scheduled");
}

/** The running stacks with data that have a schedule or a backup, and those due for a last one. */
export function backedUp(view: View): string[] {
  if (view.count("backup") === 0) return [];
  const hasBackup = (stack: string) => view.get("backup", stack)?.LastBackup !== undefined;
  const hasSchedule = (stack: string) => dueAfter(view, stack, undefined) < NEVER_DUE;
  const runs = (stack: string) => servicesOf(view, stack).length > 0;
  return stacksWithNewData(view).filter((stack) =>
    (hasSchedule(stack) || (hasBackup(stack) && runs(stack))) && hasDataToSave(view, stack)
  );
}

/** Lists the stacks and then the volumes that are backed up at set times, each sorted by name. */
export function backupSchedules(view: View, nowMs: number): BackupSchedule[] {
  const ofStacks = backedUp(view).flatMap((Name) => {
    const last = view.get("backup", Name)?.LastBackup;
    return rowOf({ Of: "stack", Name }, planOf(view, Name), last, nowMs) ?? [];
  });
  const ofVolumes = [...view.all("volume")].flatMap((volume) =>
    rowOf({ Of: "volume", Name: volume.ID }, volume.BackupPlan, volume.LastBackup, nowMs) ?? []
  );
  return [...ofStacks, ...ofVolumes.sort((a, b) => compareText(a.Name, b.Name))];
}

/** One row of the list; undefined if the plan has no schedule. */
function rowOf(
  subject: Pick<BackupSchedule, "Of" | "Name">,
  plan: BackupPlan | undefined,
  last: Pick<StackResult, "At" | "Problem" | "Missing"> | undefined,
  nowMs: number,
): BackupSchedule | undefined {
  if (plan?.Schedule === undefined || plan.Schedule === NEVER) return undefined;
  const nextMs = nextBackupMs({ BackupPlan: plan }, nowMs);
  const row = {
    ...subject,
    Schedule: plan.Schedule,
    Zone: plan.Zone ?? "UTC",
    ...(nextMs && { Next: timeText(nextMs) }),
  };
  if (!last) return row;
  const Problem = failureOf(last);
  return { ...row, Last: { At: last.At, ...(Problem && { Problem }) } };
}
