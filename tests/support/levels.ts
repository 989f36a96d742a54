import { type Levels, levelsOf } from "@/src/model/levels.ts";
import { FEATURES } from "@/src/wiring/features.ts";

/** The levels of a node of the release with this level: 3 is 0.3.0. */
export const levelsUpTo = (level: number): Levels =>
  Object.fromEntries(
    Object.entries(levelsOf(FEATURES)).map(([name, own]) => [name, Math.min(own, level)]),
  );
