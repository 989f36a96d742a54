/** The texts about keep rules, for the command line and the dashboard. */
import type { BackupPlan, KeepRules } from "@/src/model/data/volume_backup.ts";
import { NEVER } from "../records/model/stack_backup.ts";

/** The rules that people are offered. None applies until a person saves it. */
export const PROPOSED_KEEP: KeepRules = { Daily: 7, Weekly: 5, Monthly: 12 };

export const NO_RULES_TEXT =
  "no backup is ever removed, so the repository grows until its storage is full";

/** Such as `7 daily, 5 weekly`; empty without rules. */
export const keepText = (keep: KeepRules = {}): string =>
  Object.entries(keep).map(([rule, count]) => `${count} ${rule.toLowerCase()}`).join(", ");

/** Whether a plan makes backups, but has no rule that removes any. */
export const growsForEver = (plan: BackupPlan | undefined): boolean =>
  plan?.Schedule !== undefined && plan.Schedule !== NEVER && keepText(plan.Keep) === "";
