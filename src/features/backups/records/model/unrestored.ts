/** The parts that a restore has left as they were, although it should have brought them back. */
import { dataTitle } from "@/src/model/data/task_data.ts";

/** A result must fit in one entry of the Raft log. */
const MAX_UNRESTORED = 20;

/** The field `Unrestored` of a job or a result. An empty list is left out. */
export function unrestoredField(names: readonly string[]): { readonly Unrestored?: string[] } {
  return names.length > 0 ? { Unrestored: [...new Set(names)].slice(0, MAX_UNRESTORED) } : {};
}

export const unrestoredText = (names: readonly string[]): string =>
  `not restored: ${names.map(dataTitle).join(", ")}`;
