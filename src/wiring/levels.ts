import type { Leveled } from "../model/levels.ts";
import { levelsOf } from "../model/levels.ts";

/** The levels of this version. `docs/versions.md` says when a level must rise. */
export const LEVELED: readonly Leveled[] = [
  {
    name: "kernel",
    level: 2,
    tables: ["cluster", "node", "service", "task", "network", "secret", "config", "audit"],
  },
  { name: "accounts", level: 2, tables: ["user"] },
  { name: "domains", level: 2, tables: ["certificate"] },
  { name: "images", level: 1, tables: ["image"] },
  { name: "repos", level: 2, tables: ["repo"] },
  { name: "schedules", level: 1, tables: [] },
  { name: "volumes", level: 2, tables: ["volume"] },
];

/** `fleet __levels`: a newer version asks this before it goes back to this executable. */
export function printLevels(): number {
  console.log(JSON.stringify(levelsOf(LEVELED)));
  return 0;
}
