/** Keeps the managers' versions and the cluster's data compatible. */
import { upgradeRefusal } from "../../model/cluster/floor.ts";
import { COPY_PACE_LEVEL } from "../../model/data/volume.ts";
import { managerBelow } from "../../model/levels.ts";
import type { View } from "../../model/view.ts";

/**
 * Refuses `what` while a manager lacks the feature's level. That manager would halt at an unknown
 * table, or drop an unknown field. For a level up to the floor, new work calls `checkFloor` instead.
 * @throws FleetError unavailable
 */
export function checkManagersKnow(view: View, feature: string, what = feature, level = 1): void {
  const node = managerBelow(view, feature, level);
  if (node) throw upgradeRefusal(node, what);
}

/** @throws FleetError unavailable if a manager of 0.6.0 could not keep this time between copies */
export function checkCopyIntervalKnown(view: View, everyMs: number): void {
  if (everyMs >= 60_000) return;
  checkManagersKnow(view, "volumes", "copies more often than each minute", COPY_PACE_LEVEL);
}
