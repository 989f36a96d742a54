/** The texts about keep rules, for the command line and the dashboard. */
import type { BackupPlan, KeepRules } from "@/src/model/data/volume_backup.ts";
import { NEVER } from "../records/model/stack_backup.ts";

/** The rules of a new schedule that names none. */
export const DEFAULT_KEEP: KeepRules = { Daily: 7, Weekly: 5, Monthly: 12 };

/** As a change of a plan, this drops every rule, so that all backups stay. */
export const KEEP_ALL: Required<KeepRules> = {
  Last: 0,
  Hourly: 0,
  Daily: 0,
  Weekly: 0,
  Monthly: 0,
  Yearly: 0,
};

export const NO_RULES_TEXT =
  "no backup is ever removed, so the repository grows until its storage is full";

/** Such as `7 daily, 5 weekly`; empty without rules. */
export const keepText = (keep: KeepRules = {}): string =>
  Object.entries(keep).map(([rule, count]) => `${count} ${rule.toLowerCase()}`).join(", ");

/** Whether a plan makes backups, but has no rule that removes any. */
export const growsForEver = (plan: BackupPlan | undefined): boolean =>
  plan?.Schedule !== undefined && plan.Schedule !== NEVER && keepText(plan.Keep) === "";

/** Says which backups stay. */
export const keptText = (plan: BackupPlan | undefined): string =>
  growsForEver(plan) ? `all backups: ${NO_RULES_TEXT}` : keepText(plan?.Keep) || "all backups";
