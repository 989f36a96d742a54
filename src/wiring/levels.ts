import type { Leveled } from "../model/levels.ts";
import { levelsOf } from "../model/levels.ts";
import { FEATURES } from "./features.ts";

/** The levels of this version. `docs/versions.md` says when a level must rise. */
export const LEVELED: readonly Leveled[] = [
  {
    name: "kernel",
    level: 2,
    tables: ["cluster", "node", "service", "task", "network", "secret", "config", "audit"],
  },
  ...FEATURES,
];

/** `fleet __levels`: a newer version asks this before it goes back to this executable. */
export function printLevels(): number {
  console.log(JSON.stringify(levelsOf(LEVELED)));
  return 0;
}
