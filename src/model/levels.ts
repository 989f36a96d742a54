/**
 * The levels of features. All share one scale: 0 is release 3cc8c55, 1 is ee5c4e6, 2 is a61151d
 * (0.2.0), 3 is b97e407 (0.3.0), 4 is 89a5b0b (0.4.0), 5 is bd9fb79 (0.5.0), and 6 is 6e96b7d
 * (0.6.0). See `src/FORMATS.md`.
 */
import { managersOf } from "./nodes/managers.ts";
import type { Node } from "./nodes/node.ts";
import type { View } from "./view.ts";
import { FORMAT, isShutOut } from "./upgrade/format.ts";
import { type Levels, levelsFor } from "./upgrade/levels.ts";

export type { Levels };

/** The levels that this version of fleet has. */
export const levelsOf = (_features?: unknown): Levels => levelsFor(FORMAT);

/** The level of a feature on a node. */
export function nodeLevel({ Description = {} }: Node, feature: string): number {
  const { Levels, Volumes, Images } = Description;
  if (Levels) return Levels[feature] ?? 0;
  // Nodes before 0.2.0 advertise no levels. Other fields of their description show their release.
  return Volumes?.Level ?? (Volumes || Images ? 1 : 0);
}

/** The levels of `needed` that are missing, as `images 1, volumes 2`; empty if there are none. */
export function lacking(
  needed: Levels | undefined,
  has: (feature: string) => number | undefined,
): string {
  return Object.entries(needed ?? {}).filter(([name, level]) => (has(name) ?? 0) < level)
    .map(([name, level]) => `${name} ${level}`).sort().join(", ");
}

/**
 * A manager whose level of the feature is lower than `level`, if there is any. One that has missed
 * an upgrade of the others does not count, because it gets no more data.
 */
export function managerBelow(view: View, feature: string, level: number): Node | undefined {
  const managers = managersOf(view);
  const upgraded = managers.filter((node) => !isShutOut(view, node));
  return (upgraded.length > 0 ? upgraded : managers)
    .find((node) => nodeLevel(node, feature) < level);
}
