/**
 * `zfs rollback` changes files without a notice. It undoes all changes after some moment, so an
 * entry that still has its stamp shows that no older entry was touched.
 */
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import { MARGIN_MS, mountsOf } from "../../../disks/adapters/file_systems.ts";
import type { CopyIndex } from "./copy_index.ts";
import type { Source } from "./source.ts";

/** If none of this many entries rules a rollback out, all stamps are compared. */
const MAX_NEWEST = 5_000;

export type NewestRows = ReturnType<CopyIndex["newestOf"]>;

/** For each part that no ctime vouches for, its newest rows. This sorts all rows of such a part. */
export const newestRows = ({ index, provesByTime }: Source): (NewestRows | undefined)[] =>
  provesByTime.map((proves, part) => proves ? undefined : index.newestOf(part, MAX_NEWEST));

/** The paths at and below which a rollback since the last patch can have changed a stamp. */
export function maybeRolledBack(
  { index, trees }: Source,
  part: number,
  newest: NewestRows,
): BytePath[] {
  const root = trees.roots[part]!;
  const { beganAtMs } = index.state;
  // Without an earlier patch, all files are read anyway.
  if (beganAtMs === undefined) return [];
  // Each dataset is rolled back by itself.
  if (mountsOf(root.local).length > 1) return [root.path];
  const changed: BytePath[] = [];
  trees.forget();
  for (const { path, stamp, seconds } of newest) {
    // A later entry can have been written after a rollback in the middle of the last patch.
    const isBeforeLastPatch = 1_000 * seconds < beganAtMs - MARGIN_MS;
    if (trees.status(path)?.stamp !== stamp) changed.push(path);
    else if (isBeforeLastPatch) return changed;
  }
  return [root.path];
}
