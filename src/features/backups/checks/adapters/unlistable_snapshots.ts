/** Finds the snapshots whose own file in the backup repository may be bad. */
import type { RepositoryReader } from "../../repository/adapters/repository_reader.ts";
import { MAX_IDS } from "./restic_find.ts";

/**
 * Narrows these full ids down to the snapshots that restic may be unable to list. It bisects,
 * because restic 0.12 fails the whole list at one snapshot that is cut short.
 */
export async function unlistable(
  reader: RepositoryReader,
  ids: readonly string[],
): Promise<string[]> {
  if (ids.length <= 1) return [...ids];
  if (ids.length <= MAX_IDS) {
    const listed = await reader.snapshots(ids).catch(() => undefined);
    if (listed) return [...new Set(ids).difference(new Set(listed.map(({ id }) => id)))];
  }
  // This throws if the repository no longer opens, which ends the search.
  await reader.command(["cat", "config"]);
  const middle = Math.floor(ids.length / 2);
  return [
    ...await unlistable(reader, ids.slice(0, middle)),
    ...await unlistable(reader, ids.slice(middle)),
  ];
}
