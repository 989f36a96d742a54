import { OWN_LEVELS } from "../model/upgrade/format.ts";

/** `fleet __levels`: a newer version asks this before it goes back to this executable. */
export function printLevels(): number {
  console.log(JSON.stringify(OWN_LEVELS));
  return 0;
}
