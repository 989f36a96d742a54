import { levelsOf } from "../model/levels.ts";
import { FEATURES } from "./features.ts";

/** `fleet __levels`: a newer version asks this before it goes back to this executable. */
export function printLevels(): number {
  console.log(JSON.stringify(levelsOf(FEATURES)));
  return 0;
}
