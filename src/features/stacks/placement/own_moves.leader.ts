/**
 * The leader's loop that moves apps off drained nodes, and back to their homes. The feature
 * `volumes` decides each step, and then runs the move like one that a person has asked for.
 */
import { newId } from "@/src/base/ids.ts";
import type { Random } from "@/src/base/random.ts";
import { controlFeatures } from "@/src/core/control/feature.ts";
import type { Applied, View } from "@/src/model/view.ts";
import type { Reconciler } from "@/src/roles/manager/control_loop.ts";
import { stacksThatMayMove } from "./core/stuck_move.ts";

function affectedStacks({ table, object, previous }: Applied, view: View): string[] {
  if (table === "stack") return [object.ID];
  const isMinorNodeUpdate = table === "node" &&
    object.Status.State === previous?.Status.State &&
    object.Spec.Availability === previous.Spec.Availability;
  return isMinorNodeUpdate ? [] : stacksThatMayMove(view);
}

export const ownMoveReconciler = (random: Random): Reconciler => ({
  name: "drains and returns of apps",
  // The cluster's policy decides which data an app has.
  tables: ["stack", "node", "cluster"],
  allKeys: stacksThatMayMove,
  keysOf: affectedStacks,
  reconcile(view, stack, nowMs) {
    const planning = { view, nowMs, newId: () => newId(random) };
    const mover = controlFeatures(view).find((feature) => feature.nextOwnMoveStep);
    return mover?.nextOwnMoveStep?.(planning, stack) ?? { changes: [] };
  },
});
