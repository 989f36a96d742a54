/**
 * Changes when a stack is backed up, and which of its volumes and folders the backups leave out.
 * The name `ALL_STACKS` stands for the common schedule of the stacks that have none of their own.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { checkFloor } from "@/src/model/cluster/floor.ts";
import { timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import { ALL_STACKS, NEVER, type StackBackups } from "../../records/model/stack_backup.ts";
import { backupCover } from "./covered_data.ts";
import { changedExclusions } from "@/src/features/volumes/inventory/core/exclusions.ts";
import { checkStackExists, namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { mergedPlan } from "./backup_plans.ts";
import { putStackBackups } from "../../records/core/stack_records.ts";

type PlanRequest = ControlArgs<"stack.plan-backups">;

/** @throws FleetError invalid, not-found, conflict */
export function planStackBackups(context: ControlContext, request: PlanRequest): null {
  const { tx } = context;
  const { name, plan } = request;
  checkFloor(tx, "schedules of backups");
  if (name !== ALL_STACKS) checkStackExists(tx, name);
  const excluded = excludedNames(tx, request);
  putStackBackups(tx, name, {
    ...(plan && { Plan: changedPlan(context, name, plan) }),
    Exclude: excluded.length > 0 ? excluded : undefined,
  });
  return null;
}

/** The volumes and folders that backups leave out after the request. */
function excludedNames(view: View, { name, exclude = [], include = [] }: PlanRequest) {
  const old = view.get("backup", name)?.Exclude ?? [];
  // What a backup would save if nothing were left out.
  const cover = backupCover(view, name, []);
  const excluded = changedExclusions(view, name, cover, { old, exclude, include });
  const dataNames = namesOf(cover.parts);
  const leavesNothing = dataNames.length > 0 && dataNames.every((data) => excluded.includes(data));
  if (exclude.length > 0 && leavesNothing) {
    throw new FleetError("invalid", `that would leave out all data of ${name}: keep some in`);
  }
  return excluded;
}

/** Merges the request's fields into the stored plan. Undefined if no setting is left in it. */
function changedPlan(
  { tx, nowMs }: ControlContext,
  stack: string,
  change: NonNullable<PlanRequest["plan"]>,
): StackBackups["Plan"] {
  const old = tx.get("backup", stack)?.Plan;
  const isNever = (change.Schedule ?? old?.Schedule) === NEVER;
  if (!isNever) return mergedPlan(tx, old, change, nowMs);
  // `NEVER` is no cron expression. A stack stores it to opt out of the common schedule.
  const unscheduled = mergedPlan(tx, old, { ...change, Schedule: "" }, nowMs);
  if (stack === ALL_STACKS) return unscheduled;
  return { Since: timeText(nowMs), ...unscheduled, Schedule: NEVER };
}
