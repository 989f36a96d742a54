/**
 * Changes when a stack is backed up, and which of its volumes and folders the backups leave out.
 * The name `ALL_STACKS` stands for the common schedule of the stacks that have none of their own.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { timeText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import { ALL_STACKS, NEVER, type StackBackups } from "../../records/model/stack_backup.ts";
import { backupCover } from "./covered_data.ts";
import { changedExclusions } from "@/src/features/volumes/inventory/core/exclusions.ts";
import { checkStackExists, namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { mergedPlan } from "./backup_plans.ts";
import { putStackBackups } from "../../records/core/stack_records.ts";
import { DEFAULT_KEEP, KEEP_ALL, keepText } from "../keep_words.model.ts";
import type { BackupPlan, KeepRules } from "@/src/model/data/volume_backup.ts";
import { dataParts, isProjectPart } from "../../records/model/project_parts.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { checkIsNoClone } from "@/src/model/stacks/clone.ts";

type PlanRequest = ControlArgs<"stack.plan-backups">;

/** @throws FleetError invalid, not-found, conflict */
export function planStackBackups(context: ControlContext, request: PlanRequest): null {
  const { tx } = context;
  const { name, plan } = request;
  if (name !== ALL_STACKS) checkStackExists(tx, name);
  checkIsNoClone(tx, name, "has no backups");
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
  // People name a project's file as the compose file does, such as `./site`.
  const folder = versionInUse(view, name)?.Folder?.Path;
  const files = namesOf(cover.parts.filter(isProjectPart));
  const resolve = (typed: string) =>
    files.find((path) => typed.startsWith(".") && path === cleanPath(`${folder}/${typed}`)) ??
      typed;
  const change = { old, exclude: exclude.map(resolve), include: include.map(resolve) };
  const excluded = changedExclusions(view, name, cover, change);
  const dataNames = namesOf(dataParts(cover.parts));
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
  // `NEVER` is no cron expression. A stack stores it to opt out of the common schedule.
  const checked = isNever ? { ...change, Schedule: "" } : change;
  if (stack === ALL_STACKS) return mergedPlan(tx, old, checked, nowMs);

  const inherited = inheritedRules(tx);
  const rejoinsCommonPlan = change.Schedule === "";
  const before = old && rejoinsCommonPlan ? withoutUnchosenRules(old, inherited) : old;
  const merged = mergedPlan(tx, before, checked, nowMs, before?.Keep ?? inherited);
  const Since = timeText(nowMs);
  if (isNever) return { Since, ...merged, Schedule: NEVER };
  // Without rules the stack would get the common ones, so empty rules record that it keeps all.
  const dropsAllRules = Object.keys(change.Keep ?? {}).length === Object.keys(KEEP_ALL).length;
  const keptAll = before?.Keep !== undefined && keepText(before.Keep) === "" && !change.Keep;
  return dropsAllRules || keptAll ? { Since, Keep: {}, ...merged } : merged;
}

/**
 * The rules of a stack's new schedule. Other rules than those of the common schedule would remove
 * backups that the stack has kept so far.
 */
function inheritedRules(view: View): KeepRules {
  const common = view.get("backup", ALL_STACKS)?.Plan;
  return common?.Keep ?? (common?.Schedule === undefined ? DEFAULT_KEEP : {});
}

/** Drops the rules that came with the stack's schedule, so that the common ones apply again. */
function withoutUnchosenRules(plan: BackupPlan, inherited: KeepRules): BackupPlan {
  const { Keep, ...withoutRules } = plan;
  const isUnchosen = [DEFAULT_KEEP, inherited].some((rules) => keepText(rules) === keepText(Keep));
  return isUnchosen ? withoutRules : plan;
}
