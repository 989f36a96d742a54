/** The record of an own move that is stuck. */
import { MoveCause } from "../data/volume.ts";
import { type Infer, int, obj, str } from "../json.ts";
import type { StoredFeature } from "../objects.ts";
import type { View } from "../view.ts";

export const StuckMove = obj({
  Cause: MoveCause,
  Problem: str,
  /** How many moves have begun and failed. A refusal changes nothing, so it does not count. */
  Failures: int,
  /** When the last of them failed, or else when the move was refused. */
  At: str,
});
export type StuckMove = Infer<typeof StuckMove>;

/** The kernel imports no feature, so it reads the stacks through these hooks. */
export interface StuckMoveFeature extends StoredFeature {
  stuckMove?(view: View, stack: string): StuckMove | undefined;
  stacksThatMayMove?(view: View): string[];
}

/** The stacks that have a standby or a stuck move, or are away from their home. Sorted. */
export function stacksThatMayMove(view: View): string[] {
  const features = view.features as readonly StuckMoveFeature[];
  return features.flatMap((feature) => feature.stacksThatMayMove?.(view) ?? []);
}

export function stuckMoveOf(view: View, stack: string): StuckMove | undefined {
  const features = view.features as readonly StuckMoveFeature[];
  return features.find((feature) => feature.stuckMove)?.stuckMove?.(view, stack);
}
