/**
 * Finds the keep rules, such as "7 daily backups", for the snapshots of single volumes, and decides
 * whether the rules count each node's snapshots separately.
 */
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { KeepRules } from "@/src/model/data/volume_backup.ts";
import { tasksWith } from "@/src/features/volumes/inventory/core/volume_users.ts";

/**
 * The rules for the snapshots of data that is backed up together. A snapshot stays if any of the
 * volumes' plans keeps it, so each rule gets its highest count. A plan with a schedule and no rules
 * keeps all snapshots; the result is then empty, which means the same.
 */
export function keepRulesOf(view: View, names: readonly string[]): KeepRules {
  const plans = names.flatMap((name) => view.get("volume", name)?.BackupPlan ?? []);
  if (plans.some(({ Schedule, Keep }) => Schedule !== undefined && !Keep)) return {};
  const rules: Record<string, number> = {};
  for (const [period, count] of plans.flatMap(({ Keep = {} }) => Object.entries(Keep))) {
    rules[period] = Math.max(rules[period] ?? 0, count);
  }
  return rules;
}

/**
 * True if retention rules apply to each node's snapshots separately. This is the case if several
 * nodes hold data for the volume, or if a task without a slot (as in a global service) uses the
 * volume. Lost nodes count too, because their snapshots are the most important to keep.
 */
export function isCountedApart(view: View, volume: Volume): boolean {
  if (volume.Places.length > 1) return true;
  const tasks = volume.Places.flatMap((place) => tasksWith(view, place.NodeID, volume.ID));
  return tasks.some((task) => task.Slot === undefined);
}
